import { defer, type Observable } from 'rxjs'
import { BoundedMap } from '../lib/bounded-map.js'
import { filterMap } from '../lib/operators.js'
import type { Request } from '../rounds/exchange.js'
import { digestOfRows, requestRow } from '../state/digests/digest.js'
import { digestRowOf } from '../state/maps/peer-state.js'
import type { PeerName } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { maxRequested } from '../state/tuning.js'
import { acceptsDelta } from './acceptance.js'
import type { Merged } from './incoming-deltas.js'

/**
 * Checks hearsay: the node requests each unknown peer at the sender's address, and believes the reply. So a chain of such replies leads
 * from each live peer to a node that has heard from that peer directly.
 */
export const hearsayChecks = (
  merged$: Observable<Merged>,
  state: State<'own' | 'peers' | 'budget' | 'roundTrips'>,
): Observable<Request> =>
  defer(() => {
    const { own, now, roundTrips } = state
    // Several nodes send the same rumor, and one reply is enough.
    const requestedMs = new BoundedMap<PeerName, number>(maxRequested)
    const isDue = (name: PeerName): boolean =>
      now.awakeMs - (requestedMs.get(name) ?? -Infinity) >= roundTrips.timeoutMs
    return merged$.pipe(
      filterMap(({ hearsay, message: { sender, type } }): Request | undefined => {
        const wanted = hearsay.filter((delta) => isDue(delta.name) && acceptsDelta(state, delta, sender.name))
        if (wanted.length === 0) return undefined
        for (const { name } of wanted) requestedMs.set(name, now.awakeMs)
        const digest = digestOfRows(state, [
          ...wanted.map(({ name }) => requestRow(name)),
          digestRowOf(own, now.monotonicMs),
        ])
        return { purpose: 'probe', to: sender.address, digest, isForRumor: type === 'rumor' }
      }),
    )
  })
