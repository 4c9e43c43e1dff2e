import type { Observer, Subscription } from 'rxjs'
import type { PeerName, RequestResult } from '../../../gossip/index.js'
import { captureContext } from '../../../lib/async-context.js'
import { show } from '../../../lib/show.js'
import type { CallKind } from '../delivery/envelope.js'
import type { Payload } from '../delivery/frame.js'
import type { QueueEntry } from '../delivery/queue.js'
import type { Balancer } from './balancer.js'
import { type RemoteError, RequestError } from './request-error.js'

/** The target of a call that any node may answer. */
export const anyNode = Symbol('any node')

/** The arguments of a request or a stream. All its subscriptions share them. */
export interface CallSpec {
  readonly kind: CallKind
  readonly target: PeerName | undefined | typeof anyNode
  readonly topic: string
  readonly payload: Payload
  /** For a stream, this only limits the search for a node. */
  readonly timeoutMs: number
}

/** The routing state of a call to `anyNode`. The call moves from peer to peer for as long as no handler has run. */
export interface Routing {
  readonly balancer: Balancer
  readonly tried: Set<PeerName>
  waitedMs: number
}

/** One subscription to a request or a stream, at the caller. Its subscriber always runs in the context in which it subscribed. */
export class Call {
  readonly #context = captureContext()
  /** What the subscriber has seen last. A caller that has its response often unsubscribes before the completion. */
  result: RequestResult | undefined

  // These describe the current attempt.
  peer: PeerName | undefined
  id = 0
  /** The entry of the first envelope in the send queue for the peer. */
  entry: QueueEntry | undefined
  hasValues = false
  /** How long the peer has said nothing about a stream. */
  quietMs = 0
  /** The current wait of the attempt: for the join, for an available node, or for the deferred delivery of its error. */
  waiting: Subscription | undefined

  /** @param routing Only for `anyNode`. */
  constructor(
    readonly spec: CallSpec,
    private readonly subscriber: Observer<unknown>,
    readonly routing: Routing | undefined,
  ) {
    this.peer = spec.target === anyNode ? undefined : spec.target
  }

  /** While this is `false`, the peer has certainly not seen the current attempt. */
  get wasWritten(): boolean {
    return this.entry?.wasWritten === true
  }

  next(value: unknown): void {
    this.result = 'OK'
    this.#context.runInAsyncScope(this.subscriber.next, this.subscriber, value)
  }

  complete(): void {
    this.result = 'OK'
    this.#context.runInAsyncScope(this.subscriber.complete, this.subscriber)
  }

  error(error: RequestError): void {
    this.result = error.code
    this.#context.runInAsyncScope(this.subscriber.error, this.subscriber, error)
  }

  timeOut(): void {
    const { timeoutMs } = this.spec
    this.error(
      this.peer === undefined
        ? this.errorOf('NO_HANDLER', `no node that answers it was available for ${timeoutMs} ms`)
        : this.errorOf('TIMEOUT', `no response within ${timeoutMs} ms`),
    )
  }

  errorOf(
    code: RequestError['code'],
    detail: string,
    isRetrySafe = !this.hasValues && !this.wasWritten,
    cause?: RemoteError,
  ): RequestError {
    const { peer } = this
    const { kind, topic } = this.spec
    const message = `the ${kind} ${show(topic)}${peer === undefined ? '' : ` to ${peer}`} failed: ${detail}`
    return new RequestError(message, { code, peer, topic, isRetrySafe }, cause)
  }
}
