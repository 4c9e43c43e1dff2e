import { formatAddress } from '../../../lib/pure/address.js'
import { awaitedPeers, knowsMember, mayBootstrap } from '../state/join-progress.js'
import type { State } from '../state/node-state.js'
import type { Seed } from '../state/peers/seeds.js'
import { mayRunCluster } from './bootstrap.js'

const maxReportedNames = 3

/** Explains why this node hasn't joined yet, and what to do about it. */
export const reasonToWait = (state: State<'own' | 'peers' | 'joining' | 'seeds'>): string => {
  const { seeds, own } = state
  if (knowsMember(state)) {
    const names = awaitedPeers(state).slice(0, maxReportedNames).join(', ') || 'its peers'
    return `it has found the cluster, but is still fetching values from ${names}`
  }
  if (!seeds.list) return 'the "seeds" source has not provided a list yet'
  const blocking = seeds.others.filter((seed) => mayRunCluster(state, seed))
  const refusing = blocking.filter(({ refusal }) => refusal !== undefined)
  if (refusing.length > 0) {
    return `${listOf(refusing)} rejected it; fix the mismatch described in the "refused-by-peer" diagnostic, or remove the seed`
  }
  const unresolved = seeds.list.find(({ isUnresolved }) => isUnresolved)
  if (unresolved !== undefined) {
    return `DNS has no address for ${formatAddress(unresolved)}; fix "seeds", or configure the DNS name to include nodes that are not ready yet`
  }
  const searching = `it has not reached any member${seeds.others.length > 0 ? ` at ${listOf(seeds.others)}` : ''}`
  if (seeds.isArbitrated) {
    return `${searching}, although the store lists running members; open the port in your firewalls, and check "advertise" on those members`
  }
  if (!mayBootstrap(state)) {
    return (
      `${searching}, and it cannot start a new cluster because it is not one of its own seeds; if this node should be a seed, check "host" and "port" (in a container, "host" must be "0.0.0.0"); ` +
      'otherwise start a seed, fix "seeds", or set "bootstrap.aloneAfterMs" if the nodes are behind a load balancer'
    )
  }
  const listed = blocking.filter((seed) => seeds.isListed(seed))
  const silent = listed.filter(({ result }) => result !== 'closed')
  if (silent.length > 0) {
    return (
      `a cluster may be running at ${listOf(silent)}, which is listed but does not answer; open the port in your firewalls and network ` +
      'policies, or if that machine is gone, remove it from the seed list (for example with "kubectl delete node") or set "bootstrap.aloneAfterMs"'
    )
  }
  return listed.length > 0 && seeds.firstContactMs === Infinity
    ? `${searching}, and it cannot even connect to its own address ${formatAddress(own.address)}; check its proxy and the "advertise" option`
    : `${searching}, and it is too early to bootstrap a cluster`
}

const listOf = (seeds: readonly Seed[]): string => {
  const named = seeds
    .slice(0, maxReportedNames)
    .map(({ address, entry: { name } }) => formatAddress(address) + (name === undefined ? '' : ` (${name})`))
  return named.join(', ') + (seeds.length > named.length ? ` and ${seeds.length - named.length} more` : '')
}
