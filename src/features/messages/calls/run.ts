import type { PeerName } from '../../../gossip/index.js'
import { maxTimerMs } from '../../../lib/arguments.js'
import { inEmptyContext } from '../../../lib/async-context.js'
import type { CallKind, CallStart } from '../delivery/envelope.js'
import type { Caller, MessageHeaders } from '../types.js'

/** The server side of one call. Passed to the handler as its `Caller`. */
export class HandlerRun implements Caller {
  readonly id: number
  readonly kind: CallKind
  readonly topic: string
  readonly headers: MessageHeaders
  /** `undefined` for a stream. */
  readonly timeoutMs: number | undefined
  /** The request's `RunningCount` ticket. Only set if the node must finish this request before leaving. */
  ticket: number | undefined
  /** Whether the handler was called. */
  hasStarted = false
  /** Whether the call has ended. Once it has, we send no more responses. */
  isOver = false
  /** Unsubscribes from the handler's Observable, or ends its iterator. */
  dispose: (() => unknown) | undefined
  #controller: AbortController | undefined

  constructor(
    readonly peer: PeerName,
    { id, kind, topic, body, timeoutMs }: CallStart,
  ) {
    this.id = id
    this.kind = kind
    this.topic = topic
    this.headers = body.headers ?? {}
    this.timeoutMs = timeoutMs === undefined ? undefined : Math.min(timeoutMs, maxTimerMs)
  }

  get signal(): AbortSignal {
    return this.#ensureController().signal
  }

  abort(): void {
    inEmptyContext(() => this.#ensureController().abort())
  }

  /** Creates the controller lazily, because signals are expensive and most handlers don't use them. */
  #ensureController(): AbortController {
    this.#controller ??= new AbortController()
    return this.#controller
  }
}
