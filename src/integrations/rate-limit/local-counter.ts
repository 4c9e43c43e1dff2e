import { type CounterAddress, type HitReport, withReports } from './buckets.js'
import { type HitGroup, hitsOf, liveAt, withGroup } from './hit-groups.js'
import {
  type CounterCommand,
  type Counter,
  type CounterSnapshot,
  readAt,
  type Reading,
  type Algorithm,
} from './algorithm.js'

/** The hits that one update carries to the owner. */
export interface HitBatch {
  readonly groups: readonly HitGroup[]
}

export const reportsOf = (groups: readonly HitGroup[], clockMs: number): HitReport[] =>
  liveAt(groups, clockMs).map(({ hits, endsMs }) => ({ hits, remainingMs: Math.ceil(endsMs - clockMs) }))

/**
 * What this node knows about one key: the last answer of the owner, and the hits that the node has counted by itself since then.
 * Each `clockMs` is the monotonic clock of the node.
 */
export class LocalCounter<S extends Counter, C extends CounterCommand> {
  /** The owner's last answer, plus the unacknowledged hits. */
  #estimate: CounterSnapshot<S>
  #unsent: readonly HitGroup[] = []
  readonly #inFlight = new Set<HitBatch>()
  /** Whether the owner has ever answered. */
  hasAnswer = false
  /** The window of the last command. */
  windowMs = 0
  /** The end of the window of the last hit that used the allowance. */
  allowanceUsedUntilMs = -Infinity

  constructor(
    private readonly algorithm: Algorithm<S, C>,
    readonly address: CounterAddress,
    clockMs: number,
  ) {
    this.#estimate = { counter: algorithm.empty, nowMs: 0, takenAtMs: clockMs }
  }

  get hasUnsent(): boolean {
    return this.#unsent.length > 0
  }

  get unacknowledgedHits(): number {
    let hits = hitsOf(this.#unsent)
    for (const { groups } of this.#inFlight) hits += hitsOf(groups)
    return hits
  }

  /** Returns the estimate that a command would lead to, without applying it. */
  preview(command: C, clockMs: number): Reading<S> {
    const { counter, nowMs } = readAt(this.#estimate, clockMs)
    return { counter: this.algorithm.step(counter, command, nowMs), nowMs }
  }

  /** Applies a command to the estimate, and keeps its hits for the next batch. */
  count(command: C, clockMs: number): Reading<S> {
    const before = this.#estimate.counter
    const reading = this.countUnreported(command, clockMs)
    const hits = this.algorithm.hitsAdded(command, before, reading.counter)
    if (hits !== 0) this.#enqueue({ hits, endsMs: clockMs + command.windowMs }, clockMs)
    return reading
  }

  /** Applies a command only to the estimate, because the owner may have it already, or has refused it. */
  countUnreported(command: C, clockMs: number): Reading<S> {
    const reading = this.preview(command, clockMs)
    this.#estimate = { ...reading, takenAtMs: clockMs }
    return reading
  }

  /** Takes the unsent hits. They stay unacknowledged until `acknowledge`, `requeue` or `discard`. */
  takeBatch(): HitBatch {
    const batch = { groups: this.#unsent }
    this.#unsent = []
    // A busy key has many updates in flight, but few of them carry hits.
    if (batch.groups.length > 0) this.#inFlight.add(batch)
    return batch
  }

  /** Rebuilds the estimate from the owner's answer. Answers arrive in order, so this one lacks exactly the unacknowledged hits. */
  acknowledge(batch: HitBatch, answer: Reading<S>, clockMs: number): void {
    this.#inFlight.delete(batch)
    const unacknowledged = [...this.#inFlight].flatMap(({ groups }) => groups).concat(this.#unsent)
    const counter = withReports(this.algorithm, answer, {
      reports: reportsOf(unacknowledged, clockMs),
      windowMs: this.windowMs,
    })
    this.#estimate = { counter, nowMs: answer.nowMs, takenAtMs: clockMs }
    this.hasAnswer = true
  }

  requeue(batch: HitBatch, clockMs: number): void {
    this.#inFlight.delete(batch)
    for (const group of batch.groups) this.#enqueue(group, clockMs)
  }

  discard(batch: HitBatch): void {
    this.#inFlight.delete(batch)
  }

  #enqueue(group: HitGroup, clockMs: number): void {
    this.#unsent = withGroup(liveAt(this.#unsent, clockMs), group, this.windowMs)
  }
}
