import {
  distinctUntilChanged,
  EMPTY,
  take,
  filter,
  ignoreElements,
  map,
  merge,
  NEVER,
  type Observable,
  of,
  type SchedulerLike,
  startWith,
  switchMap,
  takeWhile,
  tap,
  timer,
} from 'rxjs'
import { formatDuration } from '../lib/clock.js'
import type { Merged } from '../replication/incoming-deltas.js'
import type { Request } from '../rounds/exchange.js'
import { type DigestState, largestDigest } from '../state/digests/digest.js'
import { awaitedPeers, knowsMember } from '../state/join-progress.js'
import type { State } from '../state/node-state.js'
import { bootstrapMs, maxReportedNames, reasonNotToBootstrap, settleMs } from './bootstrap.js'

type JoinState = DigestState & State<'joining' | 'seeds' | 'claim'>

/** Longer than a bootstrap takes behind the DNS cache of Kubernetes (30 s), so that a healthy start warns of nothing. */
export const firstReportMs = 45_000
export const reportIntervalMs = 60_000

/**
 * Decides when this node has joined. There are two ways.
 *
 * It **finds** the cluster: a member that has joined replies, the reply leaves no peer unknown, and this node has all values that
 * existed then. Nodes that are joining themselves do not count, because two new nodes may meet beside a running cluster.
 *
 * It **bootstraps** a cluster by the rules in `bootstrap.ts`.
 *
 * Emits `joined` once, and completes. A node that has no seed to wait for has joined from the start: see `joinIfAlone`.
 *
 * @param steps$ Emits after each input, which may have changed the seeds or the peers.
 */
export const joining = (
  merged$: Observable<Merged>,
  steps$: Observable<unknown>,
  state: JoinState,
  scheduler: SchedulerLike,
): Observable<{ readonly kind: 'joined' }> => {
  const startMs = scheduler.now()
  const found$ = merged$.pipe(filter((merged) => completesView(state, merged)))
  const bootstrapped$ = steps$.pipe(
    map(() => bootstrapMs(state, startMs)),
    distinctUntilChanged(),
    switchMap((atMs) =>
      atMs === Infinity ? NEVER : atMs <= scheduler.now() ? of(0) : timer(atMs - scheduler.now(), scheduler),
    ),
  )
  const reports$ = timer(firstReportMs, reportIntervalMs, scheduler).pipe(
    map(() => `this node has not joined after ${formatDuration(scheduler.now() - startMs)}: ${reasonToWait(state)}`),
    tap((message) => state.journal.report({ kind: 'not-joined', message })),
  )
  if (state.joining.hasJoined) return EMPTY
  return merge(found$, bootstrapped$, reports$.pipe(ignoreElements())).pipe(
    take(1),
    tap(() => join(state)),
    map(() => ({ kind: 'joined' })),
  )
}

/** Lets a node that has just started join, if it has nobody to wait for. */
export const joinIfAlone = (state: JoinState): void => {
  if (bootstrapMs(state, state.now.awakeMs) <= state.now.awakeMs) join(state)
}

const join = ({ joining, seeds, settings }: JoinState): void => {
  joining.hasJoined = true
  joining.awaited.clear()
  const isSoleSeed = seeds.others.length === 0 && seeds.ownSinceMs < Infinity
  joining.awaitsMembers &&= isSoleSeed && settings.aloneAfterMs === undefined
}

/**
 * A sole seed has nobody to ask, so it joins at once, although it may have restarted beside running members. These dial it within
 * `settleMs`. Emits when that time is over, and the node has the values that it had heard of by then.
 */
export const membersOfSoleSeed = (
  steps$: Observable<unknown>,
  state: JoinState,
  scheduler: SchedulerLike,
): Observable<{ readonly kind: 'members-known' }> => {
  const { joining } = state
  if (!joining.awaitsMembers) return EMPTY
  return timer(settleMs, scheduler).pipe(
    tap(() => {
      joining.awaitsMembers &&= joining.hasJoined // a later join has waited long enough
      if (joining.awaitsMembers) awaitHeardVersions(state)
    }),
    filter(() => joining.awaitsMembers),
    switchMap(() => steps$.pipe(startWith(undefined))),
    filter(() => awaitedPeers(state).length === 0),
    take(1),
    tap(() => (joining.awaitsMembers = false)),
    map(() => ({ kind: 'members-known' })),
  )
}

/**
 * The further exchanges of a joining node, which does not wait for its rounds: after a reply that may lack further peers, and after the last
 * pull. The reply to the last one lets the node join.
 */
export const joinRequests = (merged$: Observable<Merged>, state: JoinState): Observable<Request> =>
  merged$.pipe(
    takeWhile(() => !state.joining.hasJoined),
    filter(({ message, request, hasAllPeers }) =>
      message.type === 'deltas'
        ? message.pull !== undefined && state.offers.size === 0
        : request !== undefined && request.purpose !== 'probe' && !hasAllPeers,
    ),
    map(({ message }) => ({ purpose: 'peer', to: message.sender.address, digest: largestDigest(state) })),
  )

/** Records which member has replied and which values it has, before the node answers the reply. */
export const recordJoinProgress = (state: State<'joining' | 'peers'>, merged: Merged): void => {
  const { joining } = state
  const { message, request } = merged
  if (joining.hasJoined || message.type !== 'reply' || request?.purpose === 'probe') return
  joining.hasReply = true
  if (message.isJoining === true) {
    if (joining.member === message.sender.name) joining.member = undefined
    return
  }
  joining.member = message.sender.name
  awaitHeardVersions(state)
}

const awaitHeardVersions = ({ joining, peers }: State<'joining' | 'peers'>): void => {
  for (const { name, generation, heardVersion } of peers.behind()) {
    if (!joining.awaited.has(name)) joining.awaited.set(name, { generation, version: heardVersion })
  }
}

/** Whether this node has the state of a member after this message. */
const completesView = (state: JoinState, { message, hasAllPeers }: Merged): boolean =>
  hasAllPeers &&
  state.joining.member === message.sender.name &&
  awaitedPeers(state).length === 0 &&
  state.claim.holder === undefined

const reasonToWait = (state: JoinState): string => {
  if (!knowsMember(state)) return reasonNotToBootstrap(state)
  const names = awaitedPeers(state).slice(0, maxReportedNames).join(', ') || 'its peers'
  return `it has found the cluster, and still fetches the values of ${names}`
}
