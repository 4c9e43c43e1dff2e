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
  interval,
  type Observable,
  repeat,
  retry,
  startWith,
  switchMap,
  tap,
  timer,
} from 'rxjs'
import type { PeerName } from '../index.js'
import type { EntitiesContext } from './context.js'
import {
  type Config,
  type Head,
  holdersIn,
  isSameTeam,
  nameOf,
  type Process,
  type Step,
  type Steps,
  type Team,
} from './protocol.js'
import type { Shard } from './shard.js'

/** Missing processes may hold a newer copy. */
class Blocked extends Error {}
/** A process has failed, or has promised a higher epoch. */
class Refused extends Error {}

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
    let [blockedMs, attemptMs] = [0, 0]
    const attempt$ = defer(() => {
      attemptMs = scheduler.now()
      // The clock only saves a new process the attempt in which it would learn the current epoch.
      const step = { shard: shard.number, epoch: Math.max(rival + 1, shard.promised + 1, Math.floor(clock().wallMs)) }
      const { live, missing } = placement
      return forkJoin(live.map((process) => bundles.ask$(process, 'promise', step))).pipe(
        switchMap((votes) => {
          rival = Math.max(...votes.map((vote) => vote?.rival ?? 0))
          const present = live.filter((_, i) => votes[i] !== null)
          if (rival > 0 || !holdersIn(team).every((holder) => present.includes(holder))) throw new Refused()
          const [config] = votes
            .flatMap((vote) => vote?.config ?? [])
            .sort((a, b) => b.epoch - a.epoch || a.teams.length - b.teams.length)
          // A shard without a configuration is new, unless a process that has not answered knows better.
          const needed = config?.teams.flatMap((voters) => neededOf(voters, present)) ?? [
            ...missing,
            ...absent(live, present),
          ]
          const reason = `these processes do not answer: ${[...new Set(needed)].join(', ')}`
          if (needed.length > 0 && blockedMs < patienceMs) throw new Blocked(reason)
          if (needed.length > 0)
            report('entities-lost', `some may continue from an older or the initial state, because ${reason}`)
          const heads = votes.flatMap((vote) => vote?.head ?? [])
          return establish$(shard, step, team, needed.length === 0 ? config : undefined, heads, present, context)
        }),
      )
    })
    const pause$ = (error: unknown, attempts: number): Observable<unknown> => {
      const pauseMs = Math.min(maxRetryMs, firstRetryMs * 2 ** (attempts - 1))
      if (!(error instanceof Blocked)) return timer(pauseMs, scheduler)
      if (blockedMs >= longWaitMs)
        report('entities-waiting', `commands wait for up to ${patienceMs} ms, because ${error.message}`)
      // A pause of this process must not use up the patience.
      blockedMs += pauseMs + Math.min(maxRetryMs, scheduler.now() - attemptMs)
      return timer(pauseMs, scheduler)
    }
    return attempt$.pipe(retry({ delay: pause$ }))
  })

const absent = (processes: readonly Process[], present: readonly Process[]): PeerName[] =>
  processes.filter((process) => !present.includes(process)).map(nameOf)

/** The voters for which a takeover must wait. Half of a team is enough if the other half has restarted, and so cannot vote elsewhere. */
const neededOf = (team: Team, present: readonly Process[]): PeerName[] => {
  const names = absent(team, present)
  const haveRestarted = names.every((name) => present.map(nameOf).includes(name))
  return 2 * names.length < team.length + Number(haveRestarted) ? [] : names
}

/**
 * Fills both holders, has the voters accept them, and serves. Only then does it release the former teams.
 *
 * @param former The configuration whose majority has promised. Without it, a new branch begins.
 */
const establish$ = (
  shard: Shard,
  step: Step,
  team: Team,
  former: Config | undefined,
  heads: readonly Head[],
  present: readonly Process[],
  { bundles, placement, report }: EntitiesContext,
): Observable<unknown> => {
  const askAll$ = <K extends 'install' | 'accept'>(processes: readonly Process[], topic: K, request: Steps[K][0]) =>
    defer(() => forkJoin(processes.map((process) => bundles.ask$(process, topic, request)))).pipe(
      tap((answers) => {
        if (answers.includes(null)) throw new Refused()
      }),
    )
  const sorted = heads.toSorted((a, b) => b.epoch - a.epoch || b.version - a.version)
  const newest = sorted.filter((head) => head === sorted.find(({ branch }) => branch === head.branch))
  const sources = newest.filter(({ isEmpty }) => !isEmpty)
  if (sources.length > 1)
    report(
      'entities-conflict',
      'both sides of a long partition have served them; of each, the state with more changes stays',
    )
  const continued = former !== undefined && newest.length === 1 ? newest[0] : undefined
  const branch = continued?.branch ?? `${step.epoch} ${placement.self}`
  const config: Config = {
    ...step,
    teams: [team, ...(former?.teams.filter((other) => !isSameTeam(other, team)) ?? [])],
  }
  return concat(
    askAll$(holdersIn(team), 'install', { config, branch, sources }),
    askAll$(present, 'accept', config).pipe(tap(() => shard.serve(config))),
    config.teams.length === 1 ? EMPTY : askAll$(present, 'accept', { ...step, teams: [team] }),
  )
}
