/**
 * When a receiver acknowledges. An ack costs about as much CPU as the frame that it covers, so one ack should cover many.
 *
 * Messages are acknowledged soon, because a sender reports them as lost if we crash first. The ack of a call or a reply
 * only matters to a sender that's short of room or shutting down. It can come late if the sender agrees.
 */
import type { SchedulerLike, Subscription } from 'rxjs'
import type { ReceivedEnvelope } from './envelope.js'
import { fullFrameBytes } from './frame.js'

/** How long an ack normally waits for more frames. */
const ackDelayMs = 50
/** How long a late ack waits. A sender stalls after a tick without an ack, so this leaves most of it for the round trip. */
const lateAckDelayMs = 250
/** The most bytes that may wait for a late ack. Beyond that, calls aren't sparse, and one ack covers many anyway. */
const maxLateBytes = 2048
/** The smallest `maxUnackedBytes` that late acks to hundreds of peers can't fill, and whose streams they can't slow. */
const minAffordingBytes = 8 * 1024 * 1024

export const canAffordLateAcks = (maxUnackedBytes: number): boolean => maxUnackedBytes >= minAffordingBytes

/** What a connection has received since its last ack. */
export interface Unacked {
  readonly unackedBytes: number
  /** When the first of those bytes arrived. */
  readonly unackedSinceMs: number
}

/**
 * How long the ack may wait after a frame has arrived. A sender that's shutting down writes an empty frame, which turns
 * a late ack into a normal one. An earlier ack would make it miss the prompt replies to its last messages.
 */
export const ackDelayFor = (
  envelopes: readonly ReceivedEnvelope[],
  { unackedBytes, unackedSinceMs }: Unacked,
  mayBeLate: boolean,
  scheduler: SchedulerLike,
): number => {
  if (unackedBytes >= fullFrameBytes) return 0
  if (envelopes.length === 0) return Math.max(0, unackedSinceMs + ackDelayMs - scheduler.now())
  const isSparseCall = unackedBytes <= maxLateBytes && envelopes.every((envelope) => 'id' in envelope)
  return mayBeLate && isSparseCall ? lateAckDelayMs : ackDelayMs
}

/** A single timer for all connections' delayed acks. */
export class AckTimer {
  #pending: Subscription | undefined
  #dueMs = Infinity

  constructor(
    private readonly scheduler: SchedulerLike,
    private readonly fire: () => void,
  ) {}

  /** Makes the timer fire within `delayMs`. */
  start(delayMs: number): void {
    const dueMs = this.scheduler.now() + delayMs
    if (this.#dueMs <= dueMs) return
    this.#pending?.unsubscribe()
    this.#dueMs = dueMs
    this.#pending = this.scheduler.schedule(this.fire, delayMs)
  }

  stop(): void {
    this.#pending?.unsubscribe()
    this.#dueMs = Infinity
  }
}
