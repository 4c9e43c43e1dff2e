import { merge, tap } from 'rxjs'
import type { Diagnostic, Gossip, MembershipEvent, Pressure, Status } from '../../index.js'
import type { Metric, Sample } from './metric.js'

const statuses: readonly Status[] = ['alive', 'failed', 'left']
const eventKinds: readonly MembershipEvent['kind'][] = [
  'joined',
  'failed',
  'recovered',
  'left',
  'restarted',
  'forgotten',
]

/** The metrics of one node. */
export interface NodeMetrics {
  readonly metrics: readonly Metric[]
  /** Stops counting. */
  readonly close: () => void
}

/**
 * Counts what a node does, from now on.
 *
 * No attribute contains the name of a peer, so the number of time series does not grow with the cluster. Each one is present from
 * the start, because a counter that appears with its first event hides that event from `increase()`.
 */
export const nodeMetrics = (gossip: Gossip): NodeMetrics => {
  const events = new Counts(eventKinds)
  const problems = new Counts(['info', 'warning', 'error'])
  const lost = new Counts(['sent', 'received'])
  const countProblem = ({ severity, kind, count }: Diagnostic): void => {
    problems.add(severity)
    if (kind === 'messages-lost') lost.add('sent', count)
    if (kind === 'messages-missed') lost.add('received', count)
  }
  let pressure: Pressure = { limitPerSecond: 0, wantedPerSecond: 0, waitingKeys: 0 }
  const subscription = merge(
    gossip.diagnostics$.pipe(tap(countProblem)),
    gossip.membership$.pipe(tap(({ kind }) => events.add(kind))),
    gossip.pressure$.pipe(tap((current) => (pressure = current))),
  ).subscribe()

  const members = (): readonly Sample[] => {
    const counts = new Counts(statuses)
    for (const { status } of gossip.members.values()) counts.add(status)
    return counts.samples
  }
  const traffic = (unit: 'messages' | 'bytes') => (): readonly Sample[] => {
    const { sent, received } = gossip.traffic
    return [
      { of: 'sent', value: sent[unit] },
      { of: 'received', value: received[unit] },
    ]
  }
  const exchanges = (): readonly Sample[] => {
    const { answered, timedOut, unreachable } = gossip.stats.exchanges
    return Object.entries({ answered, timed_out: timedOut, unreachable }).map(([of, value]) => ({ of, value }))
  }
  const one = (read: () => number) => (): readonly Sample[] => [{ value: read() }]

  const metrics: readonly Metric[] = [
    {
      name: 'grapevine.members',
      description: 'Members that this node knows, itself included, by status.',
      kind: 'gauge',
      attribute: 'status',
      read: members,
    },
    {
      name: 'grapevine.membership.events',
      description: 'What happened to other members, by kind.',
      kind: 'counter',
      attribute: 'kind',
      read: () => events.samples,
    },
    {
      name: 'grapevine.ready',
      description: '1 while this node is ready, otherwise 0.',
      kind: 'gauge',
      read: one(() => Number(gossip.status.kind === 'ready')),
    },
    {
      name: 'grapevine.draining',
      description: '1 while this node drains, otherwise 0.',
      kind: 'gauge',
      read: one(() => Number(gossip.status.kind === 'draining')),
    },
    {
      name: 'grapevine.problems',
      description: 'Problems that this node reported on diagnostics$, by severity.',
      kind: 'counter',
      attribute: 'severity',
      read: () => problems.samples,
    },
    {
      name: 'grapevine.messages',
      description: 'Messages between this node and others, by direction.',
      kind: 'counter',
      attribute: 'direction',
      read: traffic('messages'),
    },
    {
      name: 'grapevine.message.size',
      description: 'Bytes of these messages, by direction.',
      kind: 'counter',
      unit: 'By',
      attribute: 'direction',
      read: traffic('bytes'),
    },
    {
      name: 'grapevine.lost_messages',
      description: 'Messages of the application that this node gave up or missed, by direction.',
      kind: 'counter',
      attribute: 'direction',
      read: () => lost.samples,
    },
    {
      name: 'grapevine.relayed_peers',
      description: 'Live peers that this node cannot dial, so that its messages take another way.',
      kind: 'gauge',
      read: one(() => gossip.traffic.relayedPeers),
    },
    {
      name: 'grapevine.exchanges',
      description: 'Exchanges and probes that this node started, by result.',
      kind: 'counter',
      attribute: 'result',
      read: exchanges,
    },
    {
      name: 'grapevine.round_trip',
      description: 'Sum of the round-trip times of the answered exchanges.',
      kind: 'counter',
      unit: 's',
      read: one(() => gossip.stats.roundTripSumMs / 1000),
    },
    {
      name: 'grapevine.staleness',
      description: 'Longest time without a newer heartbeat of a live peer.',
      kind: 'gauge',
      unit: 's',
      read: one(() => gossip.stats.stalenessMs / 1000),
    },
    {
      name: 'grapevine.replication.lag',
      description: 'Longest wait for writes of a live peer that this node has heard of.',
      kind: 'gauge',
      unit: 's',
      read: one(() => gossip.stats.replicationLagMs / 1000),
    },
    {
      name: 'grapevine.state.size',
      description: 'Size of the state of all peers.',
      kind: 'gauge',
      unit: 'By',
      read: one(() => gossip.stats.stateBytes),
    },
    {
      name: 'grapevine.keys',
      description: 'Keys with a value that this node knows, of all members and namespaces.',
      kind: 'gauge',
      read: one(() => gossip.stats.keys),
    },
    {
      name: 'grapevine.write.limit',
      description:
        'Writes per second that the fastest peer takes during congestion; without congestion +Inf, or -1 in OpenTelemetry.',
      kind: 'gauge',
      read: one(() => pressure.limitPerSecond),
    },
    {
      name: 'grapevine.write.demand',
      description: 'Writes per second that the application asks for.',
      kind: 'gauge',
      read: one(() => pressure.wantedPerSecond),
    },
    {
      name: 'grapevine.write.waiting_keys',
      description: 'Keys whose latest value waits because of congestion.',
      kind: 'gauge',
      read: one(() => pressure.waitingKeys),
    },
    {
      name: 'grapevine.event_loop.pause',
      description: 'Time by which the heartbeats of this node were late.',
      kind: 'counter',
      unit: 's',
      read: one(() => gossip.stats.pauseSumMs / 1000),
    },
  ]
  return { metrics, close: () => subscription.unsubscribe() }
}

/** A number for each of a few names. All of them exist from the start. */
class Counts<N extends string> {
  readonly #counts: Map<N, number>

  constructor(names: readonly N[]) {
    this.#counts = new Map(names.map((name) => [name, 0]))
  }

  get samples(): readonly Sample[] {
    return [...this.#counts].map(([of, value]) => ({ of, value }))
  }

  add(name: N, count = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + count)
  }
}
