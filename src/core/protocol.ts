import {
  filter,
  ignoreElements,
  map,
  merge,
  mergeMap,
  type Observable,
  type SchedulerLike,
  share,
  Subject,
  tap,
  timer,
} from 'rxjs'
import { doubts } from './detection/evidence.js'
import { failures } from './detection/failures.js'
import { help, indirectProbes, probeMessages } from './detection/indirect-probes.js'
import { type Delay, ownPauses, viewRefreshes, withoutStaleLeases } from './detection/local-health.js'
import { phiEvaluations } from './detection/phi-evaluations.js'
import { disconnectedPeers, doubtedPeers, probes, silentPeers } from './detection/probes.js'
import { addressFaults, stuckConnections } from './detection/reachability.js'
import {
  heardSuspicions,
  refutations,
  suspectedByOthers,
  suspectedHere,
  suspectNotices,
  suspicionRumors,
} from './detection/suspicions.js'
import { type Inputs, reportProblem, write } from './inputs.js'
import { gate } from './joining/gate.js'
import { checkOwnName, laterProcesses } from './joining/identity.js'
import { joining, joinRequests, recordJoinProgress } from './joining/joining.js'
import { establishment, nameRefusals, rivalChecks, takeovers } from './joining/name-claim.js'
import { observe } from './joining/observer.js'
import { moves, seedResults, seedSearch } from './joining/seed-search.js'
import { filterMap, ofKind } from './lib/operators.js'
import { answers } from './replication/answers.js'
import { pullAnswers } from './replication/flow-control.js'
import { goodbyes, missedGoodbyeChecks } from './replication/goodbye.js'
import { hearsayChecks } from './replication/hearsay.js'
import { incomingDeltas } from './replication/incoming-deltas.js'
import { pulls } from './replication/pulls.js'
import { pushes } from './replication/pushes.js'
import { rumorPushes, rumorsOfNews } from './replication/rumors.js'
import { upkeep } from './replication/upkeep.js'
import { askThrough, exchangeOver, type Outcome, type Request } from './rounds/exchange.js'
import { gossipRounds, roundTimes } from './rounds/gossip-rounds.js'
import { heartbeatTicks } from './rounds/heartbeat-ticks.js'
import { pendingExchanges } from './rounds/pending-exchanges.js'
import type { Effect } from './state/journal.js'
import type { NodeState } from './state/node-state.js'
import { phiOf } from './state/peers/phi-of-peer.js'
import { counting } from './stats.js'

/** The streams that drive a node. */
export interface Sources {
  readonly inputs: Inputs
  /** Emits before an input that finds the node behind its timers. */
  readonly delays$: Observable<Delay>
  /** Emits after each input. */
  readonly steps$: Observable<unknown>
}

/**
 * The whole protocol of a member. Emits the messages to send, and the effects that concern the node as a whole.
 *
 * Streams flow from top to bottom, with one loop: any part may start an exchange, and the outcomes of all exchanges feed the parts.
 */
