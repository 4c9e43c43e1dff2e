/** Injection tokens for the library's objects. Each name doubles as the injected type. */
import type { AnyValues, Gossip, Json } from '../../gossip/index.js'
import type { Jobs } from '../../features/jobs/index.js'
import type { Messages, TypedMessages } from '../../features/messages/index.js'
import type { Presence } from '../../features/presence/index.js'

/** Creates a token. It has to be a class, because Nest resolves constructor parameters by type. */
const tokenFor = (name: string, module = 'GossipModule'): abstract new () => never => {
  const token = function () {
    throw new Error(`import ${module} to inject ${name}, and do not list it in "providers"`)
  }
  return Object.defineProperty(token, 'name', { value: name }) as unknown as abstract new () => never
}

/**
 * This process's node, as returned by `createGossip`. Takes the same type arguments as `Gossip`. With a schema, pass
 * `ValuesOf<typeof schema>`, plus `InputsOf<typeof schema>` if a validator transforms its input.
 *
 * @example constructor(private readonly gossip: GossipService<{ load: number }>) {}
 */
export type GossipService<V extends object = AnyValues, W extends object = V> = Gossip<V, W>
/** The injection token for the node. */
export const GossipService: abstract new () => GossipService = tokenFor('GossipService')

/**
 * The node's messaging API, as returned by `createMessages`. Takes the same type arguments as `TypedMessages`. With a
 * schema, pass `TopicsOf<typeof schema>`, plus `TopicsOf<typeof schema, 'input'>` if a validator transforms its input.
 *
 * @example constructor(private readonly messages: MessagesService<{ chat: string }>) {}
 */
export type MessagesService<T extends object | undefined = undefined, W = T> = T extends undefined
  ? Messages
  : TypedMessages<T, W>
/** The injection token for `Messages`. */
export const MessagesService: abstract new () => Messages = tokenFor('MessagesService')

/**
 * The node's presence API, as returned by `createPresence`. The type argument describes an entry's metadata.
 *
 * @example constructor(private readonly presence: PresenceService<{ typing: boolean }>) {}
 */
export type PresenceService<M = Json, W = M> = Presence<M, W>
/** The injection token for `Presence`. */
export const PresenceService: abstract new () => Presence = tokenFor('PresenceService')

/**
 * The node's jobs API, as returned by `createJobs`. `@ScheduledJob` is shorthand for its `schedule` method.
 *
 * @example constructor(private readonly jobs: JobsService) {}
 * @experimental
 */
export type JobsService = Jobs
/** The injection token for `Jobs`, provided by `JobsModule`. @experimental */
export const JobsService: abstract new () => Jobs = tokenFor('JobsService', 'JobsModule')
