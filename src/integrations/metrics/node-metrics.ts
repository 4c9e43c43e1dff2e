import { merge, type Subscription, tap } from 'rxjs'
import { noPressure } from '../../core/state/own/write-throttle.js'
import type { Diagnostic, Gossip } from '../../index.js'
import { type Shards, shardsOf } from './shards.js'

/** One metric of a node, before it has the form of Prometheus or OpenTelemetry. */
export interface Metric {
  /** In the style of OpenTelemetry, for example `grapevine.message.size`. */
  readonly name: string
  readonly description: string
  /** A `counter` only rises while the process runs. */
  readonly kind: 'counter' | 'gauge'
  /** `s` for seconds, `By` for bytes. Counts have none. */
  readonly unit?: 's' | 'By'
  /** Each metric has at most one attribute (in Prometheus: label). */
  readonly attributeNames: readonly string[]
  readonly read: () => readonly (readonly [attributes: Record<string, string>, value: number])[]
}

/**
 * Counts what a node does, from now on and until `counting` is unsubscribed.
 *
 * No attribute contains the name of a peer, so the number of time series does not grow with the cluster. Each counter is present from
 * the start, because one that appears with its first event hides that event from `increase()`.
 */
export const nodeMetrics = (gossip: Gossip): { metrics: readonly Metric[]; counting: Subscription } => {
  const events = { joined: 0, failed: 0, recovered: 0, left: 0, restarted: 0, forgotten: 0 }
  const problems = { info: 0, warning: 0, error: 0 }
  const lost = { sent: 0, received: 0 }
  const countProblem = ({ severity, kind, count = 1 }: Diagnostic): void => {
    problems[severity] += 1
    if (kind === 'messages-lost') lost.sent += count
    if (kind === 'messages-missed') lost.received += count
  }
  let pressure = noPressure
  const counting = merge(
    gossip.diagnostics$.pipe(tap(countProblem)),
    gossip.membership$.pipe(tap(({ kind }) => (events[kind] += 1))),
    gossip.pressure$.pipe(tap((current) => (pressure = current))),
  ).subscribe()

  const members = by('status', () => {
    const counts = { alive: 0, failed: 0, left: 0 }
    for (const { status } of gossip.members.values()) counts[status] += 1
    return counts
  })
  const traffic = (unit: 'messages' | 'bytes') =>
    by('direction', () => ({ sent: gossip.traffic.sent[unit], received: gossip.traffic.received[unit] }))
  const exchanges = by('result', () => {
    const { answered, timedOut, unreachable } = gossip.stats.exchanges
    return { answered, timed_out: timedOut, unreachable }
  })
  const shards = (count: keyof Shards[string]) =>
    by('type', () => {
      const types = gossip.members.size === 0 ? {} : shardsOf(gossip, gossip.name) // a node may have no name before its start
      return Object.fromEntries(Object.entries(types).map(([type, counts]) => [type, counts[count]]))
    })

  const gauges: Definitions = {
    members: ['Members that this node knows, itself included, by status.', members],
    ready: ['1 while this node is ready, otherwise 0.', one(() => Number(gossip.status.kind === 'ready'))],
    draining: ['1 while this node drains, otherwise 0.', one(() => Number(gossip.status.kind === 'draining'))],
    relayed_peers: [
      'Live peers that this node cannot dial, so that its messages take another way.',
      one(() => gossip.traffic.relayedPeers.length),
    ],
    staleness: ['Longest time without a newer heartbeat of a live peer.', seconds(() => gossip.stats.stalenessMs)],
    'replication.lag': [
      'Longest wait for writes of a live peer that this node has heard of.',
      seconds(() => gossip.stats.replicationLagMs),
    ],
    'state.size': ['Size of the state of all peers.', { ...one(() => gossip.stats.stateBytes), unit: 'By' }],
    keys: ['Keys with a value that this node knows, of all members and namespaces.', one(() => gossip.stats.keys)],
    'write.limit': [
      'Writes per second that the fastest peer takes during congestion; without congestion +Inf, or -1 in OpenTelemetry.',
      one(() => pressure.limitPerSecond),
    ],
    'write.demand': ['Writes per second that the application asks for.', one(() => pressure.wantedPerSecond)],
    'write.waiting_keys': ['Keys whose latest value waits because of congestion.', one(() => pressure.waitingKeys)],
    'shards.owned': ['Shards of entities that this node owns, by type.', shards('owned')],
    'shards.backed_up': ['Shards of entities whose backup this node holds, by type.', shards('backedUp')],
    'shards.without_backup': ['Shards that this node owns and that have no backup, by type.', shards('withoutBackup')],
  }
  const counters: Definitions = {
    'membership.events': ['What happened to other members, by kind.', by('kind', () => events)],
    problems: ['Problems that this node reported on diagnostics$, by severity.', by('severity', () => problems)],
    messages: ['Messages between this node and others, by direction.', traffic('messages')],
    'message.size': ['Bytes of these messages, by direction.', { ...traffic('bytes'), unit: 'By' }],
    lost_messages: ['Messages of the application that this node gave up or missed.', by('direction', () => lost)],
    requests: [
      'Requests and streams that the application made, by result.',
      by('result', () => gossip.traffic.requests),
    ],
    exchanges: ['Exchanges and probes that this node started, by result.', exchanges],
    round_trip: ['Sum of the round-trip times of the answered exchanges.', seconds(() => gossip.stats.roundTripSumMs)],
    'event_loop.pause': [
      'Time by which the heartbeats of this node were late.',
      seconds(() => gossip.stats.pauseSumMs),
    ],
  }
  return { metrics: [...metricsOf('gauge', gauges), ...metricsOf('counter', counters)], counting }
}

type Reading = Pick<Metric, 'unit' | 'attributeNames' | 'read'>

type Definitions = Readonly<Record<string, readonly [description: string, Reading]>>

const metricsOf = (kind: Metric['kind'], definitions: Definitions): Metric[] =>
  Object.entries(definitions).map(([name, [description, reading]]) => {
    return { name: `grapevine.${name}`, description, kind, ...reading }
  })

const one = (read: () => number): Reading => ({ attributeNames: [], read: () => [[{}, read()]] })

const seconds = (readMs: () => number): Reading => ({ ...one(() => readMs() / 1000), unit: 's' })

const by = (attribute: string, read: () => Readonly<Record<string, number>>): Reading => ({
  attributeNames: [attribute],
  read: () => Object.entries(read()).map(([name, value]) => [{ [attribute]: name }, value]),
})
