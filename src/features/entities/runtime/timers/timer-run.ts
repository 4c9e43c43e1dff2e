import { show } from '../../../../lib/show.js'
import type { EntitiesContext } from '../../context.js'
import type { CommandContext } from '../../types.js'
import { applyEffect, hasRoomFor, keysFrom } from '../apply-effect.js'
import { appendEvents, maxEventsLength } from '../outbox/events.js'
import { quarantineAfterCrashes } from '../quarantine.js'
import { type ActiveTimer, activeTimers, type EntityRecord, type PoisonTimer } from '../record.js'
import { causeOf, dueMsOf, effectOf, migrated } from '../user-code.js'

/**
 * The CPU budget of the timers in one turn. A repeating timer may be overdue many times, and catches up over several
 * turns. One run costs the length of the state, but at least `minRunWork`, so a turn has up to 1,000 runs.
 */
export const maxTimerWork = 4_000_000
const minRunWork = 4000
/** Timers that would need more turns than this to catch up are reported, and a deletion does not wait for them. */
const maxCatchUpTurns = 10
const minRetryMs = 1000
const maxRetryMs = 60_000

/** Why a timer is still due after `fire`. */
export type TimerDelay =
  /** It runs as soon as this turn is committed. */
  | 'awaiting-commit'
  | 'catching-up'
  | 'far-behind'
  /** The outbox has no room for its events. */
  | 'outbox-full'
  /** It has met crashes, and waits until it can run in isolation. */
  | 'awaiting-isolation'

type Blockage = Exclude<TimerDelay, 'awaiting-commit' | 'catching-up'>

const problems: Record<Blockage, (id: string) => string> = {
  'far-behind': (id) =>
    `of ${show(id)} is far behind, and commands are refused until it has caught up; check that its time is in Unix ms, or let its command skip missed runs`,
  'outbox-full': (id) => `of ${show(id)} is blocked, because too many events of this entity wait for their handler`,
  // Most of these timers have not caused a crash, so this names no entity.
  'awaiting-isolation': () =>
    'of some entities is blocked until each can run alone, because processes were lost while they ran it',
}

/** The timers of one entity during one turn. */
export class TimerRun {
  /** What the timers have cost: see `maxTimerWork`. */
  work = 0
  delay: TimerDelay | undefined
  /** The timers that have run, whatever their outcome. */
  readonly #started = new Set<string>()
  /** Commands and later timers do not wait for these. */
  readonly #failed = new Set<string>()
  readonly #quarantined: string[] = []
  /** The time of the first timer that has run. */
  #firstDueMs = Infinity
  /** A timer that was due at this time, in Unix ms, may have killed the previous owner. */
  readonly #ownedSinceMs: number

  /** @param initial The timers at the start of the turn. Only they can have killed an earlier owner: see `deferNewTimers`. */
  constructor(
    private readonly initial: EntityRecord['timers'],
    private readonly about: CommandContext,
    private readonly context: EntitiesContext,
  ) {
    // A substitute is asked because the owner has failed, which any due timer may have caused.
    this.#ownedSinceMs = context.placement.isOwnerOf(about.id) ? context.placement.changedMs : about.nowMs
  }

  /** Runs the due timers, the earliest first, and returns the resulting record. */
  fire(before: EntityRecord): EntityRecord {
    let record = before
    for (let timer = this.#firstDue(record); timer !== undefined; timer = this.#firstDue(record)) {
      if (this.delay !== undefined) return record
      if (this.work >= maxTimerWork) this.#noteLag(timer, record)
      else record = this.#runIfSafe(timer, record)
    }
    this.delay = undefined // A command may have removed the delayed timer.
    return record
  }

