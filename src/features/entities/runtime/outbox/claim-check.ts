/** How an owner finds out that a claim in its record will never be released. */
import * as t from 'io-ts'
import { defer, type Observable, repeat, take, timer } from 'rxjs'
import { type Emit, handle } from '../../../../lib/pure/operators.js'
import type { Answer, Topic } from '../../cluster/rpcs.js'
import type { ClaimEnd } from './progress.js'
import type { RuntimeContext } from '../context.js'
import type { Claim } from '../record.js'

/** Asks a runner whether it holds the claim with this id. After `false`, it will never start an event under that claim. */
export const holdsClaimRpc = { name: 'holdsClaim', request: t.string, response: t.boolean } satisfies Topic

const askEveryMs = 500
/** A runner that this node does not know may have just joined, or may have ended before this node started. */
const maxSilenceMs = 3000
/** The length of a lease, in handler timeouts. It is long because a claimed event may wait behind 1,000 others. */
const leaseTimeouts = 30

/**
 * A runner in another cluster cannot be asked, so its claim is a lease. If that runner crashes, its own peers release the
 * claim. An event waits for the end of the lease only if that whole cluster is lost.
 */
export const isLeasedByOtherCluster = (claim: Claim, nowMs: number, context: RuntimeContext): boolean =>
  claim.guestCluster !== context.guestCluster && nowMs < claim.atMs + leaseTimeouts * context.handlerTimeoutMs

/**
 * Asks the runner until it no longer holds the claim or is lost. Then it emits how the claim has ended.
 *
 * @param mayBeCutOff Whether the runner probably works although it does not answer. It then gets the time for one attempt.
 */
export const endOfClaim$ = (
  { id, runner }: Claim,
  mayBeCutOff: () => boolean,
  context: RuntimeContext,
): Observable<ClaimEnd> =>
  defer(() => {
    const { rpcs, placement, scheduler, handlerTimeoutMs } = context
    const isLostAfter = (silenceMs: number): boolean =>
      mayBeCutOff()
        ? silenceMs >= 2 * handlerTimeoutMs + maxSilenceMs
        : placement.isGone(runner) || silenceMs >= maxSilenceMs
    // The time counts from the first failure, because a pause of this process may have delayed that one.
    let failingSinceMs = Infinity
    const handleAnswer = (answer: Answer<boolean>, emit: Emit<ClaimEnd>): void => {
      failingSinceMs = answer.kind === 'done' ? Infinity : Math.min(failingSinceMs, scheduler.now())
      if (answer.kind === 'done') {
        if (!answer.response) emit({ kind: 'released' })
      } else if (isLostAfter(scheduler.now() - failingSinceMs)) {
        emit({ kind: 'crashed' })
      }
    }
    return defer(() => rpcs.ask$(runner, holdsClaimRpc, id)).pipe(
      repeat({ delay: () => timer(askEveryMs, scheduler) }),
      handle(handleAnswer),
      take(1),
    )
  })
