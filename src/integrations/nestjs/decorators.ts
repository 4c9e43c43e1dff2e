import { ConfigError, type MembershipEvent } from '../../gossip/index.js'
import type { ScheduleOptions } from '../../features/jobs/index.js'
import { checkValue, where } from '../../lib/arguments.js'
import { checkKeysOrFamilies, matchesKey } from '../../lib/key-family.js'
import { show } from '../../lib/show.js'
import type { ClusterEvent } from './history.js'

/** What triggers a decorated method: either certain events or a schedule. */
interface Trigger {
  readonly wants?: (event: ClusterEvent) => boolean
  readonly keys?: readonly string[]
  readonly job?: { readonly name: string; readonly expression: string; readonly options: ScheduleOptions | undefined }
}

type Method = (argument: unknown) => unknown

/** A decorated method of one instance. */
export interface Handler {
  readonly instance: unknown
  readonly label: string
  readonly method: Method
  readonly triggers: readonly Trigger[]
}

const triggersKey = 'grapevine-rx:triggers'

/**
 * Returns the triggers of a method that this very prototype declares. We keep them on the prototype, since another
 * decorator may replace the function, and on the function, since a mixin may copy it to another prototype.
 */
const triggersOf = (prototype: object, name: string | symbol): readonly Trigger[] => {
  const declared = Reflect.getOwnMetadata(triggersKey, prototype, name) as Trigger[] | undefined
  const method: unknown = Reflect.getOwnPropertyDescriptor(prototype, name)?.value
  if (declared !== undefined || typeof method !== 'function') return declared ?? []
  return (Reflect.getMetadata(triggersKey, method) as Trigger[] | undefined) ?? []
}

/** Maps the name of each of an object's methods to the prototype that declares it. */
export const methodsOf = (instance: unknown): Map<string | symbol, object> => {
  const methods = new Map<string | symbol, object>()
  let prototype = typeof instance === 'object' && instance !== null ? Reflect.getPrototypeOf(instance) : null
  for (; prototype !== null && prototype !== Object.prototype; prototype = Reflect.getPrototypeOf(prototype)) {
    for (const name of Reflect.ownKeys(prototype)) methods.getOrInsert(name, prototype)
  }
  return methods
}

/** Returns the decorated methods of anything that Nest can provide. */
export const handlersOf = (instance: unknown): Handler[] =>
  [...methodsOf(instance)].flatMap(([name, prototype]) => {
    const triggers = triggersOf(prototype, name)
    if (triggers.length === 0) return []
    const method: Method = (argument) => (instance as Record<string | symbol, Method>)[name]?.(argument)
    return { instance, label: `${(instance as object).constructor.name}.${String(name)}`, method, triggers }
  })

export const wants = ({ triggers }: Handler, event: ClusterEvent): boolean =>
  triggers.some((trigger) => trigger.wants?.(event))

export const neverCalled = (label: string, reason: string): ConfigError =>
  new ConfigError(`${label} would never be called, because ${reason}`)

/** Appends to a method's triggers, so that decorators can be stacked. */
const decoratorFor =
  (trigger: Trigger): MethodDecorator =>
  (prototype, name, descriptor?: { readonly value?: unknown }) => {
    if (typeof prototype === 'function')
      throw neverCalled(`${prototype.name}.${String(name)}`, 'it is static: make it an instance method')
    if (!(name in prototype))
      throw neverCalled(`${prototype.constructor.name}.${String(name)}`, 'it is a property: make it a method')
    const triggers = [...triggersOf(prototype, name), trigger]
    Reflect.defineMetadata(triggersKey, triggers, prototype, name)
    // Another decorator may have turned the method into a getter.
    if (typeof descriptor?.value === 'function') Reflect.defineMetadata(triggersKey, triggers, descriptor.value)
  }

const isIn = (names: readonly string[], name: string): boolean =>
  names.length === 0 || names.some((given) => matchesKey(given, name))

/**
 * Calls the method with each `Update` to the given keys or key families, or to any key if you pass none. Like
 * `updates$`, it includes the values that peers already had. Calls aren't serialized, so an `async` method can run
 * concurrently with itself. If the method returns an Observable, the module subscribes to it, and the call lasts until
 * it completes.
 *
 * Calls begin after the last `onApplicationBootstrap`, once shared maps and presence have loaded, with the events since the
 * node started. On shutdown, new calls stop and running ones are awaited (up to `shutdown.timeoutMs`) before the first
 * `onModuleDestroy`.
 *
 * If the node has a schema and one of the keys or families matches nothing in it, the application fails to start.
 *
 * If over 10,000 changes pile up before then, the module may log a warning and pass on only each key's current value
 * and each peer's last membership event of each kind.
 *
 * The method must be an instance method of a singleton provider or controller that's loaded at startup. In a transient
 * class, it runs on every instance that exists then. A subclass that overrides it must repeat the decorator. If it
 * throws, the error is logged and it still gets later events. It must not return an endless stream or await
 * `app.close()`, or shutdown waits until it times out.
 *
 * @example
 * \@OnUpdate('load')
 * onLoad({ peer, value }: Update<{ load: number }>) {}
 */
export const OnUpdate = (...keys: string[]): MethodDecorator => {
  checkKeysOrFamilies('@OnUpdate', keys)
  return decoratorFor({ keys, wants: (event) => 'key' in event && isIn(keys, event.key) })
}

/**
 * Calls the method with each `MembershipEvent` of the given kinds, or of any kind if you pass none. Observables,
 * startup and shutdown work the same way as for {@link OnUpdate}.
 *
 * @example
 * \@OnMembership('failed', 'left')
 * onGone({ peer }: MembershipEvent) {}
 */
export const OnMembership = (...kinds: MembershipEvent['kind'][]): MethodDecorator => {
  for (const kind of kinds) checkValue('each argument of @OnMembership', kind, aKind)
  return decoratorFor({ wants: (event) => !('key' in event) && isIn(kinds, event.kind) })
}

const allKinds: readonly unknown[] = Object.keys({
  joined: true,
  failed: true,
  recovered: true,
  left: true,
  restarted: true,
  forgotten: true,
} satisfies Record<MembershipEvent['kind'], true>)
const aKind = where(`one of ${allKinds.map(show).join(', ')}`, (kind) => allKinds.includes(kind))

/**
 * Runs the method on a cron schedule, on one of the nodes that define it, passing it a `JobRun`. Takes the same
 * parameters as `schedule` in `grapevine-rx/jobs`. The application fails to start if a parameter is invalid or
 * `JobsModule` isn't imported.
 *
 * @example
 * \@ScheduledJob('report', '0 3 * * *', { timezone: 'Europe/Berlin', role: 'worker' })
 * async sendReport({ scheduledAt }: JobRun) {}
 * @experimental
 */
export const ScheduledJob = (name: string, expression: string, options?: ScheduleOptions): MethodDecorator =>
  decoratorFor({ job: { name, expression, options } })
