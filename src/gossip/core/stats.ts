import { map, merge, type Observable, pairwise } from 'rxjs'
import { perform } from '../../lib/pure/operators.js'
import type { Outcome } from './rounds/exchange.js'
import type { PeerName } from './state/messages/message.js'
import type { State } from './state/node-state.js'

/** Statistics for monitoring. The exchange counts and sums are cumulative over the node's lifetime. @experimental */
export interface Stats {
  /**
   * The number of exchanges this node has started, including probes, by result. A reply that arrives after the timeout
   * counts as both `timedOut` and `answered`.
   */
  readonly exchanges: { readonly answered: number; readonly timedOut: number; readonly unreachable: number }
  /** The total round-trip time of all answered exchanges. */
  readonly roundTripSumMs: number
  /** The total time by which this node's heartbeats were delayed because the process was blocked or suspended. */
  readonly pauseSumMs: number
  /**
   * The time since this node last saw a new heartbeat or ack from a peer. This is the maximum across all live peers.
   * It's 0 on an observer, which doesn't follow heartbeats.
   */
  readonly stalenessMs: number
  /**
   * How long this node has been waiting for writes that it has heard about but not received. This is the longest such
   * wait across all live peers.
   */
  readonly replicationLagMs: number
  /**
   * The replication lag per live peer. A peer is only included if this node is still waiting for some of its writes.
   */
  readonly lagMsByPeer: ReadonlyMap<PeerName, number>
  /** The combined size of all peers' state, limited by `maxStateBytes`. Excludes this node's own values. */
  readonly stateBytes: number
  /** The number of keys that have a value, across this node and all peers. Includes keys in namespaces. */
  readonly keys: number
}

/** Timer delays shorter than this don't count as pauses. */
const minPauseMs = 50

/**
 * Updates the counters. We use the heartbeat timer to measure pauses, because a separate timer would wake an idle
 * process.
 */
export const updateStats = (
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

export const statsOf = ({ own, peers, counters, now, settings }: State<'own' | 'peers' | 'counters'>): Stats => {
  const { answered, timedOut, unreachable, roundTripSumMs, pauseSumMs } = counters
  const lagMsByPeer = new Map(peers.behind().map((peer) => [peer.name, peer.lagMs(now.monotonicMs)]))
  return {
    exchanges: { answered, timedOut, unreachable },
    roundTripSumMs,
    pauseSumMs,
    stalenessMs: settings.isObserver ? 0 : Math.max(0, ...Array.from(peers.live, ({ liveness }) => liveness.silentMs)),
    replicationLagMs: Math.max(0, ...lagMsByPeer.values()),
    lagMsByPeer,
    stateBytes: peers.bytes,
    keys: [own, ...peers.all()].reduce((sum, { entries }) => sum + entries.valueCount, 0),
  }
}
