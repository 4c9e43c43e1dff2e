import { Inject, Injectable } from '@nestjs/common'
import { ApplicationConfig, LazyModuleLoader, ModuleRef, ModulesContainer } from '@nestjs/core'
import { ConfigError, UnknownKeyError } from '../../gossip/index.js'
import { hostFor } from '../../gossip/for-features.js'
import { matchesKey } from '../../lib/key-family.js'
import { show } from '../../lib/show.js'
import { type Handler, handlersOf, methodsOf, neverCalled } from './decorators.js'
import { GossipService } from './services.js'

type Module = NonNullable<ReturnType<ModulesContainer['get']>>
type Wrapper = ReturnType<Module['getProviderByKey']>

/** Finds the application's decorated methods, and refuses those that would never be called. */
@Injectable()
export class DecoratedMethods {
  constructor(
    @Inject(GossipService) private readonly gossip: GossipService,
    @Inject(ModulesContainer) private readonly modules: ModulesContainer,
    @Inject(ApplicationConfig) private readonly config: ApplicationConfig,
    @Inject(LazyModuleLoader) private readonly loader: LazyModuleLoader,
  ) {}

  /** Returns the decorated methods of all providers and controllers. Modules that load later must not have any. */
  discover(): Handler[] {
    const modules = [...this.modules.values()]
    const handlers = handlersIn(modules)
    for (const handler of handlers) this.#refuseUnknownKeys(handler)
    const wired = new Set<unknown>(handlers.map(({ instance }) => instance))
    const { config } = this
    const globals = [
      config.getGlobalGuards(),
      config.getGlobalInterceptors(),
      config.getGlobalPipes(),
      config.getGlobalFilters(),
    ]
    refuseUnwired([...globals.flat(), ...modules.flatMap(enhancersIn)], wired, reasons.enhancer)
    this.#checkLazyModules(wired)
    return handlers
  }

  /** Nest runs no hooks for a lazy module, so the only place to check one is the loader. */
  #checkLazyModules(wired: ReadonlySet<unknown>): void {
    if (!(this.loader instanceof LazyModuleLoader)) return // a test's mock
    const load = this.loader.load.bind(this.loader)
    const checked = new WeakSet<ModuleRef>()
    this.loader.load = async (...parameters) => {
      const loaded = await load(...parameters)
      if (checked.has(loaded)) return loaded
      const modules = new Set(
        [...this.modules.values()].filter((of) => of.getProviderByKey(ModuleRef).instance === loaded),
      )
      for (const { imports } of modules) for (const imported of imports) modules.add(imported)
      const instances = handlersIn([...modules]).map(({ instance }) => instance)
      refuseUnwired([...instances, ...[...modules].flatMap(enhancersIn)], wired, reasons.lazy)
      checked.add(loaded)
      return loaded
    }
  }

  /**
   * Throws for keys that aren't in the schema, since they would never get updates. A key family only has to overlap the
   * schema. For example, `'cpu:*'` is accepted if the schema has `'cpu:user'`.
   */
  #refuseUnknownKeys({ label, triggers }: Handler): void {
    const { schemaNames } = hostFor(this.gossip).settings
    if (schemaNames === undefined) return
    for (const name of triggers.flatMap(({ keys = [] }) => keys)) {
      if (schemaNames.some((known) => matchesKey(known, name) || matchesKey(name, known))) continue
      throw new UnknownKeyError(
        `${label} has @OnUpdate(${show(name)}), but that key is not in the schema (which has ${schemaNames.map(show).join(', ')}); add it there or fix the name`,
      )
    }
  }
}

const reasons = {
  enhancer:
    'it is in an instance of a guard, interceptor, pipe, filter or middleware that is not a provider: move it to a provider, and inject that',
  lazy: 'its module is loaded lazily: import the module at startup, or subscribe to updates$ or membership$ instead',
  request: 'its class is request-scoped, or depends on one that is: move it to a singleton',
  transient: 'its class is transient and no singleton injects it: move it to a singleton',
}

const refuseUnwired = (instances: readonly unknown[], wired: ReadonlySet<unknown>, reason: string): void => {
  const [handler] = instances.filter((instance) => !wired.has(instance)).flatMap(handlersOf)
  if (handler !== undefined) throw neverCalled(handler.label, reason)
}

const handlersIn = (modules: readonly Module[]): Handler[] => {
  const wrappers = [
    ...modules.flatMap(({ providers }) => [...providers.values()]),
    ...modules.flatMap(({ controllers }) => [...controllers.values()]),
  ]
  for (const wrapper of wrappers) checkScope(wrapper)
  // An instance can be provided under several tokens, but must only be wired up once.
  return [...new Set(wrappers.flatMap(instancesOf))].flatMap(handlersOf)
}

const checkScope = (wrapper: Wrapper): void => {
  const [first, second] = new Set(instancesOf(wrapper))
  const [uncalled] = first === undefined ? handlersOf(wrapper.instance) : []
  if (uncalled !== undefined)
    throw neverCalled(uncalled.label, wrapper.isDependencyTreeStatic() ? reasons.transient : reasons.request)
  const repeated = handlersOf(second).find(({ triggers }) => triggers.some(({ job }) => job !== undefined))
  if (repeated === undefined) return
  throw new ConfigError(
    `${repeated.label} would be scheduled several times, because its class is transient: move it to a singleton`,
  )
}

/**
 * Returns the instances whose lifecycle hooks Nest calls. For non-singletons, `wrapper.instance` is a placeholder that
 * was never constructed.
 */
const instancesOf = (wrapper: Wrapper): unknown[] => {
  if (!wrapper.isDependencyTreeStatic()) return []
  if (!wrapper.isTransient) return [wrapper.instance]
  return wrapper.getStaticTransientInstances().map((host): unknown => host?.instance)
}

/**
 * Returns a module's guards, interceptors, pipes, filters and middleware. For a class in `@UseGuards` and the like, Nest
 * creates its own instance, even if the class is also a provider. An instance in `@UseGuards` is only in the metadata.
 */
const enhancersIn = ({ injectables, middlewares, controllers, providers }: Module): unknown[] => [
  ...[...injectables.values(), ...middlewares.values()].map(({ instance }): unknown => instance),
  ...[...controllers.values(), ...providers.values()].flatMap(({ instance }) => declaredEnhancersOf(instance)),
]

/** The metadata keys of `@UseGuards`, `@UseInterceptors`, `@UsePipes` and `@UseFilters`. */
const enhancerKeys = ['__guards__', '__interceptors__', '__pipes__', '__exceptionFilters__']

const declaredEnhancersOf = (instance: unknown): unknown[] =>
  [...methodsOf(instance)] // includes `constructor`, which has the metadata of the class
    .map(([name, prototype]): unknown => Reflect.getOwnPropertyDescriptor(prototype, name)?.value)
    .filter((method) => typeof method === 'function')
    .flatMap((method) => enhancerKeys.flatMap((key): unknown => Reflect.getMetadata(key, method)))
