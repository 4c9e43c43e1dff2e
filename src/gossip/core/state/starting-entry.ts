// Tells peers whether we're still starting. Until we've started, they don't assign us any keys or requests.
import { isStarting, startingKey } from './maps/peer-state.js'
import type { State } from './node-state.js'

/**
 * The entry's TTL while we're only waiting for members. The TTL is for older readers that have no room for our values:
 * they never reach the entry's deletion, but they do expire it. Current readers still count an expired entry.
 */
const ttlRounds = 10

type EntryState = State<'own' | 'writes'>

/** Marks this node as starting because its application is. */
export const markApplicationStarting = (state: EntryState): void => publish(state, true, Infinity)

/** Marks this node as starting because it doesn't know the running members yet. */
export const markStarting = (state: EntryState): void => {
  if (!isStarting(state.own)) publish(state, true, ttlMs(state))
}

/** Renews the entry once half of its TTL has passed. */
export const renewStarting = (state: EntryState): void => {
  const entry = state.own.entries.get(startingKey)
  const remainingMs = entry?.kind === 'expired' ? 0 : (entry?.deadlineMs ?? Infinity) - state.now.monotonicMs
  if (remainingMs < ttlMs(state) / 2) publish(state, true, ttlMs(state))
}

export const markStarted = (state: EntryState): void => {
  renewStarting(state) // deleting an entry that has expired during a pause would have no effect
  publish(state, undefined, Infinity)
}

const ttlMs = ({ settings }: EntryState): number =>
  ttlRounds * Math.max(settings.roundIntervalMs, settings.heartbeatIntervalMs)

const publish = ({ writes, sizes, now }: EntryState, value: true | undefined, inMs: number): void =>
  writes.publish({ key: startingKey, value, deadlineMs: now.monotonicMs + inMs, bytes: sizes.entry(startingKey, true) })
