import type { Parts } from './parts.js'
import type { PeerName } from './protocol/message.js'

/** Figures for monitoring. Counts and sums only rise while the node runs. */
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

export const statsBeforeStart: Stats = {
  exchanges: { answered: 0, timedOut: 0, unreachable: 0 },
  roundTripSumMs: 0,
  pauseSumMs: 0,
  stalenessMs: 0,
  replicationLagMs: 0,
  lagMsByPeer: new Map(),
  stateBytes: 0,
  keys: 0,
}

/** A shorter delay of a timer does not count as a pause. */
const minPauseMs = 50

/** Collects the `Stats` of a node. It measures pauses at the heartbeats, because a timer of its own would wake an idle process. */
export class StatsCollector {
  #heartbeatMs = Infinity
  #pauseSumMs = 0

  constructor(private readonly parts: Parts) {}

  heartbeat(): void {
    const { now, settings } = this.parts.context
    const lateMs = now.monotonicMs - this.#heartbeatMs - settings.heartbeatIntervalMs
    if (lateMs >= minPauseMs) this.#pauseSumMs += lateMs
    this.#heartbeatMs = now.monotonicMs
  }

  /** The figures at the time of the last step. */
  read(): Stats {
    const { context, peers, exchange } = this.parts
    const { now, roundTrips } = context
    const { timedOut, unreachable } = exchange.initiator.pending
    const oldestMs = [...peers.live].reduce((ms, peer) => Math.min(ms, peer.lastArrivalMs), now.monotonicMs)
    const lagMsByPeer = new Map(peers.behind().map((peer) => [peer.name, peer.lagMs(now.monotonicMs)]))
    return {
      exchanges: { answered: roundTrips.count, timedOut, unreachable },
      roundTripSumMs: roundTrips.sumMs,
      pauseSumMs: this.#pauseSumMs,
      stalenessMs: now.monotonicMs - oldestMs,
      replicationLagMs: Math.max(0, ...lagMsByPeer.values()),
      lagMsByPeer,
      stateBytes: peers.bytes,
      keys: [context.own, ...peers.all()].reduce((sum, { entries }) => sum + entries.valueCount, 0),
    }
  }
}
