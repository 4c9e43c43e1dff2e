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
import type { EntitiesContext } from '../../context.js'
import type { Shard } from '../shards/shard.js'
import { isSameReplicaSet, ownerIn, type ReplicaSet } from '../../cluster/replica-set.js'
import { firstRetryMs, Failover } from './failover.js'

const tickMs = 2000

/** The first nudge usually settles the matter. If the owner is only slow, more nudges would make it slower. */
const isNudgeDue = (ticks: number): boolean => ticks === 1 || ticks % 4 === 0

/** Keeps all shards where the placement wants them. Never completes. */
export const placeShards$ = (shards: readonly Shard[], context: EntitiesContext): Observable<never> => {
  const { placement, scheduler } = context
  // One timer serves all shards, so that their nudges share requests. It waits while shards still move, because their owners are at work.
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
 * Takes the shard over, and again whenever its team has changed or this process has resigned. A change of the team does not end a
 * takeover. The next one covers all changes since, so a slow process makes fewer takeovers.
 */
const own$ = (shard: Shard, context: EntitiesContext): Observable<never> => {
  const { placement, scheduler } = context
  const replaced$ = (team: ReplicaSet) =>
    placement.teamOf$(shard.number).pipe(first((next) => !isSameReplicaSet(next, team)))
  // The pause lets the takeover of a rival end. Gossip soon makes one of the two give up.
  const resigned$ = shard.owner$.pipe(
    first((owner) => owner === undefined),
    switchMap(() => timer(firstRetryMs, scheduler)),
  )
  const takeovers$ = defer(() => new Failover(shard, context).run$()).pipe(
    switchMap((team) => race(replaced$(team), resigned$)),
    repeat(),
  )
  // A process that returns may bring another branch. A command that ran before the merge would change a stale state.
  const askAll = (): void => {
    shard.mustAskAll = true
  }
  return placement.returned$.pipe(
    tap(askAll),
    startWith(undefined),
    switchMap(() => takeovers$),
    ignoreElements(),
  )
}

/** The owner does not know of a voter that has missed its takeover, for example in a partition. So that voter asks, one nudge at a time. */
const follow$ = (shard: Shard, ticks$: Observable<unknown>, context: EntitiesContext): Observable<never> => {
  const { placement, bundles } = context
  const due$ = merge(ticks$.pipe(filter((_, index) => isNudgeDue(index + 1))), placement.returned$)
  const nudges$ = (team: ReplicaSet): Observable<never> => {
    const owner = ownerIn(team)
    if (!shard.isVoter || owner === undefined) return EMPTY
    if (shard.teams.every((other) => isSameReplicaSet(other, team))) return EMPTY
    return due$.pipe(
      exhaustMap(() =>
        bundles.ask$(owner, 'nudge', { shard: shard.number, epoch: shard.promised, branch: shard.copy?.branch }),
      ),
      perform((answer) => {
        if (answer.kind === 'done') shard.learn(answer.response)
      }),
    )
  }
  return merge(placement.teamOf$(shard.number), shard.changed$).pipe(
    switchMap(() => nudges$(placement.teamOf(shard.number))),
  )
}
