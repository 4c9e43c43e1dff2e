// The functions that each node runs, under the public types. The assertions hold because states and peers come from `createNodeState`.
import type { Observable, SchedulerLike } from 'rxjs'
import { phiEvaluations as evaluations } from '../core/detection/phi-evaluations.js'
import type { Random } from '../core/lib/random.js'
import { type Arrival as CoreArrival, incomingDeltas as deltas } from '../core/replication/incoming-deltas.js'
import type { Exchange, Outcome as CoreOutcome } from '../core/rounds/exchange.js'
import { gossipRounds as rounds, type RoundSources } from '../core/rounds/gossip-rounds.js'
import { heartbeatTicks as ticks } from '../core/rounds/heartbeat-ticks.js'
import type { Heartbeat } from '../core/state/events.js'
import type { NodeState as CoreState } from '../core/state/node-state.js'
import type { Replica } from '../core/state/peers/replica.js'
import { createNodeState as create, type NodeStateOptions } from './create-node-state.js'
import type { Arrival, Evaluation, KnownPeer, Merged, NodeState, Outcome, Request } from './types.js'

/**
 * Creates the state of a node that has just started, for the functions of this entry point. It has no sockets and no timers.
 *
 * @param scheduler All clocks of the state read its time. Give the functions the same one.
 * @param random Seeded random numbers make a run repeatable.
 * @throws `ConfigError`, which names the option and its valid values.
 * @example
 * const state = createNodeState({ cluster: 'orders', host: 'ada', port: 9000 }, asyncScheduler)
 * heartbeatTicks(state, asyncScheduler).subscribe(({ heartbeat }) => console.log(heartbeat))
 */
export function createNodeState(options: NodeStateOptions, scheduler: SchedulerLike, random?: Random): NodeState {
  return create(options, scheduler, random)
}

/** Raises the node's heartbeat every `heartbeatIntervalMs`, and emits it. Cold; never completes. */
export function heartbeatTicks(state: NodeState, scheduler: SchedulerLike): Observable<Heartbeat> {
  return ticks(state as CoreState, scheduler)
}

/** Chooses the contacts of each round, calls `exchange` for each, and emits the outcomes. Cold; never completes. */
export function gossipRounds(
  sources: RoundSources,
  exchange: (request: Request) => Observable<Outcome>,
  state: NodeState,
  scheduler: SchedulerLike,
): Observable<Outcome> {
  // The rounds read only the kind and the request of an outcome.
  const coreExchange: Exchange = (request) => exchange(request) as Observable<CoreOutcome>
  return rounds(sources, coreExchange, state as CoreState, scheduler)
}

/** Merges each message into the state, and emits what has changed. Each subscription merges again. Completes with its source. */
export function incomingDeltas(arrivals$: Observable<Arrival>, state: NodeState): Observable<Merged> {
  return deltas(arrivals$ as Observable<CoreArrival>, state as CoreState)
}

/**
 * Emits the phi of each doubted peer of `state.peers` at once, and every 250 ms while a failed probe, a report or a suspicion counts
 * against it. Cold; completes when its source has completed and no peer is in doubt.
 */
export function phiEvaluations(
  doubts$: Observable<KnownPeer>,
  state: NodeState,
  scheduler: SchedulerLike,
): Observable<Evaluation> {
  // eslint-disable-next-line @typescript-eslint/no-unsafe-class-instance-assignment -- each peer of a state is a replica
  return evaluations(doubts$ as Observable<Replica>, state as CoreState, scheduler)
}
