import { show } from '../../lib/show.js'
import type { EntitiesContext } from '../context.js'
import { Refusal } from '../errors.js'
import type { Call, Idempotency } from './commands.js'
import { addKey, lastExpiryMs, lengthOfKeys, maxKeys, maxResultsBytes, resultOfDuplicate } from './idempotency.js'
import { toJsonString } from './json-string.js'
import type { CommandContext } from '../types.js'
import {
  absent,
  applyDiff,
  type RecordDiff,
  type EntityRecord,
  lengthOfEvents,
  maxEventsLength,
  maxEventsLengthForHandlers,
  type WaitingEvent,
} from './record.js'
import { dueMsOf, type Effect, effectOf, migrated, CommandFailure } from './user-code.js'

/**
 * A timer that repeats may be overdue many times after an outage. It catches up in parts, so the process stays responsive. The work of
 * one run is the length of the state, but at least `minRunWork`, so a part has up to 1,000 runs.
 */
export const maxTimerWork = 4_000_000
const minRunWork = 4000
const minTimerRetryMs = 1000
const maxRetryMs = 60_000

/** When to try again something that has been due since `dueMs`. It waits as long as it is late, so no count of failures has to be kept. */
export const retryMsOf = (dueMs: number, nowMs: number, minWaitMs: number): number =>
  nowMs + Math.min(maxRetryMs, Math.max(minWaitMs, nowMs - dueMs))

/**
 * One entity during one turn of its owner: it runs commands and timers, each with all of its effect or none. It does not wait, and it
 * knows neither a backup nor a store. Its properties stay the objects of the given record until they change.
 */
export class Activation {
  /** The record with all changes of this turn. */
  record: EntityRecord
  /** What the timers have cost in this turn: see `maxTimerWork`. */
  timerWork = 0
  /** The timers that have failed in this turn. Commands pass them. */
  #failedTimers: readonly string[] = []
  /** Whether a due timer waits for room for its events. Commands do not pass it. */
  #isStalled = false
  /** The characters of `events`. It is counted when a command first adds one. */
  #eventsLength: number | undefined

  constructor(
    record: EntityRecord,
    private readonly about: CommandContext,
    private readonly context: EntitiesContext,
  ) {
    this.record = record
    // Another release may have written the record, without the timers of this one.
    const timers = this.#timersFor(record.state)
    if (timers !== record.timers) this.#change({ timers })
    if (record.usedKeys.length > 0) this.#removeExpiredKeys()
  }

