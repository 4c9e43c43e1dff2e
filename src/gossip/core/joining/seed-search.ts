import {
  defer,
  exhaustMap,
  filter,
  ignoreElements,
  merge,
  NEVER,
  type Observable,
  repeat,
  type SchedulerLike,
  share,
  startWith,
  switchMap,
  take,
  takeUntil,
  takeWhile,
  tap,
  throttleTime,
  timer,
} from 'rxjs'
import { type Address, formatAddress } from '../../../lib/pure/address.js'
import { filterMap, handle, ofKind } from '../../../lib/pure/operators.js'
import { pickOne } from '../../../lib/pure/random.js'
import type { Exchange, Outcome, Request } from '../rounds/exchange.js'
import { seedRequest } from '../rounds/gossip-rounds.js'
import { type DigestState, takeLargestDigest } from '../state/digests/digest.js'
import type { CoreDiagnostic } from '../state/events.js'
import { isSearching } from '../state/join-progress.js'
import type { State } from '../state/node-state.js'
import type { SeedFailure, Seed } from '../state/peers/seeds.js'

type SeedState = DigestState & State<'seeds' | 'joining'>

/** A node that knows no member asks another seed after this time, without waiting for an answer from the last one. */
const nextSeedMs = 100

/** The first seeds are asked without that delay while each fails at once, as closed ports do. The transport limits new addresses. */
const maxQuickAttempts = 32

/** For this many rounds after its move, a node assumes that peers which do not answer have moved as well. */
const searchRounds = 5

/**
 * A node that knows no member does not wait for its rounds: it asks one seed after another, each as often as its backoff allows.
 *
 * @param occasions$ Emits when the node may have lost its last member.
 * @param newSeeds$ Emits when the list of seeds has changed.
 */
export const seedSearch = (
  occasions$: Observable<unknown>,
  newSeeds$: Observable<unknown>,
  ask: Exchange,
  state: SeedState,
  scheduler: SchedulerLike,
): Observable<never> =>
  defer(() => {
    const { seeds } = state
    // Each attempt subscribes again, which must not restart a timer among the occasions.
    const triggers$ = merge(occasions$, newSeeds$).pipe(share())
    let attempts = 0
    /** Emits when the next attempt is due. */
    const attempt$ = defer(() => {
      const seed = seeds.pick()
      if (seed === undefined) {
        const waitMs = seeds.backoffEndsMs - scheduler.now()
        return merge(waitMs < Infinity ? timer(waitMs, scheduler) : NEVER, triggers$)
      }
      attempts += 1
      const isQuick = attempts < maxQuickAttempts
      const closedPort$ = ask(seedRequest(state, seed, takeLargestDigest(state))).pipe(
        filter(({ kind }) => isQuick && kind === 'unreachable'),
      )
      return merge(timer(nextSeedMs, scheduler), closedPort$)
    }).pipe(take(1))
    return triggers$.pipe(
      filter(() => isSearching(state)),
      exhaustMap(() =>
        attempt$.pipe(
          repeat(),
          takeWhile(() => isSearching(state)),
        ),
      ),
      ignoreElements(),
    )
  })

/** Records what the node has found at the address of each seed, and emits the problems of a node that knows no member. */
export const seedResults = (outcomes$: Observable<Outcome>, state: SeedState): Observable<CoreDiagnostic> =>
  outcomes$.pipe(
    handle((outcome, emit) => {
      const seed = state.seeds.at(formatAddress(outcome.request.to))
      if (seed === undefined) return
      const problem = recordResult(state, seed, outcome)
      if (problem !== undefined && isSearching(state)) emit(problem)
      // A member with peers needs no seed, and DNS may still list nodes that have left. So the silence counts only once it is alone.
      if (state.joining.hasJoined && !isSearching(state)) seed.failingSinceMs = Infinity
    }),
  )

const recordResult = ({ seeds, joining }: SeedState, seed: Seed, outcome: Outcome): CoreDiagnostic | undefined => {
  const address = formatAddress(seed.address)
  const subject = `the seed ${address}`
  const problem = (kind: CoreDiagnostic['kind'], text: string) => ({ kind, message: `${subject} ${text}`, address })
  const failed = (result: SeedFailure, detail: string): CoreDiagnostic | undefined => {
    seed.failed(result)
    // Most ports of a node's own range are unused, so they do not explain why it waits.
    const isInOwnRange = seed.entry.isInRange === true && seed.entry.isLocal === true && seeds.ownSinceMs < Infinity
    if (result === 'closed' && isInOwnRange && seed.member === undefined) return undefined
    // Lists often name more addresses than there are nodes, so a member does not report those at which it never found one.
    if (!seed.takeReport() || (joining.hasJoined && seed.member === undefined)) return undefined
    const advice = 'or correct "seeds"'
    return seed.entry.isUnresolved === true
      ? problem('seed-unresolved', `has no address (${detail}): wait if a DNS cache hides new nodes, ${advice}`)
      : problem('unreachable', `does not answer (${detail}): the node keeps trying it; start it, ${advice}`)
  }
  if (outcome.kind === 'replied') {
    seed.answered(outcome.message.sender, outcome.message.isJoining)
    if (seed.askedMs > -Infinity) seeds.contacted(seed.askedMs)
  } else if (outcome.kind === 'refused' && outcome.message.reason !== 'name') {
    seeds.refused(address, outcome.message.reason === 'cluster')
  } else if (outcome.kind === 'unreachable' && (outcome.after !== 'timed-out' || outcome.isClosed === true)) {
    // Windows reports a closed port only after the exchange has timed out.
    return failed(outcome.isClosed === true ? 'closed' : 'unreachable', outcome.detail)
  } else if (outcome.kind === 'timed-out') {
    return failed('silent', `no answer within ${Math.round(outcome.elapsedMs)} ms`)
  } else if (outcome.kind === 'echoed') {
    seed.failed('silent')
    if (seed.isSelf) return undefined
    seed.isSelf = true
    return problem(
      'self-as-seed',
      'was this node itself: it is asked again, as it may stand for several; if not, leave it out',
    )
  }
  return undefined
}

/**
 * Handles new addresses of this node. A move is neither a restart nor a failure. It takes a version, as a write does, so gossip brings
 * every node a delta with the address.
 *
 * If all nodes have moved at once, only a seed's host name leads to the others. So this emits requests for seeds while exchanges fail.
 */
export const moves = (
  addresses$: Observable<Address>,
  outcomes$: Observable<Outcome>,
  state: SeedState,
  scheduler: SchedulerLike,
): Observable<Request> => {
  const { own, seeds, now, random, settings, journal } = state
  const moveTo = (address: Address): void => {
    const former = formatAddress(own.address)
    const current = formatAddress(address)
    own.moveTo(address, now.monotonicMs)
    const message = `the address of this machine changed from ${former} to ${current}: the node tells its peers`
    journal.report({ kind: 'address-changed', message, address: current })
  }
  const search$ = outcomes$.pipe(
    ofKind('late', 'unreachable'),
    startWith(undefined),
    throttleTime(settings.evaluationIntervalMs, scheduler, { leading: true, trailing: true }),
    takeUntil(timer(searchRounds * settings.roundIntervalMs, scheduler)),
  )
  return addresses$.pipe(
    tap(moveTo),
    switchMap(() => search$),
    filterMap(() => pickOne(random, seeds.others)),
    handle(({ address }, emit) => emit(seedRequest(state, address, takeLargestDigest(state)))),
  )
}
