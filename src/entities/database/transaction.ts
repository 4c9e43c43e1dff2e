import { versionAfter } from '../../storage/row-version.js'
import type { EntitiesContext } from '../context.js'
import { Activation, retryMsOf } from '../runtime/activation.js'
import { diffRecords, eventsAfter, hasEffect, isEmptyDiff } from '../runtime/record.js'
import { type Call, decodeCall } from '../runtime/commands.js'
import type { Submission, SubmitResponse } from './rpcs.js'
import { type Row, type RowDeduplicationRecord, watermarkFor } from './row.js'

/** A process has at least this long to deliver an event, before the row is due and another process may begin, too. */
export const deliveryMs = 5000

/**
 * The row stores the results of a batch, so a batch is cut off when they reach this many characters. The caller resends
 * the rest.
 */
const maxResultsLength = 64 * 1024
/** A batch is also cut off when its commands have produced this many characters of state, which bounds its CPU time. */
const maxOutputLength = 1024 * 1024

/**
 * Computes the next version of one row: it runs the due timers, and then the given batches. It is synchronous and does
 * not mutate the row, so after a conflict the turn can discard it and start a new one.
 */
export class Transaction {
  readonly #activation: Activation
  readonly #nowMs: number

  #deduplicationRecords: Row['deduplicationRecords']
  /** Whether a timer or a command has deleted the entity. A later command may have created it again. */
  #hasDeleted = false

  /** @param deliveredKey Names the last event that this process has delivered. The next row lacks the events up to it. */
  constructor(
    id: string,
    readonly row: Row,
    deliveredKey: string | undefined,
    private readonly context: EntitiesContext,
  ) {
    this.#nowMs = Math.floor(context.clock().wallMs)
    const record = { ...row.record, events: eventsAfter(row.record.events, deliveredKey) }
    this.#deduplicationRecords = row.deduplicationRecords
    this.#activation = new Activation(record, { id, nowMs: this.#nowMs }, context)
    this.#activation.fireTimers()
    this.#noteDeletion(row.record.state)
  }

  /** Whether a command or a timer has changed the entity. */
  get hasEffect(): boolean {
    return hasEffect(diffRecords(this.row.record, this.#activation.record))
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
    const watermark = watermarkFor(
      { deduplicationRecords: this.#deduplicationRecords, watermark: this.row.watermark },
      caller,
    )
    if (number <= watermark) return { kind: 'too-old', watermark }
    const calls = batch.calls.map(decodeCall)
    if (batch.canServe && calls.some(({ name }) => !this.context.commands.has(name))) return { kind: 'unknown-command' }
    const before = this.#activation.record
    const results = this.#resultsOf(calls)
    const diff = diffRecords(before, this.#activation.record)
    // A retry is recorded even without an effect: the original may still arrive, and could have an effect on a later
    // state.
    if (hasEffect(diff) || batch.isRetry) this.#addDeduplicationRecord({ caller, number, results })
    return { kind: 'results', results }
  }

  /** The row to be saved, or `row` itself if nothing has to be written. */
  finish(): Row {
    const { row } = this
    const { record } = this.#activation
    const isExpired = ({ untilMs }: RowDeduplicationRecord): boolean => untilMs <= this.#nowMs
    const unexpired = this.#deduplicationRecords.filter((one) => !isExpired(one))
    const isDeleted = this.#hasDeleted || record.state === null
    const deduplicationRecords = isDeleted ? unexpired.map((one) => ({ ...one, isOfDeletedEntity: true })) : unexpired
    const dueMs = this.#dueMsWith(deduplicationRecords)
    const needsNewDueTime = this.wasDue ? dueMs !== row.dueMs : dueMs < (row.dueMs ?? Infinity)
    const isUnchanged =
      this.#deduplicationRecords === row.deduplicationRecords && isEmptyDiff(diffRecords(row.record, record))
    if (isUnchanged && !needsNewDueTime) return row
    const watermark = Math.max(
      row.watermark,
      ...this.#deduplicationRecords.filter(isExpired).map(({ number }) => number),
    )
    const version = versionAfter(row.version, this.context)
    return { version, record, deduplicationRecords, watermark, dueMs: dueMs < Infinity ? dueMs : null }
  }

  #noteDeletion(stateBefore: string | null): void {
    this.#hasDeleted ||= stateBefore !== null && this.#activation.record.state === null
  }

  #resultsOf(calls: readonly Call[]): string {
    const results: string[] = []
    let resultsLength = 0
    let outputLength = 0
    for (const call of calls) {
      const { state } = this.#activation.record
      const result = this.#activation.run(call)
      this.#noteDeletion(state)
      results.push(result)
      resultsLength += result.length
      outputLength += this.#activation.length
      if (resultsLength >= maxResultsLength || outputLength >= maxOutputLength) break
    }
    return `[${results.join()}]`
  }

  /**
   * A batch number is the caller's clock in microseconds. The record expires only after that time, so a caller whose
   * clock is ahead cannot raise the watermark above the numbers of other callers.
   */
  #addDeduplicationRecord(deduplicationRecord: Omit<RowDeduplicationRecord, 'untilMs'>): void {
    const untilMs = Math.ceil(Math.max(this.#nowMs, deduplicationRecord.number / 1000) + 2 * this.context.timeoutMs)
    this.#deduplicationRecords = [
      ...this.#deduplicationRecords.filter(({ caller }) => caller !== deduplicationRecord.caller),
      { ...deduplicationRecord, untilMs },
    ]
  }

  /** When the row next needs a process, or `Infinity`. */
  #dueMsWith(deduplicationRecords: Row['deduplicationRecords']): number {
    const { events } = this.#activation.record
    const timerMs = this.#activation.dueMs
    const [firstEvent] = events
    if (firstEvent !== undefined) return Math.min(timerMs, retryMsOf(firstEvent.atMs, this.#nowMs, deliveryMs))
    return Math.min(timerMs, erasureMsOf(deduplicationRecords))
  }
}

/** Replies are user data. So the row is rewritten when those of a deleted entity have expired, also if its id is in use again. */
const erasureMsOf = (deduplicationRecords: Row['deduplicationRecords']): number => {
  const deleted = deduplicationRecords.filter(({ isOfDeletedEntity }) => isOfDeletedEntity)
  return deleted.length === 0 ? Infinity : Math.max(...deleted.map(({ untilMs }) => untilMs))
}
