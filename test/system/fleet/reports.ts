import { type ClusterStreams, ofKey } from 'grapevine-rx/operators'
import { filter, map, merge, type Observable } from 'rxjs'
import type { FleetValues } from '../../../examples/fleet/schema.js'

/** What a gateway or the page has seen of its jobs, as lines for `Ledger.record`. */
export const reports$ = (cluster: Pick<ClusterStreams<FleetValues>, 'updates$'>): Observable<string> => {
  const leases$ = cluster.updates$.pipe(ofKey('lease:*'))
  const seen$ = leases$.pipe(
    filter(({ previous }) => previous === undefined),
    map(({ value, peer }) => `saw ${value!} ${peer}`),
  )
  const missed$ = leases$.pipe(
    filter(({ reason }) => reason === 'missed'),
    map(({ previous }) => `missed ${previous!}`),
  )
  // The example's `lostJobs$` omits a job that another worker has taken over, but the ledger checks each expiry.
  const lost$ = leases$.pipe(
    filter(({ kind }) => kind === 'expired'),
    map(({ key }) => `lost ${key.slice('lease:'.length)}`),
  )
  return merge(seen$, missed$, lost$)
}
