/** When a process begins a failover, and when it sends a catch-up request. */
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
  timeInterval,
  timer,
} from 'rxjs'
import { perform } from '../../../core/lib/operators.js'
import type { ReplicatedContext } from '../context.js'
import type { ShardHost } from '../shards/shard-host.js'
import type { Shard } from '../shards/shard.js'
import { isSameReplicaSet, ownerIn, type ReplicaSet } from '../../cluster/replica-set.js'
import { Failover, retryBackoff } from './failover.js'
import { catchUpRpc } from '../rpcs.js'

const tickMs = 2000
/** The longest pause between two failovers of one owner. It exceeds a round trip between any two regions. */
const maxPauseMs = 1000

/** The first catch-up request is usually enough. If the owner is only slow, more requests would make it slower. */
const isCatchUpDue = (ticks: number): boolean => ticks === 1 || ticks % 4 === 0

/** Moves each shard to the replica set that the placement assigns to it. Never completes. */
export const placeShards$ = (
  { shards, changed$ }: Pick<ShardHost, 'shards' | 'changed$'>,
  context: ReplicatedContext,
): Observable<never> => {
  const { placement, scheduler } = context
  // All shards share one timer, so that their catch-up requests share batches. The timer restarts whenever a shard
  // moves, because the owners are then still busy with failovers.
  const ticks$ = changed$.pipe(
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
 * Runs a failover now, and again whenever the replica set changes or this process resigns. A change does not cancel a
 * running failover. The next one covers all changes so far, so a slow process runs fewer failovers.
 */
const own$ = (shard: Shard, context: ReplicatedContext): Observable<never> => {
  const { placement, scheduler } = context
  // The owner first serves for as long as its failover took. Otherwise the commands that have waited for one failover
  // would arrive during the next.
  const replaced$ = (replicaSet: ReplicaSet, tookMs: number) =>
    timer(Math.min(tookMs, maxPauseMs), scheduler).pipe(
      switchMap(() => placement.replicaSetOf$(shard.number)),
      first((next) => !isSameReplicaSet(next, replicaSet)),
    )
  // The delay lets a competing proposer finish. Gossip soon makes the two agree on the owner.
  const resigned$ = shard.owner$.pipe(
    first((owner) => owner === undefined),
    switchMap(() => timer(retryBackoff.firstMs, scheduler)),
  )
  const failovers$ = defer(() => new Failover(shard, context).run$()).pipe(
    timeInterval(scheduler),
    switchMap(({ value: replicaSet, interval: tookMs }) => race(replaced$(replicaSet, tookMs), resigned$)),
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

/**
 * Sends catch-up requests while the configuration differs from the placement. The owner cannot tell that a voter has
 * missed its failover, for example in a partition.
 */
const follow$ = (shard: Shard, ticks$: Observable<unknown>, context: ReplicatedContext): Observable<never> => {
  const { placement, rpcs } = context
  const due$ = merge(ticks$.pipe(filter((_, index) => isCatchUpDue(index + 1))), placement.returned$)
  const catchUps$ = (replicaSet: ReplicaSet): Observable<never> => {
    const owner = ownerIn(replicaSet)
    if (!shard.isNeeded || owner === undefined) return EMPTY
    if (!shard.hasSpare && shard.replicaSets.every((other) => isSameReplicaSet(other, replicaSet))) return EMPTY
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
