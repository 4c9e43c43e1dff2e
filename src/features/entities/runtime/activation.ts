import { show } from '../../../lib/show.js'
import type { EntitiesContext } from '../context.js'
import { Refusal } from '../errors.js'
import type { CommandContext } from '../types.js'
import { applyEffect, hasRoomFor, keysFrom, withCurrentTimers } from './apply-effect.js'
import type { CommandCall, Idempotency } from './commands.js'
import {
  addRefusal,
  addReply,
  keyErasureMs,
  lengthOfKeys,
  maxHashedKeys,
  maxResultsBytes,
  resultOfDuplicate,
  type UsedKeys,
  withoutExpiredKeys,
} from './idempotency.js'
import { toJsonString } from './json-string.js'
import { lengthOfEvents, maxEventsLength, maxEventsLengthForHandlers } from './outbox/events.js'
import { absent, type Claim, type EntityRecord } from './record.js'
import { runSystemCommand, SystemCommand, systemCommandName } from './system-commands.js'
import { TimerRun } from './timers/timer-run.js'
import { causeOf, CommandFailure, type CommandEffect, effectOf } from './user-code.js'

/** The command has not run, because a timer comes first. The owner must commit this turn, and run it in the next one. */
export const deferred = Symbol('deferred')

const outboxIsFull = 'too many of its events wait for their handler; it was not applied'
const timersAreBehind = 'its timers are catching up; it was not applied'

/**
 * One entity during one turn of its owner. It runs timers and commands, each atomically. It is synchronous, and does
 * not mutate the record that it was given. The owner calls `fireTimers` or `run`, then `finish`, commits the record,
 * and calls `end`.
 */
export class Activation {
  /** The record with all changes of this turn. */
  record: EntityRecord
  readonly #initial: EntityRecord
  /** Most entities have no timer, so this is created on demand. */
  #timers: TimerRun | undefined
  /** The claim that this turn has added to the record. */
  #claim: Claim | undefined

  constructor(
    { record, version }: { readonly record: EntityRecord; readonly version: number },
    private readonly about: CommandContext,
    private readonly context: EntitiesContext,
  ) {
    // Another release may have written the record, without the timers of this one.
    this.record = withCurrentTimers(record, about, context, keysFrom(context.type, about.id, version))
    this.#initial = this.record
    if (record.usedKeys !== absent.usedKeys)
      this.#change({ usedKeys: withoutExpiredKeys(record.usedKeys, about.nowMs) })
  }

