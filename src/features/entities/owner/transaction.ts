import { fnv, mixed } from '../../../lib/pure/hash.js'
import { versionAfter } from '../../storage/for-features.js'
import type { EntitiesContext } from '../context.js'
import { Activation, deferred } from '../runtime/activation.js'
import { hasEffect, isSameRecord } from '../runtime/record.js'
import { type CommandCall, decodeCall } from '../runtime/commands.js'
import type { Submission, SubmitResponse } from '../cluster/rpcs.js'
import { type Row, type DeduplicationRecord, watermarkFor } from '../rows/row.js'
import { type SystemCommand, systemCommandName } from '../runtime/system-commands.js'
import type { ReadResponse } from './cache-entry.js'

/**
 * The row stores the results of a batch, so a batch is cut off when they reach this many characters. The caller resends
 * the rest.
 */
const maxResultsLength = 64 * 1024
/** A batch is also cut off when its commands have produced this many characters of state, which bounds its CPU time. */
const maxOutputLength = 1024 * 1024
/** An expired reply leaves an idle row within this time. */
const erasurePeriodMs = 20 * 60_000

/**
 * Computes the next version of one row: it runs the due timers, and then the given batches. It is synchronous and does
 * not mutate the row, so after a conflict the turn can discard it and start a new one.
 */
export class Transaction {
  readonly activation: Activation
  /** Whether a batch has contained a command of the application. */
  hasCommands = false
  readonly nowMs: number

  #deduplicationRecords: Row['deduplicationRecords']
  /** Whether a timer or a command has deleted the entity. A later command may have created it again. */
  #hasDeleted = false

  constructor(
    private readonly id: string,
    readonly row: Row,
    private readonly context: EntitiesContext,
  ) {
    this.nowMs = Math.floor(context.clock().wallMs)
    this.#deduplicationRecords = row.deduplicationRecords
    this.activation = new Activation(row, { id, nowMs: this.nowMs }, context)
    this.activation.fireTimers()
    this.#noteDeletion(row.record.state)
  }

  /** A read comes after the due timers. */
  read(): ReadResponse | typeof deferred {
    return this.activation.isTimerAwaitingCommit ? deferred : { kind: 'read' }
  }

  runLocal(command: SystemCommand): SubmitResponse {
    return { kind: 'results', results: `[${this.activation.runSystemCommand(command)}]` }
  }

  /** Applies a batch, unless it may have been applied before. */
  run(batch: Submission): SubmitResponse | typeof deferred {
    const { caller, number } = batch
    const last = this.#deduplicationRecords.find((deduplicationRecord) => deduplicationRecord.caller === caller)
    if (last?.number === number) return { kind: 'results', results: last.results }
    const watermark = watermarkFor(
      { deduplicationRecords: this.#deduplicationRecords, watermark: this.row.watermark },
      caller,
    )
    if (number <= watermark) return { kind: 'too-old', watermark }
    const calls = batch.calls.map(decodeCall)
    const commands = calls.filter(({ name }) => name !== systemCommandName)
    this.hasCommands ||= commands.length > 0
    if (batch.canServe && commands.some(({ name }) => !this.context.commands.has(name)))
      return { kind: 'unknown-command' }
    const before = this.activation.record
    const results = this.#resultsOf(calls)
    if (results === deferred) return deferred
    // A retry is recorded even without an effect: the original may still arrive, and could have an effect on a later
    // state.
    if (hasEffect(before, this.activation.record) || batch.isRetry) this.#addDeduplicationRecord(batch, results)
    return { kind: 'results', results }
  }

  /** The row to be saved, or `row` itself if nothing has to be written. */
  finish(): Row {
    const { row } = this
    this.activation.finish()
    const { record } = this.activation
    const isExpired = ({ untilMs }: DeduplicationRecord): boolean => untilMs <= this.nowMs
    const unexpired = this.#deduplicationRecords.filter((one) => !isExpired(one))
    const isDeleted = this.#hasDeleted || record.state === null
    const deduplicationRecords = isDeleted ? unexpired.map((one) => ({ ...one, isOfDeletedEntity: true })) : unexpired
    const dueMs = Math.min(this.activation.dueMs, erasureMsOf(deduplicationRecords, this.id))
    const wasDue = (row.dueMs ?? Infinity) <= this.nowMs
    const needsNewDueTime = wasDue ? dueMs !== row.dueMs : dueMs < (row.dueMs ?? Infinity)
    const isUnchanged = this.#deduplicationRecords === row.deduplicationRecords && isSameRecord(row.record, record)
    if (isUnchanged && !needsNewDueTime) return row
    const watermark = Math.max(
      row.watermark,
      ...this.#deduplicationRecords.filter(isExpired).map(({ number }) => number),
    )
    const version = versionAfter(row.version, this.context)
    const revision = Math.max(row.revision + 1, this.nowMs)
    return { version, revision, record, deduplicationRecords, watermark, dueMs: dueMs < Infinity ? dueMs : null }
  }

  #noteDeletion(stateBefore: string | null): void {
    this.#hasDeleted ||= stateBefore !== null && this.activation.record.state === null
  }

  #resultsOf(calls: readonly CommandCall[]): string | typeof deferred {
    const results: string[] = []
    let resultsLength = 0
    let outputLength = 0
    for (const call of calls) {
      const { state } = this.activation.record
      const result = this.activation.run(call)
      this.#noteDeletion(state)
      if (result === deferred) break
      results.push(result)
      resultsLength += result.length
      outputLength += this.activation.length
      if (resultsLength >= maxResultsLength || outputLength >= maxOutputLength) break
    }
    return results.length === 0 ? deferred : `[${results.join()}]`
  }

  /**
   * A batch number is the caller's clock in microseconds. The record expires only after that time, so a caller whose
   * clock is ahead cannot raise the watermark above the numbers of other callers.
   */
  #addDeduplicationRecord({ caller, number }: Submission, results: string): void {
    const untilMs = Math.ceil(Math.max(this.nowMs, number / 1000) + 2 * this.context.timeoutMs)
    this.#deduplicationRecords = [
      ...this.#deduplicationRecords.filter((one) => one.caller !== caller),
      { caller, number, results, untilMs },
    ]
  }
}

/** When the row needs a save that erases expired replies, which are user data. Those of a deleted entity get no delay. */
const erasureMsOf = (records: Row['deduplicationRecords'], id: string): number => {
  const deletedMs = records.filter(({ isOfDeletedEntity }) => isOfDeletedEntity).map(({ untilMs }) => untilMs)
  if (deletedMs.length > 0) return Math.max(...deletedMs)
  return endOfPeriodMs(Math.min(...records.filter(hasData).map(({ untilMs }) => untilMs)), id)
}

/** The result of a command without a reply is `{}`, and any other has a property name. */
const hasData = ({ results }: DeduplicationRecord): boolean => results.includes('"')

/**
 * Rounds a time up, because each change of a row's due time costs writes to all indexes. Each id has its own phase, so
 * that the rows do not become due together.
 */
const endOfPeriodMs = (timeMs: number, id: string): number => {
  const phaseMs = mixed(fnv(id)) % erasurePeriodMs
  return Math.ceil((timeMs - phaseMs) / erasurePeriodMs) * erasurePeriodMs + phaseMs
}
