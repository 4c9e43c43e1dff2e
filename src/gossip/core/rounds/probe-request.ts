import { probeDigest } from '../state/digests/digest.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import type { Request } from './exchange.js'

/**
 * Builds a probe request. A `new` connection tells us more than the existing one: it can't be stuck behind a large
 * message, and it distinguishes a paused process, whose machine still accepts connections, from a lost machine.
 */
export const probeOf = (state: State<'own' | 'budget'>, peer: Replica, route?: 'new'): Request => ({
  purpose: 'probe',
  to: peer.address,
  peer,
  digest: probeDigest(state, peer),
  route,
})
