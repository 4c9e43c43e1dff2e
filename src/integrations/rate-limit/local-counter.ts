import { type Place, type Report, withReports } from './buckets.js'
import { type Group, hitsOf, liveAt, withGroup } from './groups.js'
import { type Command, type Counter, type Kept, readAt, type Reading, type Rules } from './rules.js'

/** The hits that one update carries to the owner. */
export interface Batch {
  readonly groups: readonly Group[]
}

export const reportsOf = (groups: readonly Group[], clockMs: number): Report[] =>
  liveAt(groups, clockMs).map(({ hits, endsMs }) => ({ hits, leftMs: Math.ceil(endsMs - clockMs) }))

/**
 * What this node knows about one key: the last answer of the owner, and the hits that the node has counted by itself since then.
 * Each `clockMs` is the monotonic clock of the node.
 */
export class LocalCounter<S extends Counter, C extends Command> {
  /** The owner's last answer, plus the unconfirmed hits. */
  #estimate: Kept<S>
  #unsent: readonly Group[] = []
  readonly #inFlight = new Set<Batch>()
  /** Whether the owner has ever answered. */
  hasAnswer = false
  /** The window of the last command. */
  windowMs = 0
  /** Until this time, a hit that the allowance has admitted is within its window. */
  allowanceUsedUntilMs = -Infinity

  constructor(
    private readonly rules: Rules<S, C>,
    readonly place: Place,
    clockMs: number,
  ) {
    this.#estimate = { counter: rules.empty, nowMs: 0, keptAtMs: clockMs }
  }

  get hasUnsent(): boolean {
    return this.#unsent.length > 0
  }

  get unconfirmedHits(): number {
    let hits = hitsOf(this.#unsent)
    for (const { groups } of this.#inFlight) hits += hitsOf(groups)
    return hits
  }

  /** The estimate after a command. It changes nothing. */
  preview(command: C, clockMs: number): Reading<S> {
    const { counter, nowMs } = readAt(this.#estimate, clockMs)
    return { counter: this.rules.step(counter, command, nowMs), nowMs }
  }

  /** Applies a command to the estimate, and keeps its hits for the next batch. */
  count(command: C, clockMs: number): Reading<S> {
    const before = this.#estimate.counter
    const reading = this.countUnreported(command, clockMs)
    const hits = this.rules.hitsAdded(command, before, reading.counter)
    if (hits !== 0) this.#keep({ hits, endsMs: clockMs + command.windowMs }, clockMs)
    return reading
  }

  /** Applies a command only to the estimate, because the owner may have it already, or has refused it. */
  countUnreported(command: C, clockMs: number): Reading<S> {
    const reading = this.preview(command, clockMs)
    this.#estimate = { ...reading, keptAtMs: clockMs }
    return reading
  }

  /** Takes the unsent hits. They stay unconfirmed until `confirm`, `putBack` or `abandon`. */
  takeBatch(): Batch {
    const batch = { groups: this.#unsent }
    this.#unsent = []
    // A busy key has many updates in flight, but few of them carry hits.
    if (batch.groups.length > 0) this.#inFlight.add(batch)
    return batch
  }

  /** The answers arrive in the order of the batches, so this one lacks exactly the hits that are still unconfirmed. */
  confirm(batch: Batch, answer: Reading<S>, clockMs: number): void {
    this.#inFlight.delete(batch)
    const unconfirmed = [...this.#inFlight].flatMap(({ groups }) => groups).concat(this.#unsent)
    const counter = withReports(this.rules, answer, {
      reports: reportsOf(unconfirmed, clockMs),
      windowMs: this.windowMs,
    })
    this.#estimate = { counter, nowMs: answer.nowMs, keptAtMs: clockMs }
    this.hasAnswer = true
  }

  putBack(batch: Batch, clockMs: number): void {
    this.#inFlight.delete(batch)
    for (const group of batch.groups) this.#keep(group, clockMs)
  }

  abandon(batch: Batch): void {
    this.#inFlight.delete(batch)
  }

  #keep(group: Group, clockMs: number): void {
    this.#unsent = withGroup(liveAt(this.#unsent, clockMs), group, this.windowMs)
  }
}
