import { defer, type Observable } from 'rxjs'
import { type Emit, handle } from '../../../lib/pure/operators.js'
import type { Arrival } from '../replication/incoming-deltas.js'
import { entryBytesOf } from '../state/maps/entry.js'
import type { Delta, DeltaEntry, PeerName } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { maxHoldMs, maxWindowBytes } from '../state/tuning.js'

/** The writes that may wait for a goodbye: a full window, and as much for the last pushes of a peer. */
const maxPostponedBytes = 2 * maxWindowBytes

type LeaseState = State<'health' | 'peers' | 'deadlines'>

/**
 * Cuts the deltas that reach a node just after its own pause, each before its first entry that may be out of date. The node asks for the
 * rest again.
 *
 * - The remaining time of a value is wrong if its message was queued during the pause.
 * - A third node may have expired a value only because it has lost its own way to the writer. So the writer gets the first half of the
 *   hold to answer.
 *
 * A peer that has left cannot be asked again, and no other node may have its last writes. So the node takes those, although their values
 * then end late.
 */
export const withoutStaleLeases = (arrivals$: Observable<Arrival>, state: LeaseState): Observable<Arrival> =>
  defer(() => {
    const backlog = new Backlog(state)
    return arrivals$.pipe(
      handle((arrival, emit: Emit<Arrival>) => {
        const { message } = arrival
        // The backlog of a process that pauses again and again never ends, so it needs a limit.
        backlog.shrinkTo(hasBacklog(state) ? maxPostponedBytes : 0)
        const wasQueued = mayHaveBeenQueued(state, message)
        if (!(wasQueued || awaitsWriters(state)) || !('deltas' in message)) return emit(arrival)
        const admitted = wasQueued ? message.deltas.flatMap((delta) => backlog.admit(delta)) : message.deltas
        const deltas = admitted.map((delta) => withoutEarlyExpiries(state, delta, message.sender.name))
        emit({ ...arrival, message: { ...message, deltas } })
      }),
    )
  })

/** Keeps the deltas that were queued during a pause. A goodbye repeats only the last writes of a large map, so it may need them. */
class Backlog {
  /** The uncut deltas with their sizes, the oldest first. */
  readonly #kept = new Map<Delta, number>()
  #bytes = 0

  constructor(private readonly state: State<'peers'>) {}

  /** Returns the deltas to merge in place of a queued one. */
  admit(delta: Delta): Delta[] {
    if (delta.status === 'left') return [...this.#takeAllOf(delta), delta]
    // A later delta does not continue a cut one, so it is needed again even if it has no lease.
    if (delta.entries.length > 0 && !this.#kept.has(delta)) this.#keep(delta)
    return [cutBefore(delta, ({ kind, remainingMs }) => kind === 'set' && remainingMs !== Infinity)]
  }

  shrinkTo(maxBytes: number): void {
    while (this.#bytes > maxBytes) this.#drop(this.#kept.keys().next().value as Delta)
  }

  #keep(delta: Delta): void {
    const bytes = this.state.sizes.deltaHeader(delta) + entryBytesOf([delta])
    this.#kept.set(delta, bytes)
    this.#bytes += bytes
  }

  #takeAllOf({ name, generation }: Delta): Delta[] {
    const taken = [...this.#kept.keys()].filter((delta) => delta.name === name && delta.generation === generation)
    for (const delta of taken) this.#drop(delta)
    return taken
  }

  #drop(delta: Delta): void {
    this.#bytes -= this.#kept.get(delta) ?? 0
    this.#kept.delete(delta)
  }
}

const hasBacklog = ({ health, now }: LeaseState): boolean => now.awakeMs < health.backlogUntilMs

/** The answer to a recent exchange or pull has not waited for long. */
const mayHaveBeenQueued = (state: LeaseState, message: Arrival['message']): boolean => {
  if (!hasBacklog(state)) return false
  const request = message.type === 'reply' ? message.exchange : message.type === 'deltas' ? message.pull : undefined
  return request === undefined || request <= state.health.lastRequest
}

const awaitsWriters = ({ deadlines, now }: LeaseState): boolean =>
  now.awakeMs < (deadlines.holds[0]?.timeoutMs ?? -Infinity) - maxHoldMs / 2

const withoutEarlyExpiries = (state: LeaseState, delta: Delta, sender: PeerName): Delta => {
  const writer = state.peers.get(delta.name)
  if (!awaitsWriters(state) || writer === undefined || writer.name === sender) return delta
  return cutBefore(delta, ({ kind, key }) => {
    const value = kind === 'expired' ? writer.entries.get(key) : undefined
    return value !== undefined && writer.withholds(value)
  })
}

/** The peer's status stays, because a goodbye may not be repeated. */
const cutBefore = (delta: Delta, isStale: (entry: DeltaEntry) => boolean): Delta => {
  const index = delta.entries.findIndex(isStale)
  const first = delta.entries[index]
  return first === undefined
    ? delta
    : { ...delta, toVersion: first.version - 1, entries: delta.entries.slice(0, index) }
}
