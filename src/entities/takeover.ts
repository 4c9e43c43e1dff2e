/**
 * How a process becomes the owner of a shard. Two owners cannot both confirm commands: a change needs both holders of its epoch, and
 * a takeover needs a promise from one of them. The voters decide between two takeovers that each have one holder.
 */
import {
  concat,
  defer,
  EMPTY,
  first,
  forkJoin,
  ignoreElements,
  interval,
  map,
  type Observable,
  repeat,
  retry,
  startWith,
  switchMap,
  tap,
  timer,
} from 'rxjs'
import type { EntitiesContext } from './context.js'
import {
  type Config,
  type Head,
  holdersIn,
  isSameTeam,
  nameOf,
  type Process,
  type Steps,
  type Team,
} from './protocol.js'
import type { Shard } from './shard.js'

/** Missing processes may hold a newer copy. */
class Blocked extends Error {}

const [firstRetryMs, maxRetryMs] = [20, 1000]
/** A wait of this length is reported. */
const longWaitMs = 10_000
/** The owner usually moves a misplaced shard within this time by itself. */
const nudgeIntervalMs = 1000

/** Keeps a shard where the placement wants it. Never completes. */
export const placeShard$ = (shard: Shard, context: EntitiesContext): Observable<unknown> => {
  const { placement, scheduler } = context
  const changes$ = shard.changed$.pipe(startWith(undefined))
  const resigned$ = shard.owner$.pipe(first((owner) => owner === undefined))
  return placement.teamOf$(shard.number).pipe(
    switchMap((team) =>
      team[0] === placement.self
        ? // The pause lets the takeover of a rival end. Gossip soon makes one of the two give up.
          concat(takeOver$(shard, team, context), resigned$).pipe(
            repeat({ delay: () => timer(firstRetryMs, scheduler) }),
          )
        : changes$.pipe(switchMap(() => nudges$(shard, team, context))),
    ),
  )
}

/** The owner does not know of a voter that has missed its takeover, for example in a partition. */
const nudges$ = (
  { config, isVoter }: Shard,
  team: Team,
  { bundles, scheduler }: EntitiesContext,
): Observable<unknown> => {
  const [owner] = team
  if (!isVoter || config === undefined || owner === undefined) return EMPTY
  if (config.teams.every((other) => isSameTeam(other, team))) return EMPTY
  const step = { shard: config.shard, epoch: config.epoch }
  return interval(nudgeIntervalMs, scheduler).pipe(switchMap(() => bundles.ask$(owner, 'nudge', step)))
}

/** Tries until it succeeds. */
const takeOver$ = (shard: Shard, team: Team, context: EntitiesContext): Observable<unknown> =>
  defer(() => {
    const { placement, bundles, scheduler, clock, patienceMs, report } = context
    let rival = 0
    /** A sum of timers, so that a pause of this process does not use up the patience. */
    let blockedMs = 0
    const attempt$ = defer(() => {
      // The clock only saves a new process the attempt in which it would learn the current epoch.
      const step = { shard: shard.number, epoch: Math.max(rival + 1, shard.promised + 1, Math.floor(clock().wallMs)) }
      const { live, missing } = placement
      return forkJoin(live.map((process) => bundles.ask$(process, 'promise', step))).pipe(
        switchMap((votes) => {
          rival = Math.max(...votes.map((vote) => vote?.rival ?? 0))
          const present = live.filter((_, i) => votes[i] !== null)
          if (rival > 0 || !holdersIn(team).every((holder) => present.includes(holder))) throw new Error('refused')
          const [config] = votes
            .flatMap((vote) => vote?.config ?? [])
            .sort((a, b) => b.epoch - a.epoch || a.teams.length - b.teams.length)
          const heads = votes
            .flatMap((vote) => vote?.head ?? [])
            .sort((a, b) => b.epoch - a.epoch || b.version - a.version)
          const silent = [...missing, ...live.filter((process) => !present.includes(process)).map(nameOf)]
          const obstacle = obstacleOf(config, heads, present, silent)
          if (obstacle !== undefined && blockedMs < patienceMs) throw new Blocked(obstacle.reason)
          if (obstacle?.mayLose === true)
            report('entities-lost', `some may continue from an older or the initial state, because ${obstacle.reason}`)
          const former = obstacle === undefined ? (config?.teams ?? []) : []
          const next = { ...step, teams: [team, ...former.filter((other) => !isSameTeam(other, team))] }
          return establish$(shard, next, heads, obstacle !== undefined, present, context)
        }),
      )
    })
    const pause$ = (error: unknown, attempts: number): Observable<unknown> => {
      const pauseMs = Math.min(maxRetryMs, firstRetryMs * 2 ** (attempts - 1))
      if (!(error instanceof Blocked)) return timer(pauseMs, scheduler)
      if (blockedMs >= longWaitMs)
        report('entities-waiting', `commands wait for up to ${patienceMs} ms, because ${error.message}`)
      return timer(pauseMs, scheduler).pipe(tap(() => (blockedMs += pauseMs)))
    }
    return attempt$.pipe(retry({ delay: pause$ }))
  })

/** Why another process may serve the shard, or hold a newer copy than those that have answered. */
const obstacleOf = (
  config: Config | undefined,
  heads: readonly Head[],
  present: readonly Process[],
  silent: readonly string[],
): { readonly reason: string; readonly mayLose: boolean } | undefined => {
  const because = (names: readonly string[], mayLose: boolean) => ({
    reason: `these processes do not answer: ${names.join(', ')}`,
    mayLose,
  })
  if (config === undefined) return silent.length === 0 ? undefined : because(silent, true)
  if (heads[0]?.epoch !== config.epoch) return { reason: 'neither their owner nor their backup answers', mayLose: true }
  const names = present.map(nameOf)
  for (const team of config.teams) {
    const absent = team.filter((voter) => !present.includes(voter)).map(nameOf)
    // Voters whose names have answered have restarted, so they cannot serve elsewhere.
    if (2 * absent.length < team.length || absent.every((name) => names.includes(name))) continue
    return because(absent, 2 * absent.length > team.length)
  }
  return undefined
}

/** Fills both holders, has the voters accept them, and serves. Only then are the former teams released. */
const establish$ = (
  shard: Shard,
  config: Config,
  heads: readonly Head[],
  isForced: boolean,
  present: readonly Process[],
  { bundles, placement, report }: EntitiesContext,
): Observable<never> => {
  const askAll$ = <K extends 'install' | 'accept'>(processes: readonly Process[], topic: K, step: Steps[K][0]) =>
    defer(() => forkJoin(processes.map((process) => bundles.ask$(process, topic, step)))).pipe(
      map((answers) => {
        if (answers.includes(null)) throw new Error('refused')
      }),
    )
  const [team = [], ...former] = config.teams
  const newest = heads.filter((head) => head === heads.find(({ branch }) => branch === head.branch))
  const sources = newest.filter(({ isEmpty }) => !isEmpty)
  const continued = isForced || newest.length > 1 ? undefined : newest[0]
  const branch = continued?.branch ?? `${config.epoch} ${placement.self}`
  const serve = (): void => shard.serve(config)
  if (sources.length > 1)
    report(
      'entities-conflict',
      'both sides of a long partition have served them; of each, the state with more changes stays',
    )
  return concat(
    askAll$(holdersIn(team), 'install', { config, branch, sources }),
    askAll$(present, 'accept', config).pipe(tap(serve)),
    former.length === 0 ? EMPTY : askAll$(present, 'accept', { ...config, teams: [team] }),
  ).pipe(ignoreElements())
}
