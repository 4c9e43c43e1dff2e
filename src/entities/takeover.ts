/**
 * How a node becomes the owner of a shard. It collects promises for a higher epoch, continues the newest copy, fills its backup, and has
 * the other copies dropped. Two owners cannot both confirm commands, because each change needs both holders of its epoch, and one of
 * those has promised to refuse it.
 */
import {
  catchError,
  concat,
  concatMap,
  defaultIfEmpty,
  defer,
  EMPTY,
  exhaustMap,
  from,
  ignoreElements,
  map,
  merge,
  mergeMap,
  type Observable,
  of,
  race,
  reduce,
  retry,
  skip,
  switchMap,
  tap,
  timer,
  toArray,
} from 'rxjs'
import type { PeerName } from '../index.js'
import type { EntitiesContext } from './context.js'
import { contains, type Copy, isAt, lineageOf, newestFirst, Rows } from './copy.js'
import { isSameList } from './placement.js'
import { type Head, nameOf, type Position, type Process, type Step, type Vote } from './protocol.js'
import type { Shard } from './shard.js'

interface Ballot extends Vote {
  readonly peer: PeerName
}

/** Missing processes may hold a newer copy. */
class Blocked extends Error {}

const [firstRetryMs, maxRetryMs] = [20, 1000]
/** A wait of this length is reported. */
const longWaitMs = 10_000
/** The lower digits of an epoch are random, so two nodes do not choose the same one. */
const epochStep = 2 ** 20

/** Takes the shard over whenever this process should own it and does not serve it with the right backup. Never completes. */
export const takeovers$ = (shard: Shard, context: EntitiesContext): Observable<unknown> => {
  const { placement, scheduler } = context
  return placement.holdersOf$(shard.number).pipe(
    switchMap((holders) => {
      if (holders[0] !== placement.self) return EMPTY
      const isInPlace = shard.owner !== undefined && isSameList(shard.owner.head.holders, holders)
      const takeover$ = untilTakenOver$(shard, holders, context)
      // The pause lets the takeover of a rival end. Gossip soon makes one of the two give up.
      const again$ = shard.doubts.pipe(
        exhaustMap(() => timer(firstRetryMs, scheduler).pipe(switchMap(() => takeover$))),
      )
      return concat(isInPlace ? EMPTY : takeover$, again$)
    }),
  )
}

const untilTakenOver$ = (shard: Shard, holders: readonly Process[], context: EntitiesContext): Observable<unknown> =>
  defer(() => {
    const { placement, scheduler, patienceMs, report } = context
    /** A sum of timers, so that a pause of this process does not use up the patience. */
    let blockedMs = 0
    const pause$ = (error: unknown, attempts: number): Observable<unknown> => {
      const pauseMs = Math.min(maxRetryMs, firstRetryMs * 2 ** (attempts - 1))
      if (error instanceof Blocked && blockedMs >= longWaitMs)
        report('entities-waiting', `commands wait for up to ${patienceMs} ms, because ${error.message}`)
      const paused$ = timer(pauseMs, scheduler).pipe(tap(() => (blockedMs += error instanceof Blocked ? pauseMs : 0)))
      return race(paused$, placement.candidates$.pipe(skip(1)))
    }
    return defer(() => attempt$(shard, holders, blockedMs < patienceMs, context)).pipe(retry({ delay: pause$ }))
  })