  /** The characters of the state and the idempotency keys, and of the outbox if this turn has changed it. */
  get length(): number {
    const { state, usedKeys, events } = this.record
    return (
      (state?.length ?? 0) + lengthOfKeys(usedKeys) + (events === this.#initial.events ? 0 : lengthOfEvents(events))
    )
  }

  /** What the timers have cost in this turn: see `maxTimerWork`. */
  get timerWork(): number {
    return this.#timers?.work ?? 0
  }

  /** Whether a due timer runs only after this turn is committed. Reads must then wait for the next turn, too. */
  get isTimerAwaitingCommit(): boolean {
    return this.#timers?.delay === 'awaiting-commit'
  }

  /** When the timers or the expiry of the idempotency keys next need a turn, in Unix ms, or `Infinity`. */
  get dueMs(): number {
    return Math.min(keyErasureMs(this.record.usedKeys), this.#timerRun()?.dueMs(this.record) ?? Infinity)
  }

  /** Runs the due timers, the earliest first. */
  fireTimers(): void {
    this.record = this.#timerRun()?.fire(this.record) ?? this.record
  }

  /** Runs the due timers and then a command. Returns the JSON of its `Result`. */
  run(call: CommandCall): string | typeof deferred {
    const replayed = call.idempotency && resultOfDuplicate(this.record.usedKeys, call.idempotency)
    if (replayed !== undefined) return replayed
    try {
      if (call.name !== systemCommandName) return this.#runCommand(call)
      if (SystemCommand.is(call.input)) return this.runSystemCommand(call.input)
      throw new CommandFailure('NO_HANDLER', 'the release of its owner cannot read it')
    } catch (thrown) {
      return thrown instanceof Refusal ? this.#refuse(call, thrown) : this.#fail(call, thrown as CommandFailure)
    }
  }

  /** Returns the JSON of its `Result`. */
  runSystemCommand(command: SystemCommand): string {
    const { record, reply } = runSystemCommand(this.record, command, this.about.nowMs)
    this.record = record
    if (this.#timers?.delay === 'outbox-full') this.#timers.delay = undefined // The outbox may have room now.
    if (command.kind === 'wake') this.fireTimers()
    return JSON.stringify({ reply })
  }

  /** Completes the record. If this process can deliver its events, their claim is part of the same commit. */
  finish(): void {
    const { id, nowMs } = this.about
    this.record = this.#timerRun()?.finish(this.record) ?? this.record
    if (this.record.events.length === 0) return
    this.#claim = this.context.relay.tryClaim(id, this.record, nowMs)
    if (this.#claim !== undefined) this.#change({ delivery: { ...this.record.delivery, claim: this.#claim } })
  }

  /** @param isCommitted Whether this process has certainly committed the record. Only then do its events start. */
  end(isCommitted: boolean): void {
    if (isCommitted) this.context.relay.committed(this.record)
    else if (this.#claim !== undefined) this.context.relay.cancel(this.#claim)
    this.#timers?.end(isCommitted)
  }

  #timerRun(): TimerRun | undefined {
    if (this.record.timers !== absent.timers || this.record.poisonTimers.length > 0)
      this.#timers ??= new TimerRun(this.#initial.timers, this.about, this.context)
    return this.#timers
  }

  #runCommand(call: CommandCall): string | typeof deferred {
    this.fireTimers()
    const delay = this.#timers?.delay
    if (delay === 'awaiting-commit') return deferred
    // A timer with a full outbox waits for the handlers, so their commands must not wait for that timer.
    const mayRun = delay === undefined || (delay === 'outbox-full' && call.mayExceedEventLimit)
    const effect = mayRun ? effectOf(call, this.record.state, this.about, this.context) : this.#deletionOf(call)
    if (delay === 'catching-up') return deferred
    if (!this.#fitsOutbox(effect, call)) throw new CommandFailure('OVERLOADED', outboxIsFull)
    const { timers } = this.record
    const origin = { newKey: this.context.newKey, traceparent: call.traceparent }
    const usedKeys = call.idempotency && this.#keysWith(call.idempotency, effect.result)
    this.record = applyEffect(this.record, effect, this.about, this.context, origin)
    if (this.record.timers !== timers) this.#timerRun()?.deferNewTimers(this.record)
    if (usedKeys !== undefined) this.#change({ usedKeys })
    return effect.result
  }

  /** While a timer is overdue, each command is refused unless it deletes the entity. */
  #deletionOf(call: CommandCall): CommandEffect {
    try {
      const effect = effectOf(call, this.record.state, this.about, this.context)
      if (effect.state === null) return effect
    } catch {
      // The command might succeed once the timer has run, so its own error would mislead the caller.
    }
    throw new CommandFailure('OVERLOADED', this.#timers?.delay === 'outbox-full' ? outboxIsFull : timersAreBehind)
  }

  #fitsOutbox(effect: CommandEffect, { mayExceedEventLimit }: CommandCall): boolean {
    const { state, events } = this.record
    if (state !== null && effect.state === null) return true
    // A deletion may always emit events. So a creation needs room, or a cycle of both would grow the outbox without bound.
    if (state === null && effect.state !== null && lengthOfEvents(events) >= maxEventsLengthForHandlers) return false
    return hasRoomFor(effect, this.record, mayExceedEventLimit ? maxEventsLengthForHandlers : maxEventsLength)
  }

  /** Throws a `CommandFailure` if the entity has no room for another key. */
  #keysWith(idempotency: Idempotency, result: string): UsedKeys {
    const { id, nowMs } = this.about
    const before = this.record.usedKeys
    const usedKeys = addReply(before, idempotency, result, nowMs)
    const warn = (detail: string): void => this.context.reports.warn('limit-exceeded', `${show(id)} ${detail}`, detail)
    if (usedKeys === undefined) {
      const problem = `has got over ${maxHashedKeys} idempotency keys in two minutes`
      warn(`${problem}, so commands with a new key get OVERLOADED; use smaller entities`)
      throw new CommandFailure('OVERLOADED', `its entity ${problem}; it was not applied`)
    }
    if (usedKeys.applied.some((used) => used.result === undefined && !before.applied.includes(used)))
      warn(
        `keeps only ${maxResultsBytes} bytes of replies for idempotency keys, so a retry may get REPLY_DROPPED; return smaller replies`,
      )
    return usedKeys
  }

  #change(fields: Partial<EntityRecord>): void {
    this.record = { ...this.record, ...fields }
  }

  /** A refusal is final for its key, because an earlier call with that key may still arrive and meet another state. */
  #refuse(call: CommandCall, { code, message, data }: Refusal): string {
    let result: string
    try {
      result = toJsonString({ refusal: { code, message, data } })
    } catch (cause) {
      return this.#fail(call, CommandFailure.because('HANDLER_FAILED', cause))
    }
    if (call.idempotency === undefined) return result
    const circumstances = { nowMs: this.about.nowMs, entityExists: this.record.state !== null }
    this.#change({ usedKeys: addRefusal(this.record.usedKeys, call.idempotency, result, circumstances) })
    return result
  }

  #fail({ name }: CommandCall, thrown: CommandFailure): string {
    if (thrown.code === 'HANDLER_FAILED') this.#reportBug(`the command ${show(name)}`, thrown)
    if (thrown.code === 'MIGRATION_FAILED') this.#reportBug('"migrate"', thrown)
    return JSON.stringify(thrown.failure)
  }

  #reportBug(culprit: string, thrown: unknown): void {
    this.context.reports.noteFailure('entities-bug', culprit, this.about.id, causeOf(thrown))
  }
}
