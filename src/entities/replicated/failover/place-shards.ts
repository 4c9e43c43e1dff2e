/** When a process takes a shard over, and when it asks the owner for news. */
import {
  defer,
  distinctUntilChanged,
  EMPTY,
  exhaustMap,
  filter,
  first,
  ignoreElements,
  interval,
  map,
  merge,
  type Observable,
  race,
  repeat,
  share,
  startWith,
  switchMap,
  tap,
  timer,
} from 'rxjs'
import { perform } from '../../../core/lib/operators.js'
import type { ReplicatedContext } from '../context.js'
import type { Shard } from '../shards/shard.js'
import { isSameReplicaSet, ownerIn, type ReplicaSet } from '../../cluster/replica-set.js'
import { firstRetryMs, Failover } from './failover.js'
import { catchUpRpc } from '../rpcs.js'

const tickMs = 2000

/** The first catch-up request usually settles the matter. If the owner is only slow, more catch-up requests would make it slower. */
const isCatchUpDue = (ticks: number): boolean => ticks === 1 || ticks % 4 === 0

/** Keeps all shards where the placement wants them. Never completes. */
export const placeShards$ = (shards: readonly Shard[], context: ReplicatedContext): Observable<never> => {
  const { placement, scheduler } = context
  // One timer serves all shards, so that their catch-up requests share requests. It waits while shards still action, because their owners are at work.
  const ticks$ = merge(...shards.map(({ changed$ }) => changed$)).pipe(
    startWith(undefined),
    switchMap(() => interval(tickMs, scheduler)),
    share(),
  )
  const place$ = (shard: Shard): Observable<never> =>
    placement.ownerOf$(shard.number).pipe(
      map((owner) => owner === placement.self),
      distinctUntilChanged(),
      switchMap((isOwner) => (isOwner ? own$(shard, context) : follow$(shard, ticks$, context))),
    )
  return merge(...shards.map(place$))
}

/**
 * Takes the shard over, and again whenever its replica set has changed or this process has resigned. A change of the replica set does not end a
 * failover. The next one covers all changes since, so a slow process makes fewer failovers.
 */
const own$ = (shard: Shard, context: ReplicatedContext): Observable<never> => {
  const { placement, scheduler } = context
  const replaced$ = (replicaSet: ReplicaSet) =>
    placement.replicaSetOf$(shard.number).pipe(first((next) => !isSameReplicaSet(next, replicaSet)))
  // The pause lets the failover of a rival end. Gossip soon makes one of the two give up.
  const resigned$ = shard.owner$.pipe(
    first((owner) => owner === undefined),
    switchMap(() => timer(firstRetryMs, scheduler)),
  )
  const failovers$ = defer(() => new Failover(shard, context).run$()).pipe(
    switchMap((replicaSet) => race(replaced$(replicaSet), resigned$)),
    repeat(),
  )
  // A process that returns may bring another branch. A command that ran before the merge would change a stale state.
  const askAll = (): void => {
    shard.mustAskAll = true
  }
  return placement.returned$.pipe(
    tap(askAll),
    startWith(undefined),
    switchMap(() => failovers$),
    ignoreElements(),
  )
}

/** The owner does not know of a voter that has missed its failover, for example in a partition. So that voter asks, one catch-up request at a time. */
const follow$ = (shard: Shard, ticks$: Observable<unknown>, context: ReplicatedContext): Observable<never> => {
  const { placement, rpcs } = context
  const due$ = merge(ticks$.pipe(filter((_, index) => isCatchUpDue(index + 1))), placement.returned$)
  const catchUps$ = (replicaSet: ReplicaSet): Observable<never> => {
    const owner = ownerIn(replicaSet)
    if (!shard.isVoter || owner === undefined) return EMPTY
    if (shard.replicaSets.every((other) => isSameReplicaSet(other, replicaSet))) return EMPTY
    return due$.pipe(
      exhaustMap(() =>
        rpcs.ask$(owner, catchUpRpc, { shard: shard.number, epoch: shard.promised, branch: shard.replica?.branch }),
      ),
      perform((answer) => {
        if (answer.kind === 'done') shard.learn(answer.response)
      }),
    )
  }
  return merge(placement.replicaSetOf$(shard.number), shard.changed$).pipe(
    switchMap(() => catchUps$(placement.replicaSetOf(shard.number))),
  )
}
