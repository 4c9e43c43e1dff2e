// Decides when to start a new cluster instead of joining a running one.
import { exhaustMap, filter, type Observable } from 'rxjs'
import { ofKind, perform } from '../../../lib/pure/operators.js'
import type { Exchange, Outcome } from '../rounds/exchange.js'
import { incompletePeers, knowsMember, mayBootstrap } from '../state/join-progress.js'
import type { State } from '../state/node-state.js'
import { type Seed, silentSeedMs } from '../state/peers/seeds.js'
import type { Settings } from '../state/settings.js'
import { markStarting } from '../state/starting-entry.js'

/** How long to allow for new addresses to appear in DNS or service discovery. */
const settleMs = 3000

/** How long to allow for running members to dial a restarted seed as part of their rounds. */
export const dialTimeMs = ({ roundIntervalMs }: Settings): number => Math.max(settleMs, 3 * roundIntervalMs)

/**
 * How long we delay bootstrapping when a seed belongs to another cluster. We wait because our `cluster` option may have
 * a typo, but not forever, because an unrelated node may have taken over the seed's address.
 */
const otherClusterMs = 300_000

/**
 * How long a seed's refusal keeps us from bootstrapping. If a seed rejects our certificate or its `admit` option
 * rejects us, it may only say so once a minute. This must be longer, or we could bootstrap between two refusals.
 */
const refusalLastsMs = 90_000

type BootstrapState = State<'own' | 'peers' | 'joining' | 'seeds' | 'claim' | 'writes'>

/** Bootstraps immediately if there are no seeds to wait for. */
export const joinIfAlone = (state: BootstrapState): void => {
  const { awakeMs } = state.now
  if (bootstrapMs(state, awakeMs) <= awakeMs) bootstrap(state, awakeMs)
}

/**
 * Starts a new cluster, and decides whether to wait for running members (see `awaitRunningMembers`). They only dial
 * us if we're a seed. There's no need to wait if our seeds come from a shared store or a port range, because we'd
 * already have found any members there. Setting `aloneAfterMs` also skips the wait. In any case, we finish copying the
 * peers that we've already met.
 */
export const bootstrap = (state: BootstrapState, startMs: number): void => {
  const { joining, seeds, settings, now } = state
  const listsAllMembers = seeds.isElected || seeds.others.some(({ entry }) => entry.isInRange)
  const mayBeDialled = seeds.ownSinceMs < Infinity && !listsAllMembers && settings.aloneAfterMs === undefined
  const membersDueMs = mayBeDialled ? startMs + dialTimeMs(settings) : now.awakeMs
  const awaitsMembers = now.awakeMs < membersDueMs || incompletePeers(state).length > 0
  joining.bootstrapped(awaitsMembers ? membersDueMs : undefined)
  if (awaitsMembers) markStarting(state)
}

/**
 * Returns the awake time at which we'll bootstrap a cluster if nothing changes, or `Infinity` for never. To avoid
 * creating a second cluster, all of the following must hold:
 *
 * 1. We're one of our own seeds, or the fixed seed list is empty. Other nodes leave bootstrapping to their seeds.
 * 2. We've tried every other address and ruled out a cluster there; see `mayRunCluster`.
 * 3. We've waited `settleMs`, unless all seeds are fixed addresses on this machine or a store has elected us.
 *
 * If two nodes start together, the later one reaches the earlier one in step 2, so they form a single cluster.
 * `aloneAfterMs` replaces steps 1 and 3, and the waits in step 2.
 */
export const bootstrapMs = (state: BootstrapState, startMs: number): number => {
  const { seeds, peers, joining, claim, settings } = state
  const mayBeInCluster =
    knowsMember(state) || (peers.live.size > 0 && joining.lacksReply) || claim.incumbent !== undefined
  if (!seeds.list || mayBeInCluster || seeds.others.some((seed) => mayRunCluster(state, seed))) return Infinity
  if (settings.aloneAfterMs !== undefined) return startMs + settings.aloneAfterMs
  const mayGrow = seeds.isDiscovered || seeds.list.some(({ name }) => name !== undefined)
  if (seeds.isElected || (seeds.others.length === 0 && !mayGrow)) return -Infinity
  const isOneMachine = !mayGrow && seeds.others.every(({ entry }) => entry.isLocal)
  return seeds.ownSinceMs + (isOneMachine ? 0 : settleMs)
}

/**
 * Whether a cluster might be running at a seed's address.
 *
 * A fixed list can include a machine that's switched off, so a long silence means nobody is there. A service registry
 * would stop listing such a machine, so a listed seed that stays silent is probably running but blocked by the network.
 * In that case we only rule out a cluster if the port is closed. Even then we wait first, because a network policy that
 * isn't ready also refuses connections. One timer covers all addresses, so a new address doesn't extend the wait.
 */
export const mayRunCluster = ({ now, settings, seeds }: State<'seeds'>, seed: Seed): boolean => {
  const { entry, result, refusal } = seed
  if (refusal !== undefined && now.awakeMs < refusal.lastMs + refusalLastsMs) {
    return !refusal.isOtherCluster || (!entry.isInRange && now.awakeMs - refusal.sinceMs < otherClusterMs)
  }
  if (result === undefined) return !seed.isTried || settings.aloneAfterMs === undefined
  if (result === 'member') return true
  if (result === 'joining' || (result !== 'silent' && entry.isLocal) || settings.aloneAfterMs !== undefined)
    return false
  if (!seeds.isListed(seed)) return seed.failedMs - seed.failingSinceMs < silentSeedMs
  return result !== 'closed' || seed.failedMs - seeds.firstContactMs < silentSeedMs
}

/**
 * Dials our own address when a listed seed's port seems closed. If our sidecar proxy isn't up yet, it refuses every
 * outgoing connection, which makes running seeds look closed too. Reaching any node, even ourselves, rules that out.
 */
export const probeOwnAddress = (
  outcomes$: Observable<Outcome>,
  ask: Exchange,
  state: BootstrapState,
): Observable<never> => {
  const { own, seeds, now } = state
  return outcomes$.pipe(
    ofKind('unreachable'),
    filter(({ request }) => request.to !== own.address && mayBootstrap(state) && seeds.firstContactMs === Infinity),
    filter(() => seeds.others.some((seed) => seed.result === 'closed' && seeds.isListed(seed))),
    exhaustMap(() => ask({ purpose: 'seed', to: own.address, digest: { complete: false, rows: [] }, route: 'new' })),
    ofKind('echoed'),
    perform(() => seeds.contacted(now.awakeMs)),
  )
}
