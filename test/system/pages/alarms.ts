import type { AnyValues, Gossip } from 'grapevine-rx'
import { map, timer } from 'rxjs'

/** Holds a lease, and returns a live list of alarms: peer failures, and expired leases whose holders hadn't left. */
export const alarmsOf = (gossip: Gossip<AnyValues>): readonly string[] => {
  const alarms: string[] = []
  timer(0, 2000)
    .pipe(map((value) => ({ key: 'lease', value, ttlMs: 10_000 })))
    .subscribe(gossip.sink())
  gossip.failures$.subscribe(({ peer }) => alarms.push(`${peer} has failed`))
  gossip.updates$.subscribe(({ kind, peer }) => {
    if (kind === 'expired' && gossip.peers.get(peer)?.status !== 'left') alarms.push(`the lease of ${peer} has expired`)
  })
  return alarms
}
