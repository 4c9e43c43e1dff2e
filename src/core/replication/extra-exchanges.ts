// The exchanges that replication starts between the rounds.
import {
  auditTime,
  defer,
  filter,
  map,
  merge,
  mergeMap,
  type Observable,
  of,
  type SchedulerLike,
  take,
  timer,
} from 'rxjs'
import { BoundedMap } from '../lib/bounded-map.js'
import { type Emit, handle } from '../lib/operators.js'
import type { Exchange, Request } from '../rounds/exchange.js'
import { digestOf, digestOfRows, type DigestState, takeLargestDigest, requestRow } from '../state/digests/digest.js'
import type { Effect } from '../state/journal.js'
import { digestRowOf } from '../state/maps/peer-state.js'
import type { PeerName } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { goodbyeWitnesses, maxRequested } from '../state/tuning.js'
import type { Merged } from './incoming-deltas.js'
import { acceptsDelta } from './merge.js'

/**
 * Checks indirect reports: the node requests each unknown peer at the sender's address, and believes the reply. So a chain of such replies leads
 * from each live peer to a node that has heard from that peer directly.
 */
export const indirectReportChecks = (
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
      handle(({ indirectReports, message: { sender, type } }, emit: Emit<Request>) => {
        const wanted = indirectReports.filter((delta) => isDue(delta.name) && acceptsDelta(state, delta, sender.name))
        if (wanted.length === 0) return
        for (const { name } of wanted) requestedMs.set(name, now.awakeMs)
        const rows = [...wanted.map(({ name }) => requestRow(name)), digestRowOf(own, now.monotonicMs)]
        emit({ purpose: 'probe', to: sender.address, digest: digestOfRows(state, rows), isForRumor: type === 'rumor' })
      }),
    )
  })

/** After peers have recovered, asks about the failed peers that this node no longer gossips. They may have left while it was cut off. */
export const missedGoodbyeChecks = (
  merged$: Observable<Merged>,
  state: State<'own' | 'peers' | 'budget'>,
  scheduler: SchedulerLike,
): Observable<Request> =>
  merged$.pipe(
    filter(({ changes }) => changes.some(({ kind }) => kind === 'recovered')),
    auditTime(state.settings.heartbeatIntervalMs, scheduler),
    filter(() => state.peers.longFailed.length > 0),
    map(() => digestOf(state, state.peers.longFailed)),
    mergeMap((digest) =>
      state.peers.live
        .pick(state.random, goodbyeWitnesses)
        .map(({ address }): Request => ({ purpose: 'probe', to: address, digest })),
    ),
  )

/** Two attempts usually suffice. More are needed if messages are lost, and no number does while one side keeps writing. */
const maxAttempts = 4

/**
 * Exchanges that a library requests. Each is repeated until a reply shows that the peer lacked nothing of this node, and that this node
 * knows all its peers. So of two nodes that exchange with the same peer, the later one learns of the earlier one.
 */
export const requestedExchanges = (
  requested$: Observable<{ readonly peer: PeerName; readonly id: number }>,
  merged$: Observable<Merged>,
  ask: Exchange,
  state: DigestState,
  scheduler: SchedulerLike,
): Observable<Effect> => {
  /** Emits once, when the attempts are over. */
  const attempts$ = (name: PeerName, attempt = 1): Observable<unknown> => {
    const peer = state.peers.get(name)
    if (peer?.status !== 'alive') return of(true)
    const request = { purpose: 'peer', to: peer.address, peer, digest: takeLargestDigest(state) } as const
    const isComplete$ = merged$.pipe(
      filter((merged) => merged.request === request),
      map(({ message, hasAllPeers }) => {
        const lacksOwn = message.type === 'reply' && message.rows.some((row) => row.name === state.own.name)
        return hasAllPeers && !lacksOwn && peer.maxVersion >= peer.heardVersion
      }),
    )
    const failed$ = ask(request).pipe(
      filter(({ kind }) => kind !== 'late'),
      map(() => false),
    )
    const retry$ = timer(state.settings.rumorDelayMs, scheduler).pipe(mergeMap(() => attempts$(name, attempt + 1)))
    return merge(isComplete$, failed$).pipe(
      take(1),
      mergeMap((isComplete) => (isComplete || attempt === maxAttempts ? of(true) : retry$)),
    )
  }
  return requested$.pipe(
    mergeMap(({ peer, id }) => attempts$(peer).pipe(map((): Effect => ({ kind: 'exchanged', id })))),
  )
}
