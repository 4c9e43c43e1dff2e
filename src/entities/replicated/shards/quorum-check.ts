import { exhaustMap, filter, interval, map, type Observable, of, takeWhile, timeout } from 'rxjs'
import type { Process } from '../../cluster/replica-set.js'
import type { ReplicatedContext } from '../context.js'
import { pingRpc } from '../rpcs.js'

/** If a voter has not answered for this long, the other voters may have replaced the owner. */
export const silentVoterMs = 2000

/**
 * How long a voter may be silent before the owner reports a missing quorum. Between regions, reopening an idle connection
 * takes seconds. Such clusters have a longer `timeoutMs`.
 */
export const voterTimeoutMsOf = (timeoutMs: number): number => Math.max(silentVoterMs, timeoutMs / 2)

const checkIntervalMs = 500
/** Exceeds a round trip between any two regions, so a healthy owner rarely sends a ping. */
const pingAfterMs = 1000

/** The progress of an owner's replication. */
interface Replication {
  readonly hasOpenTurns: boolean
  /** How long the oldest uncommitted turn has waited for the backup, or 0. */
  readonly backupLagMs: number
}

/**
 * Emits whenever an owner has answered commands before their commit, and reaches neither its backup nor its witness.
 *
 * The failure detector is too late for this: an isolated process may declare its peers failed only after they have replaced it.
 * A silent backup alone is no evidence, because the owner and the witness are still a quorum.
 */
export const missingQuorum$ = (
  answeredEarly$: Observable<void>,
  owner: Replication,
  witness: Process | undefined,
  { rpcs, scheduler, timeoutMs }: ReplicatedContext,
): Observable<unknown> => {
  const voterTimeoutMs = voterTimeoutMsOf(timeoutMs)
  const reachesWitness$ = (): Observable<boolean> =>
    witness === undefined
      ? of(false)
      : rpcs.ask$(witness, pingRpc, null).pipe(
          map(({ kind }) => kind === 'done'),
          timeout({ first: voterTimeoutMs, with: () => of(false), scheduler }),
        )
  const ticks$ = interval(checkIntervalMs, scheduler).pipe(
    map(() => owner.hasOpenTurns),
    takeWhile((hasOpenTurns) => hasOpenTurns),
  )
  return answeredEarly$.pipe(
    exhaustMap(() => ticks$),
    filter(() => owner.backupLagMs >= pingAfterMs),
    exhaustMap(reachesWitness$),
    filter((reachesWitness) => !reachesWitness && owner.backupLagMs >= voterTimeoutMs),
  )
}
