/* eslint-disable rxjs-x/no-ignored-error -- The streams of a node do not err. */
import type { Subscription } from 'rxjs'
import type { Gossip, Json } from '../../index.js'
import { formatAddress } from '../../core/lib/address.js'
import type { Emit } from './events.js'
import type { Peers } from './peers.js'

/** Tells `peers` what happens in the cluster, and emits the rounds. */
export const follow = (gossip: Gossip<Record<string, Json>>, peers: Peers, emit: Emit): Subscription => {
  const following = gossip.membership$.subscribe(({ kind, peer }) => {
    if (kind === 'forgotten') peers.forget(peer)
    else if (kind === 'failed' || kind === 'left') peers.down('gossip', peer)
    else {
      if (kind === 'restarted') peers.restarted(peer)
      peers.up('gossip', peer)
    }
  })
  const updates = gossip.updates$.subscribe((update) => {
    const { peer, key } = update
    if (update.kind === 'set') peers.set('gossip', peer, key, update.value, update.expiresAt)
    else peers.remove('gossip', peer, key)
  })
  const rounds = gossip.rounds$.subscribe(({ contacts }) => {
    emit('gossip start')
    for (const { peer, address } of contacts) emit('gossip', peers.state(peer ?? formatAddress(address)))
  })
  following.add(updates)
  following.add(rounds)
  return following
}
