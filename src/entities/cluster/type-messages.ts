import { type Observable, Subscription } from 'rxjs'
import { type Gossip, LifecycleError, type PeerName } from '../../index.js'
import { maxTimerMs } from '../../lib/arguments.js'
import { show } from '../../lib/show.js'
import { maxEnvelopeBytes } from '../../messages/delivery/envelope.js'
import { createMessages, type Messages, type RequestHandler, type StreamHandler } from '../../messages/index.js'
import type { Topics } from './rpcs.js'

type Topic = keyof Topics
type RequestOf<T extends Topic> = Topics[T]['request']
type ResponseOf<T extends Topic> = Topics[T]['response']

/**
 * A slow peer has not failed, so a request waits until gossip or the connection gives its peer up. A repetition would only queue behind
 * the original, and add load when load is the problem.
 */
const untilFailureMs = maxTimerMs

export const messagesNamespace = 'entities'

/** The messages that all types of one node share. They close with the node. */
interface Shared {
  readonly messages: Messages
  readonly types: Set<string>
}

const sharedByNode = new WeakMap<Gossip, Shared>()

const sharedOf = (gossip: Gossip): Shared => {
  const shared = sharedByNode.get(gossip) ?? {
    messages: createMessages(gossip, { namespace: messagesNamespace, maxPayloadBytes: maxEnvelopeBytes }),
    types: new Set(),
  }
  sharedByNode.set(gossip, shared)
  return shared
}

/** The topics of one type of entities. All types share the connections of their node, so a further type costs no socket. */
export class TypeMessages {
  readonly #shared: Shared
  readonly #handlers = new Subscription()

  /** @throws `LifecycleError` if the node has this type already. */
  constructor(
    gossip: Gossip,
    private readonly type: string,
  ) {
    this.#shared = sharedOf(gossip)
    const { types } = this.#shared
    if (types.has(type))
      throw new LifecycleError(`this node has the entities ${show(type)} already: use that object, or close it first`)
    types.add(type)
    this.#handlers.add(() => types.delete(type))
  }

  /** The live peers that have entities of any type. */
  get peers$(): Messages['peers$'] {
    return this.#shared.messages.peers$
  }

  ready(): Promise<void> {
    return this.#shared.messages.ready()
  }

  request$<T extends Topic>(
    peer: PeerName,
    topic: T,
    request: RequestOf<T>,
    timeoutMs = untilFailureMs,
  ): Observable<ResponseOf<T>> {
    return this.#shared.messages.request(peer, this.#fullNameOf(topic), request, { timeoutMs })
  }

  stream$<T extends Topic>(peer: PeerName, topic: T, request: RequestOf<T>): Observable<ResponseOf<T>> {
    return this.#shared.messages.stream(peer, this.#fullNameOf(topic), request)
  }

  answer<T extends Topic>(topic: T, handler: RequestHandler<RequestOf<T>, ResponseOf<T>>): void {
    this.#handlers.add(this.#shared.messages.answer(this.#fullNameOf(topic), handler))
  }

  answerStream<T extends Topic>(topic: T, handler: StreamHandler<RequestOf<T>, ResponseOf<T>>): void {
    this.#handlers.add(this.#shared.messages.answerStream(this.#fullNameOf(topic), handler))
  }

  /** Removes the handlers, and frees the name of the type. */
  close(): void {
    this.#handlers.unsubscribe()
  }

  #fullNameOf(topic: Topic): string {
    return `${this.type}/${topic}`
  }
}
