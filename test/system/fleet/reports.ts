import { type ClusterStreams, ofFamily } from 'grapevine-rx/operators'
import { filter, map, merge, type Observable } from 'rxjs'
import { jobOf, type Values } from '../../../examples/fleet/server/src/schema.js'

/** Emits the lease events that a gateway or the browser client sees, formatted as lines for `Ledger.record`. */
export const reports$ = (cluster: Pick<ClusterStreams<Values>, 'updates$'>): Observable<string> => {
  const leases$ = cluster.updates$.pipe(ofFamily('lease:*'))
  const seen$ = leases$.pipe(
    filter(({ previous }) => previous === undefined),
    map(({ key, peer }) => `saw ${jobOf(key)} ${peer}`),
  )
  const missed$ = leases$.pipe(
    filter(({ reason }) => reason === 'missed'),
    map(({ key }) => `missed ${jobOf(key)}`),
  )
  // The example's `lostJobs$` skips jobs that another worker has taken over, but the ledger needs to check every
  // expiry.
  const lost$ = leases$.pipe(
    filter(({ kind }) => kind === 'expired'),
    map(({ key }) => `lost ${jobOf(key)}`),
  )
  return merge(seen$, missed$, lost$)
}
