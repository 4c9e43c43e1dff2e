/** The objects of this library as injection tokens. Each name is also the type of what it injects. */
import type { AnyValues, Gossip, GossipSchema, InputsOf, Json, ValuesOf } from '../../gossip/index.js'
import type { Jobs } from '../../features/jobs/index.js'
import type { Messages, MessageSchema, TopicsOf, TypedMessages } from '../../features/messages/index.js'
import type { Presence } from '../../features/presence/index.js'

/** A class, because Nest finds the token of a parameter by its type. */
const tokenFor = (name: string, module = 'GossipModule'): abstract new () => never => {
  const token = function () {
    throw new Error(`import ${module} to inject ${name}, and do not list it in "providers"`)
  }
  return Object.defineProperty(token, 'name', { value: name }) as unknown as abstract new () => never
}

/**
 * This process's node of the cluster: the object that `createGossip` returns. The type argument has the types of the values, or is the
 * type of the option `schema`.
 *
 * @example constructor(private readonly gossip: GossipService<{ load: number }>) {}
 */
export type GossipService<T extends object = AnyValues> = T extends GossipSchema
  ? Gossip<ValuesOf<T>, InputsOf<T>>
  : Gossip<T>
/** The injection token of the node. */
export const GossipService: abstract new () => GossipService = tokenFor('GossipService')

/**
 * The messages of the node: the object that `createMessages` returns. The type argument has the types of the topics, as for
 * `createMessages`, or is the type of the schema in the option `messages`.
 *
 * @example constructor(private readonly messages: MessagesService<{ chat: string }>) {}
 */
export type MessagesService<T extends object | undefined = undefined> = T extends undefined
  ? Messages
  : T extends MessageSchema
    ? TypedMessages<TopicsOf<T>, TopicsOf<T, 'input'>>
    : TypedMessages<T>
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
