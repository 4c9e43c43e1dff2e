import { map, merge, type Observable, pairwise } from 'rxjs'
import { perform } from '../../lib/pure/operators.js'
import type { Outcome } from './rounds/exchange.js'
import type { PeerName } from './state/messages/message.js'
import type { State } from './state/node-state.js'

/** Figures for monitoring. Counts and sums only rise while the node runs. @experimental */
export interface Stats {
  /** Exchanges that this node started, probes included, by result. One with a late reply counts as `timedOut` and as `answered`. */
  readonly exchanges: { readonly answered: number; readonly timedOut: number; readonly unreachable: number }
  /** The sum of the round-trip times of the answered exchanges. */
  readonly roundTripSumMs: number
  /** The sum of the times by which this node's heartbeats were late, because the process was blocked or suspended. */
  readonly pauseSumMs: number
  /** The longest time for which this node has learned no newer heartbeat of a live peer. */
  readonly stalenessMs: number
  /** The longest time for which this node has been waiting for writes of a live peer that it has heard of. */
  readonly replicationLagMs: number
  /** That time for each live peer whose writes this node waits for. */
  readonly lagMsByPeer: ReadonlyMap<PeerName, number>
  /** The size of the state of all peers, which `maxStateBytes` limits. */
  readonly stateBytes: number
  /** The keys that have a value, of this node and all peers. Keys of namespaces count, too. */
  readonly keys: number
}

/** A shorter delay of a timer does not count as a pause. */
const minPauseMs = 50

/** Keeps the counters up to date. It measures pauses at the heartbeats, because a timer of its own would wake an idle process. */
export const counting = (
  outcomes$: Observable<Outcome>,
  heartbeats$: Observable<unknown>,
  { counters, now, settings }: State<'counters'>,
): Observable<never> =>
  merge(
    outcomes$.pipe(
      perform(({ kind, after, elapsedMs }) => {
        if (kind === 'timed-out') counters.timedOut += 1
        if ((kind === 'unreachable' || kind === 'unsent') && after !== 'timed-out') counters.unreachable += 1
        if (kind !== 'replied') return
        counters.answered += 1
        counters.roundTripSumMs += elapsedMs
      }),
    ),
    heartbeats$.pipe(
      map(() => now.monotonicMs),
      pairwise(),
      map(([beforeMs, nowMs]) => nowMs - beforeMs - settings.heartbeatIntervalMs),
      perform((lateMs) => {
        counters.pauseSumMs += lateMs >= minPauseMs ? lateMs : 0
      }),
    ),
  )

export const statsOf = ({ own, peers, counters, now }: State<'own' | 'peers' | 'counters'>): Stats => {
  const { roundTripSumMs, pauseSumMs, ...exchanges } = counters
  const lagMsByPeer = new Map(peers.behind().map((peer) => [peer.name, peer.lagMs(now.monotonicMs)]))
  return {
    exchanges,
    roundTripSumMs,
    pauseSumMs,
    stalenessMs: Math.max(0, ...Array.from(peers.live, ({ liveness }) => liveness.silentMs)),
    replicationLagMs: Math.max(0, ...lagMsByPeer.values()),
    lagMsByPeer,
    stateBytes: peers.bytes,
    keys: [own, ...peers.all()].reduce((sum, { entries }) => sum + entries.valueCount, 0),
  }
}