export const memberProtocol = (
  { inputs, delays$, steps$ }: Sources,
  state: NodeState,
  scheduler: SchedulerLike,
): Observable<Effect> => {
  const { admitted$, exchange, newSeeds$, basics$ } = connect(inputs, state, scheduler)
  const asked = new Subject<Request>()
  const outcomes = new Subject<Outcome>()
  const outcomes$ = outcomes.asObservable()
  const ask = askThrough(asked, outcomes$)
  const heartbeats$ = heartbeatTicks(state, scheduler).pipe(
    tap(() => upkeep(state)),
    share(),
  )

  // Replication: merge each message, answer it, pull what is missing, and push own writes.
  const unrequested$ = admitted$.pipe(
    ofKind('message'),
    filter(({ message }) => message.type !== 'reply'),
  )
  const arrivals$ = merge(unrequested$, outcomes$.pipe(ofKind('replied'))).pipe(
    map((arrival) => withoutStaleLeases(state, arrival)),
  )
  const merged$ = incomingDeltas(arrivals$, state).pipe(
    tap((merged) => checkOwnName(state, merged)),
    tap((merged) => recordJoinProgress(state, merged)),
    share(),
  )
  const commands$ = inputs('command').pipe(map(({ command }) => command))
  const replication$ = merge(
    answers(merged$, state),
    pullAnswers(merged$, state, scheduler),
    pulls(merged$, state, scheduler),
    pushes(steps$, state, scheduler),
    rumorsOfNews(merged$, state),
    commands$.pipe(
      tap((command) => write(state, command)),
      ofKind('leave'),
      (leaves$) => goodbyes(leaves$, merged$, state),
    ),
  )

  // Detection: a doubt leads to evaluations, a high phi to indirect probes, their failure to a suspicion, and its expiry to a failure.
  const heard$ = heardSuspicions(merged$, state).pipe(share())
  const probeMessages$ = probeMessages(merged$, state).pipe(share())
  const reported$ = suspectedByOthers(heard$, state).pipe(share())
  const evaluations$ = phiEvaluations(merge(doubts(outcomes$, merged$, state), reported$), state, scheduler).pipe(
    share(),
  )
  const indirect$ = indirectProbes(evaluations$, probeMessages$, ask, state, scheduler).pipe(share())
  const suspects$ = merge(reported$, suspectedHere(indirect$.pipe(ofKind('unreached')), evaluations$, state)).pipe(
    share(),
  )
  const failures$ = failures(suspects$, evaluations$, state, scheduler).pipe(share())
  const toProbe$ = merge(
    silentPeers(heartbeats$, state),
    doubtedPeers(evaluations$, state, scheduler),
    disconnectedPeers(inputs('disconnected').pipe(map(({ address }) => address)), state, scheduler),
    inputs('suspected').pipe(filterMap(({ peer }) => state.peers.get(peer))),
  )
  const detection$ = merge(
    suspectNotices(suspects$, merged$, state),
    indirect$.pipe(ofKind('send', 'reply')),
    help(probeMessages$, outcomes$, ask, state, scheduler),
    refutations(heard$, state),
    suspicionRumors(suspects$, evaluations$, state),
    probes(toProbe$, ask, state),
    failures$.pipe(ignoreElements()),
    ownPauses(delays$, heartbeats$, state),
  )

  // Joining: find a member through the seeds, and make sure that no other process has this node's name.
  const firstRound$ = timer(state.settings.roundJitterMs, scheduler)
  const misses$ = outcomes$.pipe(ofKind('late', 'unreachable'))
  const joining$ = merge(
    seedSearch(merge(firstRound$, misses$, heartbeats$, failures$), newSeeds$, ask, state, scheduler),
    joining(merged$, steps$, state, scheduler),
    establishment(merged$, state),
    nameRefusals(outcomes$, state),
    laterProcesses(merged$, ask, state, scheduler),
  )

  // Exchanges: the rounds, and those that the parts request.
  const addresses$ = inputs('moved').pipe(map(({ address }) => address))
  const requests$ = merge(
    asked,
    joinRequests(merged$, state),
    hearsayChecks(merged$, state),
    missedGoodbyeChecks(merged$, state, scheduler),
    viewRefreshes(delays$, merged$, state, scheduler),
    rivalChecks(admitted$, state),
    moves(addresses$, outcomes$, state, scheduler),
  )
  const prompts$ = merge(addresses$, takeovers(merged$, ask, state, scheduler))
  const initiators$ = merged$.pipe(
    filterMap(({ message }) => (message.type === 'digest' ? message.sender.name : undefined)),
  )
  const exchanges$ = merge(
    requests$.pipe(mergeMap(exchange)),
    gossipRounds({ prompts$, initiators$ }, exchange, state, scheduler),
  )

  const diagnostics$ = merge(
    seedResults(outcomes$, state),
    addressFaults(merged$, heard$, heartbeats$, state),
    stuckConnections(outcomes$),
  )
  const monitoring$ = merge(
    diagnostics$.pipe(
      tap((diagnostic) => state.journal.report(diagnostic)),
      ignoreElements(),
    ),
    counting(outcomes$, heartbeats$, state),
    inputs('sample').pipe(
      map((): Effect => ({
        kind: 'phi',
        phis: new Map(Array.from(state.peers.live, (peer) => [peer.name, phiOf(state, peer)])),
      })),
    ),
  )

  // Replication subscribes first, so all other parts see a reply after it has been merged.
  const outputs$ = merge(replication$, detection$, joining$).pipe(share())
  return merge(
    outputs$.pipe(filter((output) => output.kind !== 'rumor')),
    rumorPushes(outputs$.pipe(ofKind('rumor')), state, scheduler),
    exchanges$.pipe(
      tap((outcome) => outcomes.next(outcome)),
      ofKind('late', 'unreachable'),
      map((): Effect => ({ kind: 'unanswered' })),
    ),
    monitoring$,
    basics$,
  )
}

/** The protocol of a node that only watches the cluster. */
export const observerProtocol = (
  { inputs }: Sources,
  state: NodeState,
  scheduler: SchedulerLike,
): Observable<Effect> => {
  const { exchange, newSeeds$, basics$ } = connect(inputs, state, scheduler)
  const rounds$ = merge(roundTimes(state, scheduler), newSeeds$.pipe(filter(() => state.peers.size === 0)))
  return merge(
    observe(rounds$, exchange, state),
    inputs('command').pipe(
      filterMap(({ command }): Effect | undefined => (command.kind === 'drain' ? { kind: 'draining' } : undefined)),
    ),
    inputs('unreachable').pipe(
      map(({ address, detail }): Effect => ({
        kind: 'diagnostic',
        diagnostic: { kind: 'unreachable', message: `cannot connect to ${address} (${detail})`, address },
      })),
    ),
    basics$,
  )
}

/** What members and observers have in common: the gate, exchanges, seeds and the problems of the transport. */
const connect = (inputs: Inputs, state: NodeState, scheduler: SchedulerLike) => {
  const admitted$ = gate(inputs('message'), inputs('undecodable'), state).pipe(share())
  const { sendDigest, matching$ } = pendingExchanges(admitted$, merge(inputs('unreachable'), inputs('unsent')), state)
  const newSeeds$ = inputs('seeds').pipe(
    tap(({ seeds }) => state.seeds.replace(seeds, scheduler.now())),
    share(),
  )
  const problems$ = merge(inputs('reported'), inputs('dropped'), inputs('unsent')).pipe(
    tap((input) => reportProblem(state, input)),
  )
  const basics$ = merge(matching$, problems$).pipe(ignoreElements())
  return { admitted$, exchange: exchangeOver(sendDigest, state, scheduler), newSeeds$, basics$ }
}
