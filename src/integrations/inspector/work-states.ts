// Follows whether each member takes work. Gossip carries only the current state, so we note when we saw it change.
import { stateOf } from '../../features/common/words.js'
import type { Peer } from '../../gossip/index.js'
import { isPlainEqual } from '../../lib/pure/plain-equal.js'
import type { NotReady, WorkEventKind } from './message.js'

/** A member, and the state that we last saw it in while it was alive. */
export interface WorkState extends NotReady {
  readonly member: Peer
  /** The last event for this process. A process that has only ever been starting or ready has none. */
  readonly event: WorkEvent | undefined
}

export interface WorkEvent {
  readonly kind: WorkEventKind
  readonly reasons: readonly string[] | undefined
}

export type WorkStates = ReadonlyMap<string, WorkState>

/** Applies a new member list at the time `at`. A state's `event` keeps its identity until there's a new one. */
export const nextWorkStates = (before: WorkStates, members: ReadonlyMap<string, Peer>, at: number): WorkStates =>
  new Map(members.values().map((member) => [member.name, nextState(before.get(member.name), member, at)]))

const nextState = (known: WorkState | undefined, member: Peer, at: number): WorkState => {
  if (known?.member === member) return known
  const before = known?.member.generation === member.generation ? known : undefined
  // A failure hides a stand-down without ending it.
  if (before !== undefined && member.status !== 'alive') return { ...before, member }
  const state = stateOf(member)
  const event = nextEvent(before?.event, member)
  if (before?.state === state) return { ...before, member, event }
  // A peer also counts as starting until we have its values, which may then show an old stand-down.
  const sawChange = before?.member.status === 'alive' && before.state !== 'starting'
  return { name: member.name, state, since: at, mayBeOlder: !sawChange, member, event }
}

const nextEvent = (last: WorkEvent | undefined, { isReady, isDraining, standDowns }: Peer): WorkEvent | undefined => {
  const changedTo = (kind: WorkEventKind): WorkEvent =>
    last?.kind === kind && isPlainEqual(last.reasons, standDowns) ? last : { kind, reasons: standDowns }
  if (standDowns !== undefined) return changedTo('standing-down')
  if (isDraining) return changedTo('draining')
  return isReady && last !== undefined ? changedTo('ready') : last
}

/** Lists the live members that don't take work. */
export const notReadyIn = (states: WorkStates): readonly NotReady[] =>
  [...states.values()]
    .filter(({ member }) => member.status === 'alive' && !member.isReady)
    .map(({ name, state, since, mayBeOlder }) => ({ name, state, since, mayBeOlder }))
