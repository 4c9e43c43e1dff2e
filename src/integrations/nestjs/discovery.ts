import { Inject, Injectable } from '@nestjs/common'
import { ApplicationConfig, LazyModuleLoader, ModuleRef, ModulesContainer } from '@nestjs/core'
import { ConfigError, UnknownKeyError } from '../../gossip/index.js'
import { type Host, hostFor } from '../../gossip/for-features.js'
import { matchesKey } from '../../lib/key-family.js'
import { show } from '../../lib/show.js'
import { type Handler, handlersOf, methodsOf, neverCalled, wants } from './decorators.js'
import type { ClusterEvent } from './history.js'
import { GossipService } from './services.js'

type Module = NonNullable<ReturnType<ModulesContainer['get']>>
type Wrapper = ReturnType<Module['getProviderByKey']>

/** Finds the application's decorated methods, and refuses those that would never be called. */
@Injectable()
export class DecoratedMethods {
  /** The instances whose methods are called, once we've looked for them. */
  #wired: ReadonlySet<unknown> | undefined
  /** The instances from `moduleRef.create`, until then. A factory may still turn them into providers. */
  readonly #created: unknown[] = []

  constructor(
    @Inject(GossipService) private readonly gossip: GossipService,
    @Inject(ModulesContainer) private readonly modules: ModulesContainer,
    @Inject(ApplicationConfig) private readonly config: ApplicationConfig,
    @Inject(LazyModuleLoader) loader: LazyModuleLoader,
  ) {
    if (loader instanceof LazyModuleLoader) this.#checkLazyModules(loader) // a test may have mocked it
    for (const module of modules.values()) this.#checkCreated(module.getProviderByKey(ModuleRef).instance)
  }

