/**
 * A node **bootstraps** a cluster if no other node can have done so:
 *
 * 1. The node is one of its seeds, or its fixed list is empty. Any other node leaves the bootstrap to its seeds.
 * 2. It has tried each other address, and none may hold a cluster: see `mayHoldCluster`.
 * 3. It has waited for `settleMs`, unless its seeds are fixed addresses of this machine.
 *
 * Of two nodes that start together, the later one always reaches the earlier one in step 2. So both bootstrap the same cluster.
 * `aloneAfterMs` replaces steps 1 and 3, and the waits in step 2.
 */
import { exhaustMap, filter, ignoreElements, type Observable, tap } from 'rxjs'
import { formatAddress } from '../lib/address.js'
import { ofKind } from '../lib/operators.js'
import type { Exchange, Outcome } from '../rounds/exchange.js'
import { knowsMember, mayBootstrap } from '../state/join-progress.js'
import type { State } from '../state/node-state.js'
import { type Seed, silentSeedMs } from '../state/peers/seeds.js'

export type BootstrapState = State<'own' | 'peers' | 'joining' | 'seeds' | 'claim'>

/** In this time, DNS and service discovery show new addresses, and running members dial a seed that has returned. */
export const settleMs = 3000

/** A seed of another cluster delays the bootstrap this long. Either `cluster` has a typo, or the address has a new user. */
const otherClusterMs = 300_000

/** A node repeats its refusal of a key only once a minute. */
const refusalLastsMs = 90_000

/** How many seeds or peers a report names. */
export const maxReportedNames = 3

/** When the node bootstraps a cluster unless something happens before, in awake time; `Infinity` for never. */
export const bootstrapMs = (state: BootstrapState, startMs: number): number => {
  const { seeds, peers, joining, claim, settings } = state
  const mayBeInCluster = knowsMember(state) || (peers.live.size > 0 && !joining.hasReply) || claim.holder !== undefined
  if (!seeds.list || mayBeInCluster || seeds.others.some((seed) => mayHoldCluster(state, seed))) return Infinity
  if (settings.aloneAfterMs !== undefined) return startMs + settings.aloneAfterMs
  const mayGrow = seeds.isDiscovered || seeds.list.some(({ name }) => name !== undefined)
  if (seeds.others.length === 0 && !mayGrow) return -Infinity
  const isOneMachine = !mayGrow && seeds.others.every(({ entry }) => entry.isLocal)
  return seeds.ownSinceMs + (isOneMachine ? 0 : settleMs)
}

/**
 * A fixed list may name a machine that is switched off, so a long silence counts as "no node". A registry drops such an address, so
 * the silence of a listed one means that the network blocks it. Only a closed port counts there, and only after a while, because a
 * network policy that is not ready refuses connections, too. That wait is the same for all addresses, so a new one cannot restart it.
 */
const mayHoldCluster = ({ now, settings, seeds }: State<'seeds'>, seed: Seed): boolean => {
  const { entry, result, refusal } = seed
  if (refusal !== undefined && now.awakeMs < refusal.lastMs + refusalLastsMs) {
    return !refusal.isOtherCluster || (!entry.isInRange && now.awakeMs - refusal.sinceMs < otherClusterMs)
  }
  if (result === undefined || result === 'member') return true
  if (result === 'joining' || (result !== 'silent' && entry.isLocal) || settings.aloneAfterMs !== undefined)
    return false
  if (!seeds.isListed(seed)) return seed.failedMs - seed.failingSinceMs < silentSeedMs
  return result !== 'closed' || seed.failedMs - seeds.firstContactMs < silentSeedMs
}

/**
 * Dials this node's own address when a listed seed seems closed. A proxy that is not up yet refuses all connections, so a closed port
 * proves nothing until the node has reached some node, at least itself.
 */
export const selfChecks = (outcomes$: Observable<Outcome>, ask: Exchange, state: BootstrapState): Observable<never> => {
  const { own, seeds, now } = state
  return outcomes$.pipe(
    ofKind('unreachable'),
    filter(({ request }) => request.to !== own.address && mayBootstrap(state) && seeds.firstContactMs === Infinity),
    filter(() => seeds.others.some((seed) => seed.result === 'closed' && seeds.isListed(seed))),
    exhaustMap(() => ask({ purpose: 'seed', to: own.address, digest: { complete: false, rows: [] }, route: 'new' })),
    ofKind('echoed'),
    tap(() => seeds.contacted(now.awakeMs)),
    ignoreElements(),
  )
}

/** Why a node that knows no member has not bootstrapped a cluster, with advice. */
export const reasonNotToBootstrap = (state: BootstrapState): string => {
  const { seeds, own } = state
  if (!seeds.list) return 'the source of "seeds" has given no list'
  const blocking = seeds.others.filter((seed) => mayHoldCluster(state, seed))
  const refusing = blocking.filter(({ refusal }) => refusal !== undefined)
  if (refusing.length > 0) {
    return `${listOf(refusing)} refuses it; correct the mismatch that "refused-by-peer" names, or remove the seed`
  }
  const unresolved = seeds.list.find(({ isUnresolved }) => isUnresolved)
  if (unresolved !== undefined) {
    return `DNS has no address for ${formatAddress(unresolved)}; correct "seeds", or let the name list nodes that are not ready`
  }
  const searching = `it has reached no member${seeds.others.length > 0 ? ` at ${listOf(seeds.others)}` : ''}`
  if (!mayBootstrap(state)) {
    return (
      `${searching}, and it bootstraps no cluster because it is not one of its own seeds; start a seed, correct "seeds", or set ` +
      '"bootstrap.aloneAfterMs" if a load balancer hides the nodes'
    )
  }
  const listed = blocking.filter((seed) => seeds.isListed(seed))
  const silent = listed.filter(({ result }) => result !== 'closed')
  if (silent.length > 0) {
    return (
      `a cluster may run at ${listOf(silent)}, which is listed but does not answer; let firewalls and network policies pass this ` +
      'port, remove the address from the list, or set "bootstrap.aloneAfterMs"'
    )
  }
  return listed.length > 0 && seeds.firstContactMs === Infinity
    ? `${searching}, and it cannot even connect to its own address ${formatAddress(own.address)}; check its proxy, and "advertise"`
    : `${searching}, and it is too early to bootstrap a cluster`
}

const listOf = (seeds: readonly Seed[]): string => {
  const named = seeds
    .slice(0, maxReportedNames)
    .map(({ address, entry: { name } }) => formatAddress(address) + (name === undefined ? '' : ` (${name})`))
  return named.join(', ') + (seeds.length > named.length ? ` and ${seeds.length - named.length} more` : '')
}
