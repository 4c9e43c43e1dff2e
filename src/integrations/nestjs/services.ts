/** The objects of this library as injection tokens. Each name is also the type of what it injects. */
import type { AnyValues, Gossip, Json } from '../../gossip/index.js'
import type { Jobs } from '../../features/jobs/index.js'
import type { Messages, TypedMessages } from '../../features/messages/index.js'
import type { Presence } from '../../features/presence/index.js'

/** A class, because Nest finds the token of a parameter by its type. */
const tokenFor = (name: string, module = 'GossipModule'): abstract new () => never => {
  const token = function () {
    throw new Error(`import ${module} to inject ${name}, and do not list it in "providers"`)
  }
  return Object.defineProperty(token, 'name', { value: name }) as unknown as abstract new () => never
}

/**
 * This process's node of the cluster: the object that `createGossip` returns. The type arguments are those of `Gossip`. With a schema,
 * they are `ValuesOf<typeof schema>` and, if a validator transforms its input, `InputsOf<typeof schema>`.
 *
 * @example constructor(private readonly gossip: GossipService<{ load: number }>) {}
 */
export type GossipService<V extends object = AnyValues, W extends object = V> = Gossip<V, W>
/** The injection token of the node. */
export const GossipService: abstract new () => GossipService = tokenFor('GossipService')

/**
 * The messages of the node: the object that `createMessages` returns. The type arguments are those of `TypedMessages`. With a schema,
 * they are `TopicsOf<typeof schema>` and, if a validator transforms its input, `TopicsOf<typeof schema, 'input'>`.
 *
 * @example constructor(private readonly messages: MessagesService<{ chat: string }>) {}
 */
export type MessagesService<T extends object | undefined = undefined, W = T> = T extends undefined
  ? Messages
  : TypedMessages<T, W>
/** The injection token of the messages. */
export const MessagesService: abstract new () => Messages = tokenFor('MessagesService')

/**
 * Injects the presence of this node, as `createPresence` returns it. The type argument describes the metadata of an entry.
 *
 * @example constructor(private readonly presence: PresenceService<{ typing: boolean }>) {}
 */
export type PresenceService<M = Json, W = M> = Presence<M, W>
/** The injection token of the presence. */
export const PresenceService: abstract new () => Presence = tokenFor('PresenceService')

/**
 * Jobs that run on one node: the object that `createJobs` returns. `@ScheduledJob` is a shorter way to call its `schedule`.
 *
 * @example constructor(private readonly jobs: JobsService) {}
 * @experimental
 */
export type JobsService = Jobs
/** The injection token of the jobs, which `JobsModule` provides. @experimental */
export const JobsService: abstract new () => Jobs = tokenFor('JobsService', 'JobsModule')