  /** The characters of the state and the idempotency keys, and of the events if this turn has added any. */
  get length(): number {
    return (this.record.state?.length ?? 0) + lengthOfKeys(this.record.usedKeys) + (this.#eventsLength ?? 0)
  }

  /** When the timers or the expiry of the idempotency keys next need a turn, in Unix ms, or `Infinity`. */
  get dueMs(): number {
    let first = lastExpiryMs(this.record.usedKeys)
    if (this.record.timers === absent.timers) return first
    const { nowMs } = this.about
    for (const [name, dueMs] of Object.entries(this.record.timers)) {
      const mustPause = dueMs <= nowMs && (this.#isStalled || this.#failedTimers.includes(name))
      first = Math.min(first, mustPause ? retryMsOf(dueMs, nowMs, minTimerRetryMs) : dueMs)
    }
    return first
  }

  /** Runs the due timers and then a command. Returns the JSON of its `Result`. */
  run(call: Call): string {
    const replayed = call.idempotency && resultOfDuplicate(this.record.usedKeys, call.idempotency)
    if (replayed !== undefined) return replayed
    try {
      this.fireTimers()
      // A stalled timer waits for the handlers, so their commands must not wait for it.
      const passesTimers = this.#isStalled && call.mayExceedEventLimit
      if (this.#dueTimer() !== undefined && !passesTimers)
        throw new CommandFailure('OVERLOADED', 'its timers are catching up; it was not applied')
      const effect = effectOf(call, this.record.state, this.about, this.context)
      if (!this.#hasRoomFor(effect, call.mayExceedEventLimit ? maxEventsLengthForHandlers : maxEventsLength))
        throw new CommandFailure('OVERLOADED', 'too many of its events wait for their handler; it was not applied')
      this.#apply(effect, this.#timersAfter(effect))
      if (call.idempotency !== undefined) this.#rememberKey(call.idempotency, effect.result)
      return effect.result
    } catch (thrown) {
      return this.#resultOf(thrown as Refusal | CommandFailure, call.name)
    }
  }

  /** Runs the due timers, the earliest first. */
  fireTimers(): void {
    while (this.timerWork < maxTimerWork && !this.#isStalled) {
      const name = this.#dueTimer()
      if (name === undefined) return
      this.timerWork += Math.max(minRunWork, this.record.state?.length ?? 0)
      try {
        this.#fire(name)
      } catch (thrown) {
        this.#failedTimers = [...this.#failedTimers, name]
        this.#reportBug(`the timer ${show(name)}`, thrown)
      }
    }
  }

  #dueTimer(): string | undefined {
    if (this.record.timers === absent.timers) return undefined
    const isDue = ([name, dueMs]: [string, number]): boolean =>
      dueMs <= this.about.nowMs && !this.#failedTimers.includes(name)
    const due = Object.entries(this.record.timers).filter(isDue)
    return due.sort(([, a], [, b]) => a - b)[0]?.[0]
  }

  /** The timer ends in the same change that holds its effect, so it cannot fire twice. */
  #fire(name: string): void {
    const { about, context } = this
    const { state } = this.record
    const firedMs = dueMsOf(name, JSON.parse(migrated(state as string, context)), context)
    const effect = effectOf({ name, input: undefined }, state, about, context)
    const timers = this.#timersAfter(effect)
    if ((timers[name] ?? Infinity) <= firedMs)
      throw new Error('its command must end it, or move it to a later time, and so handle all that is due at this time')
    if (this.#hasRoomFor(effect, maxEventsLength)) this.#apply(effect, timers)
    else this.#isStalled = true
  }

  /** The last command that fits may exceed the limit. */
  #hasRoomFor({ events }: Effect, maxLength: number): boolean {
    if (events.length === 0) return true
    this.#eventsLength ??= lengthOfEvents(this.record.events)
    return this.#eventsLength < maxLength
  }

  #apply({ state, events }: Effect, timers: EntityRecord['timers']): void {
    this.#change({ state, timers })
    if (events.length === 0) return
    const added = events.map((json): WaitingEvent => ({ key: this.context.newKey(), atMs: this.about.nowMs, json }))
    this.#change({ events: { removedCount: 0, added } })
    this.#eventsLength = (this.#eventsLength ?? 0) + lengthOfEvents(added)
  }

  #rememberKey(idempotency: Idempotency, result: string): void {
    const { id, nowMs } = this.about
    const usedKeys = addKey(this.record.usedKeys, idempotency, result, nowMs)
    this.#change({ usedKeys })
    const warn = (detail: string): void => this.context.reports.warn('limit-exceeded', `${show(id)} ${detail}`, detail)
    if (usedKeys.removed.length > 0)
      warn(
        `keeps only ${maxKeys} idempotency keys, and has dropped the oldest early; a retry with that key would run again`,
      )
    if (usedKeys.written.some((used) => used.result === undefined))
      warn(
        `keeps only ${maxResultsBytes} bytes of replies for idempotency keys, so a retry may get REPLY_DROPPED; return smaller replies`,
      )
  }

  #removeExpiredKeys(): void {
    const removed = this.record.usedKeys
      .filter(({ expiresAtMs }) => expiresAtMs <= this.about.nowMs)
      .map(({ key }) => key)
    if (removed.length > 0) this.#change({ usedKeys: { removed, written: [] } })
  }

  #change(diff: RecordDiff): void {
    this.record = applyDiff(this.record, diff)
  }

  #timersAfter({ state }: Effect): EntityRecord['timers'] {
    return state === this.record.state ? this.record.timers : this.#timersFor(state)
  }

  /** The timers that this release lacks stay as they are. So do all timers of a state that it cannot migrate. */
  #timersFor(state: string | null): EntityRecord['timers'] {
    const { about, context } = this
    const before = this.record.timers
    if (state === null) return absent.timers
    if (context.timers.size === 0) return before
    let value: unknown
    try {
      value = JSON.parse(migrated(state, context))
    } catch {
      return before
    }
    const timers = new Map(Object.entries(before))
    for (const name of context.timers.keys()) {
      try {
        timers.set(name, dueMsOf(name, value, context))
      } catch {
        // The timer counts as due. It then fails, and is reported.
        timers.set(name, Math.min(timers.get(name) ?? Infinity, about.nowMs))
      }
    }
    const set = [...timers].filter(([, dueMs]) => dueMs < Infinity)
    const isSame = set.length === Object.keys(before).length && set.every(([name, dueMs]) => before[name] === dueMs)
    return isSame ? before : Object.fromEntries(set)
  }

  #resultOf(thrown: Refusal | CommandFailure, name: string): string {
    if (thrown instanceof Refusal) {
      try {
        return toJsonString({ refusal: { code: thrown.code, message: thrown.message, data: thrown.data } })
      } catch (cause) {
        return this.#resultOf(CommandFailure.because('HANDLER_FAILED', cause), name)
      }
    }
    if (thrown.code === 'HANDLER_FAILED') this.#reportBug(`the command ${show(name)}`, thrown)
    if (thrown.code === 'MIGRATION_FAILED') this.#reportBug('"migrate"', thrown)
    return JSON.stringify(thrown.failure)
  }

  #reportBug(culprit: string, thrown: unknown): void {
    const cause = thrown instanceof CommandFailure ? (thrown.cause ?? thrown.message) : thrown
    this.context.reports.noteFailure('entities-bug', culprit, this.about.id, cause)
  }
}
