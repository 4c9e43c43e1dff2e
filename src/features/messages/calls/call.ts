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

/** The arguments of a request or stream other than its value, shared by all its subscriptions. */
export interface CallSpec {
  readonly kind: CallKind
  readonly target: PeerName | undefined | typeof anyNode
  readonly topic: string
  /** For streams, this only limits how long we look for an available node. */
  readonly timeoutMs: number
}

/** Routing state for a call to `anyNode`. The call can move between peers as long as no handler has run. */
export interface Routing {
  readonly balancer: Balancer
  readonly tried: Set<PeerName>
  waitedMs: number
}

/**
 * The client side of one subscription to a request or stream. The subscriber is always called in the async context it
 * subscribed from.
 */
export class Call {
  readonly #context = captureContext()
  /**
   * The latest outcome, for the request stats. `next` sets it too, because callers often unsubscribe as soon as they
   * get a response, and the result is counted at that point, before `complete` runs.
   */
  result: RequestResult | undefined

  // These describe the current attempt.
  peer: PeerName | undefined
  id = 0
  /** The send queue entry for the envelope that starts this attempt. */
  entry: QueueEntry | undefined
  hasValues = false
  /** How long it's been since we heard from the peer about this stream. */
  quietMs = 0
  /**
   * The subscription for whatever the attempt is waiting on: this node joining, a node becoming available, or an error
   * being delivered in a later turn.
   */
  waiting: Subscription | undefined

  /**
   * @param payload Released once the last possible attempt is queued.
   * @param routing Only for `anyNode`.
   */
  constructor(
    readonly spec: CallSpec,
    public payload: Payload,
    private readonly subscriber: Observer<unknown>,
    readonly routing: Routing | undefined,
  ) {
    this.peer = spec.target === anyNode ? undefined : spec.target
  }

  /** If false, the peer definitely hasn't seen the current attempt. */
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
        ? this.errorOf('NO_HANDLER', `no node with a handler became available within ${timeoutMs} ms`)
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
