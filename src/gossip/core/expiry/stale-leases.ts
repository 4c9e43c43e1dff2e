import type { Arrival } from '../replication/incoming-deltas.js'
import type { Delta, DeltaEntry } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { maxHoldMs } from '../state/tuning.js'

/**
 * Cuts the deltas that reach a node just after its own pause, each before its first entry that may be out of date. The node asks for the
 * rest again.
 *
 * - The remaining time of a value is wrong if its message was queued during the pause.
 * - A third node may have expired a value only because it has lost its own way to the writer. So the writer gets the first half of the
 *   hold to answer.
 */
export const withoutStaleLeases = (state: State<'health' | 'peers' | 'deadlines'>, arrival: Arrival): Arrival => {
  const { peers, deadlines, now } = state
  const { message } = arrival
  const wasQueued = mayHaveBeenQueued(state, message)
  const awaitsWriters = now.awakeMs < (deadlines.holds[0]?.timeoutMs ?? -Infinity) - maxHoldMs / 2
  if (!(wasQueued || awaitsWriters) || !('deltas' in message)) return arrival

  const isStale = ({ name }: Delta, { kind, key, remainingMs }: DeltaEntry): boolean => {
    if (kind === 'set') return wasQueued && remainingMs !== Infinity
    if (kind === 'deleted' || !awaitsWriters || name === message.sender.name) return false
    const writer = peers.get(name)
    const value = writer?.entries.get(key)
    return value !== undefined && writer?.withholds(value) === true
  }
  const deltas = message.deltas.map((delta) => cutBefore(delta, (entry) => isStale(delta, entry)))
  return { ...arrival, message: { ...message, deltas } }
}

/** The answer to a recent exchange or pull has not waited for long. */
const mayHaveBeenQueued = ({ health, now }: State<'health'>, message: Arrival['message']): boolean => {
  if (now.awakeMs >= health.backlogUntilMs) return false
  const request = message.type === 'reply' ? message.exchange : message.type === 'deltas' ? message.pull : undefined
  return request === undefined || request <= health.lastRequest
}

/** The peer's status stays, because a goodbye may not be repeated. */
const cutBefore = (delta: Delta, isStale: (entry: DeltaEntry) => boolean): Delta => {
  const index = delta.entries.findIndex(isStale)
  const first = delta.entries[index]
  return first === undefined
    ? delta
    : { ...delta, toVersion: first.version - 1, entries: delta.entries.slice(0, index) }
}
