import type { EntitiesContext } from '../context.js'
import { Activation, retryMsOf } from '../runtime/activation.js'
import { eventsAfter } from '../runtime/record.js'
import { type Call, decodeCall } from '../runtime/commands.js'
import type { Submission, SubmitResponse } from './rpcs.js'
import type { Row, RowDeduplicationRecord } from './row.js'

/** A process has at least this long to deliver an event, before the row is due and another process may begin, too. */
export const deliveryMs = 5000

/** A row keeps the results of a batch, so the rest of the batch waits for the next one when they have this many characters. */
const maxResultsLength = 64 * 1024
/** The same for the states that the commands of a batch have produced, which bounds their time. */
const maxOutputLength = 1024 * 1024

/**
 * What one turn makes of one row. It runs the due timers, and then each batch that it is given. It does not wait and leaves the row as it
 * is, so after a conflict the turn can begin again with another transaction.
 */
export class Transaction {
  readonly #activation: Activation
  readonly #nowMs: number
  /** The events of the row that this process has not delivered. */
  readonly #undelivered: Row['events']
  #deduplicationRecords: Row['deduplicationRecords']

  /** @param deliveredKey Names the last event that this process has delivered. The next row lacks the events up to it. */
  constructor(
    id: string,
    readonly row: Row,
    deliveredKey: string | undefined,
    private readonly context: EntitiesContext,
  ) {
    this.#nowMs = Math.floor(context.clock().wallMs)
    this.#undelivered = deliveredKey === undefined ? row.events : eventsAfter(row.events, deliveredKey)
    this.#deduplicationRecords = row.deduplicationRecords
    this.#activation = new Activation({ ...row, events: this.#undelivered }, { id, nowMs: this.#nowMs }, context)
    this.#activation.fireTimers()
  }

  /** Whether a command or a timer has changed the entity. */
  get hasEffect(): boolean {
    return this.#activation.state !== this.row.state || this.#activation.events !== this.#undelivered
  }

  /** What its timers have cost: see `maxTimerWork`. */
  get timerWork(): number {
    return this.#activation.timerWork
  }

  /** The characters of its state and its new events. */
  get length(): number {
    return this.#activation.length
  }

  get wasDue(): boolean {
    return (this.row.dueMs ?? Infinity) <= this.#nowMs
  }

  /** Applies a batch, unless it may have been applied before. */
  run(batch: Submission): SubmitResponse {
    const { caller, number } = batch
    const last = this.#deduplicationRecords.find((deduplicationRecord) => deduplicationRecord.caller === caller)
    if (last?.number === number) return { kind: 'results', results: last.results }
    // A caller's deduplication record is newer than all that the row has dropped for this caller, so the watermark matters only without one.
    const watermark = last?.number ?? this.row.watermark
    if (number <= watermark) return { kind: 'too-old', watermark }
    const calls = batch.calls.map(decodeCall)
    if (batch.canServe && calls.some(({ name }) => !this.context.commands.has(name))) return { kind: 'unknown-command' }
    const { state, events } = this.#activation
    const results = this.#resultsOf(calls)
    const hasEffect = this.#activation.state !== state || this.#activation.events !== events
    // The original of a repeated batch may still be on its way, and could have an effect on a later state.
    if (hasEffect || batch.isRetry) this.#addDeduplicationRecord({ caller, number, results })
    return { kind: 'results', results }
  }

  /** The row to be saved, or `row` itself if nothing has to be written. */
  finish(): Row {
    const { row } = this
    const { state, timers, events } = this.#activation
    const isExpired = ({ untilMs }: RowDeduplicationRecord): boolean => untilMs <= this.#nowMs
    const deduplicationRecords = this.#deduplicationRecords.filter(
      (deduplicationRecord) => !isExpired(deduplicationRecord),
    )
    const dueMs = this.#dueMsWith(deduplicationRecords)
    const isMisdated = this.wasDue ? dueMs !== row.dueMs : dueMs < (row.dueMs ?? Infinity)
    const hasNews =
      this.#deduplicationRecords !== row.deduplicationRecords ||
      timers !== row.timers ||
      events.length !== row.events.length
    if (!this.hasEffect && !hasNews && !isMisdated) return row
    const watermark = Math.max(
      row.watermark,
      ...this.#deduplicationRecords.filter(isExpired).map(({ number }) => number),
    )
    // By the clock, the versions of a purged row do not come again, and a tombstone shows its age.
    const version = Math.max(row.version + 1, this.#nowMs * 1000)
    return { version, state, timers, events, deduplicationRecords, watermark, dueMs: dueMs < Infinity ? dueMs : null }
  }

  #resultsOf(calls: readonly Call[]): string {
    const results: string[] = []
    let resultsLength = 0
    let outputLength = 0
    for (const call of calls) {
      const result = this.#activation.run(call)
      results.push(result)
      resultsLength += result.length
      outputLength += this.#activation.length
      if (resultsLength >= maxResultsLength || outputLength >= maxOutputLength) break
    }
    return `[${results.join()}]`
  }

  /** The number of a batch is the time of its caller in microseconds. A deduplication record outlasts that time, so one fast caller raises no watermark above the others. */
  #addDeduplicationRecord(deduplicationRecord: Omit<RowDeduplicationRecord, 'untilMs'>): void {
    const untilMs = Math.ceil(Math.max(this.#nowMs, deduplicationRecord.number / 1000) + 2 * this.context.timeoutMs)
    this.#deduplicationRecords = [
      ...this.#deduplicationRecords.filter(({ caller }) => caller !== deduplicationRecord.caller),
      { ...deduplicationRecord, untilMs },
    ]
  }

  /** When the row next needs a process, or `Infinity`. */
  #dueMsWith(deduplicationRecords: Row['deduplicationRecords']): number {
    const { state, events, dueMs: timerMs } = this.#activation
    const [firstEvent] = events
    if (firstEvent !== undefined) return Math.min(timerMs, retryMsOf(firstEvent.atMs, this.#nowMs, deliveryMs))
    // The replies in the deduplication records are data of the entity, so a tombstone is written once more without them.
    const isTombstoneWithReplies = state === null && deduplicationRecords.length > 0
    return isTombstoneWithReplies ? Math.max(...deduplicationRecords.map(({ untilMs }) => untilMs)) : timerMs
  }
}
