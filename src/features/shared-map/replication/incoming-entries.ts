import type { PeerName } from '../../../gossip/index.js'
import { BoundedMap } from '../../../lib/pure/bounded-map.js'
import { show } from '../../../lib/show.js'
import type { MapContext } from '../context.js'
import { afterWait, type MapEntry, valueAt } from '../table/entries.js'
import { horizonAt } from '../table/entry-sums.js'
import { buriedIfOutdated } from '../table/outdated.js'
import type { FirstCopy } from './first-copy.js'
import type { Pauses } from './pauses.js'

/** We report clock skew if a stamp is more than this far ahead of our wall clock. */
const maxAheadMs = 60_000
const maxReportedWriters = 1000

/** Merges the entries that peers send us, and reports suspicious ones. */
export class IncomingEntries {
  /** Writers whose clock skew we've already reported. */
  readonly #writersAhead = new BoundedMap<number, true>(maxReportedWriters)

  constructor(
    private readonly context: MapContext,
    private readonly pauses: Pauses,
    private readonly firstCopy: FirstCopy,
  ) {}

  /**
   * Merges a peer's entries into the table, and returns any local entries that beat them.
   *
   * @param roundTripMs For a response, an upper bound on how long it was delayed.
   */
  merge(received: readonly MapEntry[], peer: PeerName, roundTripMs = Infinity): MapEntry[] {
    const maxWaitMs = Math.min(this.pauses.maxWaitMs(peer), Math.floor(roundTripMs))
    const { table, clockSteps } = this.context
    const shorten = (entry: MapEntry): MapEntry => {
      const current = table.get(entry.key)
      return afterWait(clockSteps.adjusted(entry), maxWaitMs, current && clockSteps.adjusted(current))
    }
    const entries = maxWaitMs === 0 ? received : received.map(shorten)
    if (this.firstCopy.isComplete) this.#reportOutdated(entries, peer)
    this.#reportClockAhead(entries, peer)
    const winners: MapEntry[] = []
    for (const entry of entries) {
      const current = table.put(buriedIfOutdated(this.context, entry))
      if (current.stamp !== entry.stamp || current.writerId !== entry.writerId) winners.push(current)
    }
    return winners
  }

  /**
   * Warns about old values that are missing from our full copy and that no mark covers. We can't tell whether they're
   * new to us, or were deleted and their tombstones purged.
   */
  #reportOutdated(entries: readonly MapEntry[], peer: PeerName): void {
    const { table, namespace, name } = this.context
    const { wallMs } = namespace.clock()
    const oldUntilMs = Math.min(table.purgedUntilMs, horizonAt(wallMs)) // a fast clock may have purged into the future
    const isOld = (entry: MapEntry) => entry.stamp / 1000 <= oldUntilMs && valueAt(entry, wallMs) !== undefined
    const isUnknown = (entry: MapEntry) => table.get(entry.key) === undefined && !table.marks.covers(entry)
    const returning = entries.filter((entry) => isOld(entry) && isUnknown(entry))
    const key = returning[0]?.key
    if (key === undefined) return
    const message = `${peer} added ${returning.length} old entries to shared map "${name}", such as ${show(key)}; this node no longer remembers deletions that old, so check whether any of these entries need to be deleted again`
    namespace.report({ kind: 'map-outdated', message, peer, key, count: returning.length })
  }

  #reportClockAhead(entries: readonly MapEntry[], peer: PeerName): void {
    const { namespace, name } = this.context
    const { wallMs } = namespace.clock()
    const aheadMs = ({ stamp }: MapEntry): number => stamp / 1000 - wallMs
    const ahead = entries.find((entry) => aheadMs(entry) > maxAheadMs && !this.#writersAhead.has(entry.writerId))
    if (ahead === undefined) return
    this.#writersAhead.set(ahead.writerId, true)
    const message =
      `${peer} sent a write to ${show(ahead.key)} in shared map "${name}" with a timestamp ${Math.round(aheadMs(ahead) / 1000)} s in the future, ` +
      'so it can override newer writes from nodes that have not seen it; synchronize the clocks on all machines'
    namespace.report({ kind: 'clock-skew', message, peer, key: ahead.key })
  }
}
