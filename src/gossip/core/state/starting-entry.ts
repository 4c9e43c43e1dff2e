// Tells peers whether we're still starting. Until we've started, they don't assign us any keys or requests.
import { isStarting, startingKey } from './maps/peer-state.js'
import type { State } from './node-state.js'

type EntryState = State<'own' | 'writes'>

/** Marks this node as starting, because its application is or because it doesn't know the running members yet. */
export const markStarting = (state: EntryState): void => {
  if (!isStarting(state.own)) publish(state, true)
}

export const markStarted = (state: EntryState): void => publish(state, undefined)

const publish = ({ writes, sizes }: EntryState, value: true | undefined): void =>
  writes.publish({ key: startingKey, value, deadlineMs: Infinity, bytes: sizes.entry(startingKey, true) })