const attempt$ = (
  shard: Shard,
  holders: readonly Process[],
  isPatient: boolean,
  context: EntitiesContext,
): Observable<unknown> => {
  const { messages, placement, random } = context
  const epoch = (Math.floor(Math.max(shard.promised, shard.served) / epochStep) + 1 + random()) * epochStep
  const step = { shard: shard.number, epoch: Math.floor(epoch) }
  const asked = placement.live.map(nameOf)
  const ballot$ = (peer: PeerName): Observable<Ballot> =>
    messages.request(peer, 'promise', { ...step, served: shard.served }).pipe(
      map((vote) => ({ ...vote, peer })),
      catchError(() => EMPTY),
    )
  return from(asked).pipe(
    mergeMap(ballot$),
    toArray(),
    switchMap((ballots) => {
      for (const { promised, served } of ballots) shard.promise({ ...step, epoch: promised, served })
      shard.check(step)
      const [newest, ...others] = ballots
        .flatMap(({ peer, head }) => (head ? { peer, head } : []))
        .sort((a, b) => newestFirst(a.head, b.head))
      const obstacle = obstacleOf(newest?.head, shard.served, ballots, asked)
      if (obstacle !== undefined && isPatient) throw new Blocked(obstacle)
      const isLost = (newest?.head.epoch ?? 0) < shard.served
      const base: Position = [newest?.head.epoch ?? 0, newest?.head.version ?? 0]
      const rivals = others.filter(({ head }) => newest !== undefined && !contains(newest.head, head))
      const head: Head = {
        epoch: step.epoch,
        version: base[1],
        holders,
        voters: newest === undefined || obstacle !== undefined ? placement.candidates : newest.head.voters,
        confirmed: newest?.head.confirmed ?? base,
        lineage: lineageOf(...(newest?.head.lineage ?? []), base, ...rivals.map((rival) => rival.head.confirmed)),
      }
      const rows$ =
        shard.copy !== undefined && isAt(shard.copy.head, base) && rivals.length === 0
          ? of(shard.copy.rows)
          : mergedRows$(shard, step, [...(newest ? [newest] : []), ...rivals], context)
      return rows$.pipe(
        switchMap((rows) =>
          establish$(shard, step, { head, rows }, rivals.length === 0 ? base : [0, 0], ballots, context),
        ),
        tap({
          complete: () =>
            isLost &&
            context.report(
              'entities-lost',
              'both copies of some entities are gone, so they continue from an older or the initial state',
            ),
        }),
      )
    }),
  )
}

/** Why the newest copy that has been found may not be the newest one. */
const obstacleOf = (
  head: Head | undefined,
  served: number,
  ballots: readonly Ballot[],
  asked: readonly PeerName[],
): string | undefined => {
  if ((head?.epoch ?? 0) < served) return 'neither their owner nor their backup answers'
  const voters = new Set(head?.voters.map(nameOf) ?? asked)
  const absent = [...voters].filter((name) => !ballots.some(({ peer }) => peer === name))
  const isEnough = head === undefined ? absent.length === 0 : 2 * absent.length < voters.size
  return isEnough ? undefined : `too many processes do not answer: ${absent.join(', ')}`
}

/** Reads the first copy, and merges the others into it. */
const mergedRows$ = (
  shard: Shard,
  step: Step,
  copies: readonly { readonly peer: PeerName }[],
  context: EntitiesContext,
): Observable<Rows> =>
  from(copies).pipe(
    concatMap(({ peer }) => shard.read$(peer, step)),
    reduce((rows, other) => (rows.merge(other, context.scheduler.now(), context.conflict), rows)),
    defaultIfEmpty(new Rows()),
  )

/** The other copies are dropped only when both new ones exist, and before the first command. */
const establish$ = (
  shard: Shard,
  step: Step,
  copy: Copy,
  base: Position,
  ballots: readonly Ballot[],
  { messages }: EntitiesContext,
): Observable<never> => {
  const { head } = copy
  const { holders, voters } = head
  shard.hold(step, copy)
  const installs = holders
    .slice(1)
    .map((backup) =>
      messages.request(nameOf(backup), 'install', { ...step, head, base }, { timeoutMs: installTimeoutMs }),
    )
  const settles = ballots.map(({ peer, process }) =>
    messages.request(peer, 'settle', {
      ...step,
      isVoter: voters.includes(process),
      dropsCopy: !holders.includes(process),
    }),
  )
  return concat(...installs, merge(...settles)).pipe(ignoreElements(), tap({ complete: () => shard.serve(step, copy) }))
}

/** Each page of the copy has a timeout of its own. */
const installTimeoutMs = 3_600_000