  /**
   * Call this after a command has changed the timers. If one kills the process before that command is committed, the caller
   * resends the command to each new owner, and no crash is ever counted. So a new owner commits the command first.
   */
  deferNewTimers(record: EntityRecord): void {
    const mayBeResent = this.about.nowMs - this.#ownedSinceMs < this.context.timeoutMs
    if (mayBeResent && this.#firstDue(record) !== undefined) this.delay ??= 'awaiting-commit'
  }

  /** When the timers next need a turn, in Unix ms, or `Infinity`. */
  dueMs(record: EntityRecord): number {
    const { nowMs } = this.about
    const isBlocked = this.delay === 'outbox-full' || this.delay === 'awaiting-isolation'
    // Waiting for as long as a timer is late gives exponential backoff without a count of failures in the record.
    const retryMsOf = (dueMs: number): number => nowMs + Math.min(maxRetryMs, Math.max(minRetryMs, nowMs - dueMs))
    const nextMsOf = ({ name, dueMs }: ActiveTimer): number =>
      dueMs <= nowMs && (isBlocked || this.#failed.has(name)) ? retryMsOf(dueMs) : dueMs
    return Math.min(...activeTimers(record).map(nextMsOf))
  }

  /** Forgets the crashes of the timers that have run, or whose time has changed. */
  finish(record: EntityRecord): EntityRecord {
    const { timers, poisonTimers: before } = record
    if (before.length === 0) return record
    const survivor = this.context.placement.self
    const after = before.flatMap((poison): PoisonTimer[] => {
      const { name } = poison
      const dueMs = timers[name] ?? Infinity
      const hasSurvived = this.#started.has(name)
      if (dueMs === poison.dueMs && (!hasSurvived || poison.survivor === survivor)) return [poison]
      // A timer that fails or is catching up would otherwise record an attempt in each turn.
      return hasSurvived && dueMs <= this.#ownedSinceMs ? [{ name, dueMs, attempts: [], survivor }] : []
    })
    return before.every((poison, i) => poison === after[i]) ? record : { ...record, poisonTimers: after }
  }

  /** Call this when the commit of the turn has succeeded or failed. */
  end(isCommitted: boolean): void {
    const { timerGuard, reports } = this.context
    const { id } = this.about
    if (this.#started.size > 0 && this.delay !== 'awaiting-commit') timerGuard.endIsolation(id)
    if (!isCommitted) return
    for (const name of this.#quarantined) {
      const problem = `the timer ${show(name)} of ${show(id)} is quarantined, because ${quarantineAfterCrashes} processes were lost while they ran it`
      reports.report('entities-dead-letter', `${problem}; retry it with "deadLetters", or change its time`)
    }
  }

  #firstDue(record: EntityRecord): ActiveTimer | undefined {
    const due = activeTimers(record).filter(({ name, dueMs }) => dueMs <= this.about.nowMs && !this.#failed.has(name))
    return due.sort((a, b) => a.dueMs - b.dueMs)[0]
  }

  #runIfSafe(timer: ActiveTimer, record: EntityRecord): EntityRecord {
    const { about, context } = this
    const poison = this.#asPoisonTimer(timer, record)
    if (poison === undefined) return this.#run(timer, record)
    const decision = context.timerGuard.decide(about.id, poison, about.nowMs)
    switch (decision.kind) {
      case 'run':
        return this.#run(timer, record)
      case 'wait':
        this.#block(timer, 'awaiting-isolation', record)
        return record
      case 'record-attempt':
        this.delay = 'awaiting-commit'
        return withPoisonTimer(decision.poison, record)
      case 'quarantine': {
        const notice = { key: context.newKey(), kind: timer.name, json: 'null', isTimerNotice: true }
        this.#quarantined.push(timer.name)
        return appendEvents(withPoisonTimer(decision.poison, record), [notice], about.nowMs)
      }
    }
  }

  #asPoisonTimer({ name, dueMs }: ActiveTimer, { poisonTimers }: EntityRecord): PoisonTimer | undefined {
    if (this.initial[name] !== dueMs || !this.context.timers.has(name)) return undefined
    const known = poisonTimers.find((poison) => poison.name === name && poison.dueMs === dueMs)
    return known ?? (dueMs <= this.#ownedSinceMs ? { name, dueMs, attempts: [] } : undefined)
  }

  /** The timer ends in the same commit that holds its effect, so it cannot fire twice. */
  #run(timer: ActiveTimer, record: EntityRecord): EntityRecord {
    const { about, context } = this
    const { name } = timer
    const state = record.state as string
    // A timer that only other releases define fails without running user code, so it keeps its count of crashes.
    if (context.timers.has(name)) this.#started.add(name)
    this.#firstDueMs = Math.min(this.#firstDueMs, timer.dueMs)
    this.work += Math.max(minRunWork, state.length)
    try {
      const firedMs = dueMsOf(name, JSON.parse(migrated(state, context)), context)
      const effect = effectOf({ name, input: undefined }, state, about, context)
      const newKey = keysFrom(record.timerSeeds[name] ?? context.newKey())
      const next = applyEffect(record, effect, about, context, { newKey })
      if ((next.timers[name] ?? Infinity) <= firedMs)
        throw new Error(
          'its command must end it, or move it to a later time, and so handle all that is due at this time',
        )
      if (next.state === null || hasRoomFor(effect, record, maxEventsLength)) return next
      this.#block(timer, 'outbox-full', record)
    } catch (thrown) {
      this.#failed.add(name)
      context.reports.noteFailure('entities-bug', `the timer ${show(name)}`, about.id, causeOf(thrown))
    }
    return record
  }

  /** Extrapolates from the progress of this turn. */
  #noteLag(timer: ActiveTimer, record: EntityRecord): void {
    const gainedMs = timer.dueMs - this.#firstDueMs
    if (this.about.nowMs - timer.dueMs > maxCatchUpTurns * gainedMs) this.#block(timer, 'far-behind', record)
    else this.delay = 'catching-up'
  }

  #block({ name }: ActiveTimer, delay: Blockage, record: EntityRecord): void {
    this.delay = delay
    const others = activeTimers(record).filter((other) => other.name !== name && other.dueMs <= this.about.nowMs)
    const consequence =
      others.length === 0 ? '' : `; it also blocks ${others.map((other) => show(other.name)).join(', ')}`
    const detail = `the timer ${show(name)} ${problems[delay](this.about.id)}${consequence}`
    this.context.reports.warn('entities-backlog', detail, delay + name)
  }
}

const withPoisonTimer = (poison: PoisonTimer, record: EntityRecord): EntityRecord => ({
  ...record,
  poisonTimers: [...record.poisonTimers.filter(({ name }) => name !== poison.name), poison],
})
