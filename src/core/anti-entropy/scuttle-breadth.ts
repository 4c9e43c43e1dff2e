import type { Delta, DeltaEntry } from '../protocol/message.js'
import { isBacklog } from '../state/backlog.js'
import { deltaEntryOf, type Entry } from '../state/entry.js'
import type { Context } from '../step.js'
import type { MissingDelta } from './missing-delta.js'
import { deltaOf, type Packed } from './scuttle-depth.js'

/**
 * Packs missing deltas in Scuttlebutt's *scuttle-breadth* order: the oldest missing write of each peer, then the next of each, and so
 * on (van Renesse et al. 2008, section 3.2).
 *
 * Only simulations use it, to compare it with scuttle-depth. It is fair to each peer, but under load the busiest peers fall behind.
 */
export const packBreadthFirst = (
  missing: readonly MissingDelta[],
  budget: number,
  context: Pick<Context, 'sizes' | 'now' | 'settings'>,
): Packed => {
  const { sizes, now } = context
  const nowMs = now.monotonicMs
  const queues = missing.map((delta) => ({ delta, waiting: missingEntries(delta, budget), packed: [] as DeltaEntry[] }))
  const useful = queues.filter(({ delta, waiting }) => waiting.length > 0 || delta.isWholeMap)
  const started = new Set<(typeof queues)[number]>()
  let bytesLeft = budget
  for (let rank = 0, isFull = false; !isFull; rank++) {
    const remaining = useful.filter(({ waiting }) => rank === 0 || rank < waiting.length)
    if (remaining.length === 0) break
    for (const queue of remaining) {
      const entry = queue.waiting[rank]
      const bytes = (started.has(queue) ? 0 : sizes.deltaHeader(queue.delta.peer)) + (entry?.bytes ?? 0)
      isFull = bytes > bytesLeft
      if (isFull) break
      bytesLeft -= bytes
      started.add(queue)
      if (entry !== undefined) queue.packed.push(deltaEntryOf(entry, nowMs, sizes))
    }
  }
  const deltas = [...started].map(({ delta, waiting, packed }): Delta => {
    const { peer, fromVersion } = delta
    const toVersion = packed.length === waiting.length ? peer.maxVersion : (packed.at(-1)?.version ?? fromVersion)
    return deltaOf(peer, fromVersion, toVersion, packed, nowMs)
  })
  const isCut = queues.some(
    ({ delta, waiting, packed }) =>
      !isBacklog(delta, context) && delta.fromVersion > 0 && packed.length < waiting.length,
  )
  return { deltas, isCut }
}

/** The missing entries, up to the first that exceeds the budget. */
const missingEntries = ({ peer, fromVersion }: MissingDelta, budget: number): Entry[] => {
  const entries: Entry[] = []
  let bytes = 0
  peer.entries.eachSince(fromVersion, (entry) => {
    entries.push(entry)
    return (bytes += entry.bytes) <= budget
  })
  return entries
}
