/**
 * When a receiver acknowledges. An ack costs about as much CPU as the frame that it covers, so one ack should cover many.
 *
 * Messages are acknowledged soon, because a sender reports them as lost if we crash first. A call has its reply, so its
 * ack only frees the queue, and can wait longer if the sender agrees.
 */
import type { SchedulerLike, Subscription } from 'rxjs'
import type { ReceivedEnvelope } from './envelope.js'
import { fullFrameBytes } from './frame.js'

const ackDelayMs = 50
/** A sender stalls after a tick without an ack, so this leaves most of a tick for the round trip. */
const lateAckDelayMs = 250
/** Beyond this many unacknowledged bytes, calls aren't sparse, and their acks cost little per call. */
const maxLateBytes = 2048

/** Whether a sender's limit is so high that late acks can't slow down its streams or fill its queues. */
export const canAffordLateAcks = (maxUnackedBytes: number): boolean => maxUnackedBytes >= 4096 * maxLateBytes

/** How long a frame's ack may wait. A sender that is waiting for an ack says so with an empty frame. */
export const ackDelayFor = (
  envelopes: readonly ReceivedEnvelope[],
  unackedBytes: number,
  mayBeLate: boolean,
): number => {
  if (envelopes.length === 0 || unackedBytes >= fullFrameBytes) return 0
  const isSparseCall = unackedBytes <= maxLateBytes && envelopes.every((envelope) => 'id' in envelope)
  return mayBeLate && isSparseCall ? lateAckDelayMs : ackDelayMs
}

/** A single timer for all connections' delayed acks. */
export class AckTimer {
  #pending: Subscription | undefined
  #delayMs = Infinity

  constructor(
    private readonly scheduler: SchedulerLike,
    private readonly fire: () => void,
  ) {}

  /** Starts the timer, unless it's running with this delay or a shorter one. */
  start(delayMs: number): void {
    if (this.#delayMs <= delayMs) return
    this.#pending?.unsubscribe()
    this.#delayMs = delayMs
    this.#pending = this.scheduler.schedule(this.fire, delayMs)
  }

  stop(): void {
    this.#pending?.unsubscribe()
    this.#delayMs = Infinity
  }
}