  /** Returns the decorated methods of all providers and controllers. Modules that load later must not have any. */
  discover(): Handler[] {
    const modules = [...this.modules.values()]
    const handlers = handlersIn(wrappersIn(modules))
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
    refuseCreated(this.#created.splice(0), wired)
    this.#wired = wired
    return handlers
  }

  /** Nest doesn't list the instances that `moduleRef.create` returns, so we check them on their way out. */
  #checkCreated(moduleRef: unknown): void {
    if (!(moduleRef instanceof ModuleRef)) return
    const create = moduleRef.create.bind(moduleRef)
    moduleRef.create = async (...parameters) => {
      const instance = await create(...parameters)
      if (this.#wired === undefined) this.#created.push(instance)
      else refuseCreated([instance], this.#wired)
      return instance
    }
  }

  /** Nest runs no hooks for a lazy module, so the only place to check one is the loader. */
  #checkLazyModules(loader: LazyModuleLoader): void {
    const load = loader.load.bind(loader)
    const checked = new WeakSet<ModuleRef>()
    loader.load = async (...parameters) => {
      const loaded = await load(...parameters)
      if (this.#wired !== undefined && !checked.has(loaded)) this.#checkLoaded(loaded, this.#wired)
      checked.add(loaded)
      return loaded
    }
  }

  #checkLoaded(loaded: ModuleRef, wired: ReadonlySet<unknown>): void {
    const modules = new Set(
      [...this.modules.values()].filter((of) => of.getProviderByKey(ModuleRef).instance === loaded),
    )
    for (const { imports } of modules) for (const imported of imports) modules.add(imported)
    // A transient class's methods only run on the instances that exist at startup.
    const late = wrappersIn([...modules]).filter((wrapper) => !instancesOf(wrapper).some((one) => wired.has(one)))
    const instances = handlersIn(late).map(({ instance }) => instance)
    refuseUnwired([...instances, ...[...modules].flatMap(enhancersIn)], wired, reasons.lazy)
  }

  /**
   * Throws for keys that aren't in the schema, since they would never get updates. A key family only has to overlap the
   * schema. For example, `'cpu:*'` is accepted if the schema has `'cpu:user'`.
   */
  #refuseUnknownKeys({ label, triggers }: Handler): void {
    const host = hostFor(this.gossip) as Host | undefined
    if (host === undefined) throw neverCalled(label, reasons.mock)
    const { schemaNames } = host.settings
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
  created: 'its instance comes from moduleRef.create: make its class a provider',
  enhancer:
    'a guard, interceptor, pipe, filter or middleware is a separate instance, even if its class is also a provider: move it to a provider of another class, and inject that',
  lazy: 'its module is loaded lazily: import the module at startup, or subscribe to updates$ or membership$ instead',
  mock: 'GossipService is a mock: use GossipTestingModule, or override this provider too',
  request: 'its class is request-scoped, or depends on one that is: move it to a singleton',
  transient: 'its class is transient and no singleton injects it: move it to a singleton',
}

const refuseUnwired = (instances: readonly unknown[], wired: ReadonlySet<unknown>, reason: string): void => {
  const [handler] = instances.filter((instance) => !wired.has(instance)).flatMap(handlersOf)
  if (handler !== undefined) throw neverCalled(handler.label, reason)
}

/** Accepts a further instance of a provider's class, since the provider's methods are called. */
const refuseCreated = (instances: readonly unknown[], wired: ReadonlySet<unknown>): void => {
  const classes = new Set([...wired].map(Object.getPrototypeOf))
  const strangers = instances.filter((instance) => !classes.has(Object.getPrototypeOf(instance)))
  refuseUnwired(strangers, wired, reasons.created)
}

const wrappersIn = (modules: readonly Module[]): Wrapper[] => [
  ...modules.flatMap(({ providers }) => [...providers.values()]),
  ...modules.flatMap(({ controllers }) => [...controllers.values()]),
]

/** Returns a test for the events that decorated methods want. It works on providers that aren't constructed yet. */
export const watchedIn = (modules: ModulesContainer): ((event: ClusterEvent) => boolean) => {
  const handlers = wrappersIn([...modules.values()]).flatMap((wrapper) => handlersOf(sampleOf(wrapper)))
  return (event) => handlers.some((handler) => wants(handler, event))
}

/** Returns a provider's instance or Nest's placeholder. A factory has no placeholder, but its token may be its class. */
const sampleOf = ({ instance, token }: Wrapper): unknown =>
  instance ?? (typeof token === 'function' ? Object.create((token.prototype ?? null) as object | null) : undefined)

const handlersIn = (wrappers: readonly Wrapper[]): Handler[] => {
  for (const wrapper of wrappers) checkScope(wrapper)
  // An instance can be provided under several tokens, but must only be wired up once.
  return [...new Set(wrappers.flatMap(instancesOf))].flatMap(handlersOf)
}

const checkScope = (wrapper: Wrapper): void => {
  const [first, second] = new Set(instancesOf(wrapper))
  const [uncalled] = first === undefined ? handlersOf(sampleOf(wrapper)) : []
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

/** The metadata key of parameter decorators such as `@Query`, which may have pipes. */
const parametersKey = '__routeArguments__'
type RouteParameters = Record<string, { readonly pipes?: readonly unknown[] }>

const declaredEnhancersOf = (instance: unknown): unknown[] =>
  // The methods include `constructor`, which has the metadata of the class.
  [...methodsOf(instance)].flatMap(([name, prototype]) => {
    const method: unknown = Reflect.getOwnPropertyDescriptor(prototype, name)?.value
    const { constructor } = instance as { readonly constructor: unknown }
    if (typeof method !== 'function' || typeof constructor !== 'function') return []
    const parameters = Reflect.getMetadata(parametersKey, constructor, name) as RouteParameters | undefined
    return [
      ...enhancerKeys.flatMap((key): unknown => Reflect.getMetadata(key, method)),
      ...Object.values(parameters ?? {}).flatMap(({ pipes }) => pipes),
    ]
  })
