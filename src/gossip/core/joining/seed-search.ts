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
  take,
  takeWhile,
  timer,
} from 'rxjs'
import { formatAddress } from '../../../lib/pure/address.js'
import { handle } from '../../../lib/pure/operators.js'
import type { Exchange, Outcome } from '../rounds/exchange.js'
import { seedRequest } from '../rounds/gossip-rounds.js'
import { type DigestState, takeLargestDigest } from '../state/digests/digest.js'
import type { CoreDiagnostic } from '../state/events.js'
import { isSearching } from '../state/join-progress.js'
import type { State } from '../state/node-state.js'
import type { SeedFailure, Seed } from '../state/peers/seeds.js'

type SeedState = DigestState & State<'seeds' | 'joining'>

/** How long to wait for a seed's answer before also trying the next one. */
const nextSeedMs = 100

/**
 * How many attempts can skip the `nextSeedMs` delay by failing fast, for example on a closed port. We need a cap
 * because the transport rate-limits connections to new addresses.
 */
const maxQuickAttempts = 32

/**
 * Tries seeds one after another while we don't know any member, instead of waiting for rounds. Each seed is retried as
 * often as its backoff allows.
 *
 * @param occasions$ Emits when we may have lost our last peer.
 * @param newSeeds$ Emits when the seed list changes.
 */
export const searchSeeds = (
  occasions$: Observable<unknown>,
  newSeeds$: Observable<unknown>,
  ask: Exchange,
  state: SeedState,
  scheduler: SchedulerLike,
): Observable<never> =>
  defer(() => {
    const { seeds } = state
    // Shared so that resubscribing for each attempt doesn't restart a timer in `occasions$`.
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

/** Records the result of each attempt to reach a seed. Emits problems only while we don't know any member. */
export const recordSeedResults = (outcomes$: Observable<Outcome>, state: SeedState): Observable<CoreDiagnostic> =>
  outcomes$.pipe(
    handle((outcome, emit) => {
      const seed = state.seeds.at(formatAddress(outcome.request.to))
      if (seed === undefined) return
      const problem = recordResult(state, seed, outcome)
      if (problem !== undefined && isSearching(state)) emit(problem)
      // Keep resetting the seed's failure timer while we know a member, so it only measures the time we've been alone.
      // Until then, a silent seed isn't a problem: we don't need it, and DNS may still list nodes that have left.
      if (state.joining.hasJoined && !isSearching(state)) seed.failingSinceMs = Infinity
    }),
  )

const recordResult = ({ seeds, joining }: SeedState, seed: Seed, outcome: Outcome): CoreDiagnostic | undefined => {
  const address = formatAddress(seed.address)
  const subject = `the seed ${address}`
  const problem = (kind: CoreDiagnostic['kind'], text: string) => ({ kind, message: `${subject} ${text}`, address })
  const failed = (result: SeedFailure, detail: string): CoreDiagnostic | undefined => {
    seed.failed(result)
    // Most ports in our own range are unused, so a closed one isn't worth reporting.
    const isInOwnRange = seed.entry.isInRange === true && seed.entry.isLocal === true && seeds.ownSinceMs < Infinity
    if (result === 'closed' && isInOwnRange && seed.member === undefined) return undefined
    // Seed lists often include spare addresses. After joining, only report an address where we've seen a member.
    if (!seed.takeReport() || (joining.hasJoined && seed.member === undefined)) return undefined
    const advice = 'or fix "seeds"'
    return seed.entry.isUnresolved === true
      ? problem(
          'seed-unresolved',
          `could not be resolved (${detail}); wait for DNS caches to pick up new nodes, ${advice}`,
        )
      : problem('unreachable', `does not answer (${detail}), but this node will keep trying; start the seed, ${advice}`)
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
      'points to this node itself, and will be retried in case other nodes share that address; if no other node does, remove it from "seeds"',
    )
  }
  return undefined
}
