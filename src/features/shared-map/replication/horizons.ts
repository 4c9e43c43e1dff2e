// Chooses which entries the hashes in a comparison or pull cover.
import { uptimeMsOf } from '../../../lib/pure/clock.js'
import type { MapContext } from '../context.js'
import { type Hashes, horizonAt, limitedHorizon } from '../table/entry-sums.js'
import type { RemoteReplica } from './replica-set.js'

/**
 * Returns the horizon (see `horizonAt`) according to our clock or the remote replica's clock, whichever is ahead.
 * Neither replica has purged entries that expire after that time, so purging can't make our hashes differ. The hashes
 * can't show that we lack an earlier entry, so our marks stop covering those.
 */
export const chooseHorizon = (
  { namespace, table }: MapContext,
  { clockOffsetMs = -Infinity }: RemoteReplica,
): number => {
  const now = namespace.clock()
  const horizonMs = horizonAt(Math.max(now.wallMs, uptimeMsOf(now) + clockOffsetMs))
  table.marks.exempt(horizonMs)
  return horizonMs
}

export const hashesAfter = ({ namespace, table }: MapContext, horizonMs: number): Hashes =>
  table.sums.hashesAfter(limitedHorizon(horizonMs, namespace.clock().wallMs))
