/** How the outcome of a command or a timer changes a record. */
import { hash } from 'node:crypto'
import type { EntitiesContext } from '../context.js'
import type { CommandContext } from '../types.js'
import { appendEvents, lengthOfEvents } from './outbox/events.js'
import { absent, type EntityRecord } from './record.js'
import { dueMsOf, type CommandEffect, CommandFailure, migrated } from './user-code.js'

/** What the events and the timers of an effect inherit from the command or the timer that has caused it. */
interface Origin {
  readonly newKey: () => string
  readonly traceparent?: string | undefined
}

/** The same seed gives the same series of keys. So a receiver recognizes the events of a timer that a restored backup repeats. */
export const keysFrom = (...seed: readonly (string | number)[]): (() => string) => {
  let count = 0
  return () => {
    count += 1
    return hash('sha256', JSON.stringify([seed, count]), 'hex').slice(0, 24)
  }
}

/** Throws a `CommandFailure` if the effect would set an invalid timer. */
export const applyEffect = (
  before: EntityRecord,
  { state, events }: CommandEffect,
  about: CommandContext,
  context: EntitiesContext,
  { newKey, traceparent }: Origin,
): EntityRecord => {
  const keyed = events.map(({ kind, json }) => ({ key: newKey(), kind, json, traceparent }))
  const record = state === before.state ? before : withCurrentTimers({ ...before, state }, about, context, newKey)
  if (record.timers !== absent.timers) checkTimers(before, record, about, context)
  return keyed.length === 0 ? record : appendEvents(record, keyed, about.nowMs)
}

/** A timer that was invalid before, for example after a deploy, is not the fault of this command, and must not block its entity. */
const checkTimers = (
  before: EntityRecord,
  after: EntityRecord,
  { nowMs }: CommandContext,
  context: EntitiesContext,
): void => {
  for (const name of context.timers.keys()) {
    // An invalid timer counts as due.
    const failure = (after.timers[name] ?? Infinity) <= nowMs ? failureOfTimer(name, after, context) : undefined
    if (failure !== undefined && failureOfTimer(name, before, context) === undefined) throw failure
  }
}

const failureOfTimer = (
  name: string,
  { state }: EntityRecord,
  context: EntitiesContext,
): CommandFailure | undefined => {
  try {
    if (state !== null) dueMsOf(name, JSON.parse(migrated(state, context)), context)
    return undefined
  } catch (thrown) {
    return CommandFailure.because('HANDLER_FAILED', thrown)
  }
}

/** Whether the outbox accepts the events of an effect. The last effect that it accepts may exceed the limit. */
export const hasRoomFor = ({ events }: CommandEffect, record: EntityRecord, maxLength: number): boolean =>
  events.length === 0 || lengthOfEvents(record.events) < maxLength

/** Computes the timers from the state, and gives each changed one a new seed. Returns the same record if they have not changed. */
export const withCurrentTimers = (
  record: EntityRecord,
  about: CommandContext,
  context: EntitiesContext,
  newSeed = context.newKey,
): EntityRecord => {
  const timers = timersOf(record, about, context)
  if (timers === record.timers) return record
  const timerSeeds: Record<string, string> = {}
  for (const [name, dueMs] of Object.entries(timers)) {
    const keptSeed = dueMs === record.timers[name] ? record.timerSeeds[name] : undefined
    timerSeeds[name] = keptSeed ?? newSeed()
  }
  return { ...record, timers, timerSeeds }
}

/** The timers that this release lacks stay as they are. So do all timers of a state that it cannot migrate. */
const timersOf = (
  { state, timers: before }: EntityRecord,
  { nowMs }: CommandContext,
  context: EntitiesContext,
): EntityRecord['timers'] => {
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
      timers.set(name, Math.min(timers.get(name) ?? Infinity, nowMs))
    }
  }
  const set = [...timers].filter(([, dueMs]) => dueMs < Infinity)
  const isSame = set.length === Object.keys(before).length && set.every(([name, dueMs]) => before[name] === dueMs)
  if (isSame) return before
  // Later turns recognize `absent.timers`, and skip all work for timers.
  return set.length === 0 ? absent.timers : Object.fromEntries(set)
}
