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
  switchMap,
  takeWhile,
  tap,
  timer,
} from 'rxjs'
import { formatAddress } from '../lib/address.js'
import { formatDuration } from '../lib/clock.js'
import type { Merged } from '../replication/incoming-deltas.js'
import type { Request } from '../rounds/exchange.js'
import { type DigestState, largestDigest } from '../state/digests/digest.js'
import { awaitedPeers, knowsMember, mayFound } from '../state/join-progress.js'
import type { State } from '../state/node-state.js'
import { type Seed, silentSeedMs } from '../state/peers/seeds.js'

type JoinState = DigestState & State<'joining' | 'seeds' | 'claim'>

/** A node waits this long before it founds a cluster across machines, because DNS and service discovery show new addresses late. */
const settleMs = 3000

/** A seed of another cluster delays the founding this long. Either `cluster` has a typo, or the address has a new user. */
const otherClusterMs = 300_000

/** Longer than any founding by the default rule takes, so that a healthy start reports nothing. */
export const firstReportMs = 15_000
export const reportIntervalMs = 60_000

/** How many seeds a report names. */
const maxReportedSeeds = 3

/**
 * Decides when this node has joined. There are two ways.
 *
 * It **finds** the cluster: a member that has joined replies, the reply leaves no peer unknown, and this node has all values that
 * existed then. Nodes that are joining themselves do not count, because two new nodes may meet beside a running cluster.
 *
 * It **founds** a cluster, if no other node can have done so:
 *
 * 1. The node is one of its seeds, or its fixed list is empty. Any other node leaves the founding to its seeds.
 * 2. It has tried each other address. There it met a joining node, a closed port of this machine, or silence for `silentSeedMs`.
 * 3. No seed refuses it.
 * 4. It has waited for `settleMs`, unless its seeds are fixed addresses of this machine.
 *
 * Of two nodes that start together, the later one always reaches the earlier one in step 2. So both found the same cluster.
 * `aloneAfterMs` replaces steps 1 and 4, and the wait in step 2.
 *
 * Emits `joined` once, and completes. A node that has no seed to wait for has joined from the start: see `foundsAtOnce`.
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
  const founded$ = steps$.pipe(
    map(() => foundingMs(state, startMs)),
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
  return merge(found$, founded$, reports$.pipe(ignoreElements())).pipe(
    take(1),
    tap(() => {
      state.joining.hasJoined = true
      state.joining.awaited.clear()
    }),
    map(() => ({ kind: 'joined' })),
  )
}

/** Whether a node that has just started has nobody to wait for. */
export const foundsAtOnce = (state: JoinState): boolean => foundingMs(state, state.now.awakeMs) <= state.now.awakeMs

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
export const recordJoinProgress = ({ joining, peers }: State<'joining' | 'peers'>, merged: Merged): void => {
  const { message, request } = merged
  if (joining.hasJoined || message.type !== 'reply' || request?.purpose === 'probe') return
  joining.hasReply = true
  if (message.isJoining === true) {
    if (joining.member === message.sender.name) joining.member = undefined
    return
  }
  joining.member = message.sender.name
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

/** When the node founds a cluster unless something happens before, in awake time; `Infinity` for never. */
const foundingMs = (state: JoinState, startMs: number): number => {
  const { seeds, peers, joining, claim, settings } = state
  const mayBeInCluster = knowsMember(state) || (peers.live.size > 0 && !joining.hasReply) || claim.holder !== undefined
  if (!seeds.hasList || mayBeInCluster || seeds.others.some((seed) => mayHoldCluster(state, seed))) return Infinity
  if (settings.aloneAfterMs !== undefined) return startMs + settings.aloneAfterMs
  if (seeds.others.length === 0 && !seeds.mayGrow) return -Infinity
  const isOneMachine = !seeds.mayGrow && seeds.others.every(({ isLocal }) => isLocal)
  return seeds.ownSinceMs + (isOneMachine ? 0 : settleMs)
}

const mayHoldCluster = (
  { now, settings }: State,
  { result, failingMs, refusal, isInRange, isLocal }: Seed,
): boolean => {
  if (refusal !== undefined && now.awakeMs < refusal.untilMs) {
    return !refusal.isOtherCluster || (!isInRange && now.awakeMs - refusal.sinceMs < otherClusterMs)
  }
  if (result === undefined || result === 'member') return true
  if (result === 'joining' || (result === 'unreachable' && isLocal)) return false
  return settings.aloneAfterMs === undefined && failingMs < silentSeedMs
}

const reasonToWait = (state: JoinState): string => {
  const { seeds } = state
  if (knowsMember(state)) {
    const names = awaitedPeers(state).slice(0, maxReportedSeeds).join(', ') || 'its peers'
    return `it has found the cluster, and still fetches the values of ${names}`
  }
  if (!seeds.hasList) return 'the source of "seeds" has given no list'
  const refusing = seeds.others.filter((seed) => seed.refusal !== undefined && mayHoldCluster(state, seed))
  if (refusing.length > 0) {
    return `${listOf(refusing)} refuses it; correct the mismatch that "refused-by-peer" names, or remove the seed`
  }
  const searching = `it has reached no member${seeds.others.length > 0 ? ` at ${listOf(seeds.others)}` : ''}`
  return mayFound(state)
    ? `${searching}, and it is too early to found a cluster`
    : `${searching}, and it founds no cluster because it is not one of its own seeds; start a seed, correct "seeds", or set ` +
        '"bootstrap.aloneAfterMs" if a load balancer hides the nodes'
}

const listOf = (seeds: readonly Seed[]): string => {
  const named = seeds
    .slice(0, maxReportedSeeds)
    .map(({ address, name }) => formatAddress(address) + (name === undefined ? '' : ` (${name})`))
  return named.join(', ') + (seeds.length > named.length ? ` and ${seeds.length - named.length} more` : '')
}
