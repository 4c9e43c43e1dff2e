import { map, type Observable, Subscription } from 'rxjs'
import { type Gossip, LifecycleError, type PeerName } from '../../../gossip/index.js'
import { show } from '../../../lib/show.js'
import {
  type Caller,
  createFeatureMessages,
  maxEnvelopeBytes,
  type Messages,
  type RequestHandler,
  type StreamHandler,
} from '../../messages/for-features.js'
import { memoizeByIdentity } from '../../common/memoize.js'
import { PeerClocks } from './peer-clocks.js'
import type { Topic } from './rpcs.js'

export const messagesNamespace = 'entities'

/** The `Messages` instance that all entity types of one node share. It closes with the node. */
const sharedOf = memoizeByIdentity((gossip: Gossip) => {
  const messages = createFeatureMessages(gossip, { namespace: messagesNamespace, maxPayloadBytes: maxEnvelopeBytes })
  return { messages, peerClocks: new PeerClocks(messages, gossip.namespace('entities')), types: new Set<string>() }
})

export const peerClocksOf = (gossip: Gossip): PeerClocks => sharedOf(gossip).peerClocks

/** The topics of one entity type. All types share the connections of their node, so another type costs no socket. */
export class TypeMessages {
  readonly #shared: Messages
  readonly #handlers = new Subscription()

  /** @throws `LifecycleError` if the node has this type already. */
  constructor(
    gossip: Gossip,
    private readonly type: string,
    /** Is called for a payload that does not match its topic. */
    readonly reportUnreadable: (peer: PeerName, name: string) => void,
  ) {
    const { messages, types } = sharedOf(gossip)
    this.#shared = messages
    if (types.has(type))
      throw new LifecycleError(`this node has the entities ${show(type)} already: use that object, or close it first`)
    types.add(type)
    this.#handlers.add(() => types.delete(type))
  }

  /** The live peers that have entities of any type. */
  get peers$(): Messages['peers$'] {
    return this.#shared.peers$
  }

  ready(): Promise<void> {
    return this.#shared.ready()
  }

  request$<Q, R>(peer: PeerName, topic: Topic<Q, R>, request: NoInfer<Q>, timeoutMs: number): Observable<R> {
    const response$ = this.#shared.request(peer, this.#fullNameOf(topic), request, { timeoutMs })
    return response$.pipe(map((json) => (topic.response.is(json) ? json : this.#reject(peer, topic))))
  }

  stream$<Q, R>(peer: PeerName, topic: Topic<Q, R>, request: NoInfer<Q>): Observable<R> {
    const responses$ = this.#shared.stream(peer, this.#fullNameOf(topic), request)
    return responses$.pipe(map((json) => (topic.response.is(json) ? json : this.#reject(peer, topic))))
  }

  answer<Q, R>(topic: Topic<Q, R>, handler: NoInfer<RequestHandler<Q, R>>): void {
    this.#handlers.add(this.#shared.answer(this.#fullNameOf(topic), this.#guarded(topic, handler)))
  }

  answerStream<Q, R>(topic: Topic<Q, R>, handler: NoInfer<StreamHandler<Q, R>>): void {
    this.#handlers.add(this.#shared.answerStream(this.#fullNameOf(topic), this.#guarded(topic, handler)))
  }

  /** Removes the handlers, and frees the name of the type. */
  close(): void {
    this.#handlers.unsubscribe()
  }

  #guarded<Q, T>(topic: Topic<Q>, handler: (request: Q, caller: Caller) => T) {
    return (json: unknown, caller: Caller): T =>
      topic.request.is(json) ? handler(json, caller) : this.#reject(caller.peer, topic)
  }

  #reject(peer: PeerName, { name }: Topic): never {
    this.reportUnreadable(peer, name)
    throw new Error(`the payload of ${show(name)} from ${peer} has an unknown format`)
  }

  #fullNameOf(topic: Topic): string {
    return `${this.type}/${topic.name}`
  }
}
