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
import { holdersIn, isSameTeam, nameOf, type Process, type Step, type Steps, type Team, type Vote } from './protocol.js'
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
  const { placement, bundles, scheduler } = context
  const resigned$ = shard.owner$.pipe(first((owner) => owner === undefined))
  // The pause lets the takeover of a rival end. Gossip soon makes one of the two give up.
  const own$ = (team: Team): Observable<unknown> =>
    concat(takeOver$(shard, team, context), resigned$).pipe(repeat({ delay: () => timer(firstRetryMs, scheduler) }))
  /** The owner does not know of a voter that has missed its takeover, for example in a partition. */
  const nudges$ = (team: Team): Observable<unknown> => {
    const [{ config, isVoter }, [owner]] = [shard, team]
    if (!isVoter || config === undefined || owner === undefined) return EMPTY
    if (config.teams.every((other) => isSameTeam(other, team))) return EMPTY
    const step = { shard: config.shard, epoch: config.epoch }
    return interval(nudgeIntervalMs, scheduler).pipe(switchMap(() => bundles.ask$(owner, 'nudge', step)))
  }
  const follow$ = (team: Team): Observable<unknown> =>
    shard.changed$.pipe(
      startWith(undefined),
      switchMap(() => nudges$(team)),
    )
  return placement
    .teamOf$(shard.number)
    .pipe(switchMap((team) => (team[0] === placement.self ? own$(team) : follow$(team))))
}

/** Tries until it succeeds. */
const takeOver$ = (shard: Shard, team: Team, context: EntitiesContext): Observable<unknown> =>
  defer(() => {
    const { placement, bundles, scheduler, clock, patienceMs, report } = context
    let rivalEpoch = 0
    let blockedMs = 0
    let attemptMs = 0

    /** Throws unless the takeover may go on. */
    const decide = (asked: readonly Process[], votes: readonly (Vote | null)[]): Findings => {
      rivalEpoch = Math.max(...votes.map((vote) => vote?.rival ?? 0))
      const findings = findingsOf(asked, votes)
      if (rivalEpoch > 0 || absent(holdersIn(team), findings.present).length > 0) throw new Refused()
      if (findings.needed.length === 0) return findings
      const reason = `these processes do not answer: ${findings.needed.join(', ')}`
      if (blockedMs < patienceMs) throw new Blocked(reason)
      report('entities-lost', `some may continue from an older or the initial state, because ${reason}`)
      return { ...findings, former: undefined }
    }
    const attempt$ = defer(() => {
      attemptMs = scheduler.now()
      // The clock only saves a new process the attempt in which it would learn the current epoch.
      const epoch = Math.max(rivalEpoch + 1, shard.promised + 1, Math.floor(clock().wallMs))
      const step = { shard: shard.number, epoch }
      const { live } = placement
      return forkJoin(live.map((process) => bundles.ask$(process, 'promise', step))).pipe(
        switchMap((votes) => establish$(shard, step, team, decide(live, votes), context)),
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

type Findings = ReturnType<typeof findingsOf>

/** What the processes that have promised an epoch know of a shard. `needed` are those that have not, and may know a newer state. */
const findingsOf = (asked: readonly Process[], votes: readonly (Vote | null)[]) => {
  const present = asked.filter((_, i) => votes[i] !== null)
  // The newest configuration counts. Within an epoch, that is the one without the former teams.
  const configs = votes.flatMap((vote) => vote?.config ?? [])
  const [former] = configs.sort((a, b) => b.epoch - a.epoch || a.teams.length - b.teams.length)
  const copies = votes.flatMap((vote) => vote?.head ?? []).sort((a, b) => b.epoch - a.epoch || b.version - a.version)
  /** The newest copy of each branch. */
  const heads = copies.filter((head) => head === copies.find(({ branch }) => branch === head.branch))
  // A shard without a configuration is new, unless a process that has not answered knows better.
  const names = present.map(nameOf)
  const needed =
    former === undefined
      ? votes.flatMap((vote) => vote?.mayKnowMore ?? []).filter((name) => !names.includes(name))
      : former.teams.flatMap((team) => neededOf(team, present))
  return { present, former, heads, needed: [...new Set(needed)] }
}

const absent = (processes: readonly Process[], present: readonly Process[]): PeerName[] =>
  processes.filter((process) => !present.includes(process)).map(nameOf)

/** The voters for which a takeover must wait. Half of a team is enough if the other half has restarted, and so cannot vote elsewhere. */
const neededOf = (team: Team, present: readonly Process[]): PeerName[] => {
  const names = absent(team, present)
  const haveRestarted = names.every((name) => present.map(nameOf).includes(name))
  const hasMajority = 2 * names.length < team.length
  const hasHalf = 2 * names.length === team.length
  return hasMajority || (hasHalf && haveRestarted) ? [] : names
}

/** Fills both holders, has the voters accept them, and serves. Only then does it release the former teams. */
const establish$ = (
  shard: Shard,
  step: Step,
  team: Team,
  { present, former, heads }: Findings,
  { bundles, placement, report }: EntitiesContext,
): Observable<unknown> => {
  const askAll$ = <K extends 'install' | 'accept'>(processes: readonly Process[], topic: K, request: Steps[K][0]) =>
    defer(() => forkJoin(processes.map((process) => bundles.ask$(process, topic, request)))).pipe(
      tap((answers) => {
        if (answers.includes(null)) throw new Refused()
      }),
    )
  const sources = heads.filter(({ isEmpty }) => !isEmpty)
  if (sources.length > 1)
    report(
      'entities-conflict',
      'both sides of a long partition have served them; of each, the state with more changes stays',
    )
  // A takeover without a majority, or one that merges, begins a new branch.
  const continued = former !== undefined && heads.length === 1 ? heads[0] : undefined
  const branch = continued?.branch ?? `${step.epoch} ${placement.self}`
  const formerTeams = former?.teams.filter((other) => !isSameTeam(other, team)) ?? []
  const config = { ...step, teams: [team, ...formerTeams] } as const
  return concat(
    askAll$(holdersIn(team), 'install', { config, branch, sources }),
    askAll$(present, 'accept', config).pipe(tap(() => shard.serve(config))),
    formerTeams.length === 0 ? EMPTY : askAll$(present, 'accept', { ...step, teams: [team] }),
  )
}
