import type { PeerState } from '../../gossip/core/state/maps/peer-state.js'
import type { SimulatedCluster } from './simulated-cluster.js'

/** Returns a node's unexpired values by key, serialized for comparison. */
const liveEntries = (node: Pick<PeerState, 'entries'> | undefined, nowMs: number): Map<string, string> => {
  const live = new Map<string, string>()
  for (const entry of node?.entries ?? []) {
    if (entry.kind === 'set' && entry.deadlineMs > nowMs) live.set(entry.key, JSON.stringify(entry.value))
  }
  return live
}

/**
 * Lists the reasons a cluster hasn't converged, or returns an empty array if it has. Stops after about `most` reasons.
 * A cluster has converged when every node sees exactly the running nodes as alive, with their current generations and
 * values.
 */
export const differences = <S extends object>(cluster: SimulatedCluster<S>, most = 10): string[] => {
  const found: string[] = []
  for (const observer of cluster.names) {
    const { peers, own: self } = cluster.node(observer)
    const shown = new Set([...peers.all()].filter((peer) => peer.status === 'alive').map((peer) => peer.name))
    for (const owner of cluster.names) {
      const { name, generation } = cluster.node(owner).own
      shown.delete(name)
      if (name === self.name) continue
      const replica = peers.get(name)
      if (replica?.status !== 'alive') found.push(`${observer}: ${name} is ${replica?.status ?? 'unknown'}`)
      else if (replica.generation !== generation) found.push(`${observer}: ${name} has the wrong generation`)
      else found.push(...mapDifferences(cluster, observer, owner))
      if (found.length >= most) return found
    }
    for (const ghost of shown) found.push(`${observer}: ${ghost} is shown as alive but is not running`)
  }
  return found
}

/**
 * Compares the live values that `owner` publishes with the replica that `observer` holds. Both arguments are host
 * names, and `observer` can be any node, not just one in observer mode.
 */
export const mapDifferences = <S extends object>(
  cluster: SimulatedCluster<S>,
  observer: string,
  owner: string,
): string[] => {
  const { own } = cluster.node(owner)
  const held = liveEntries(cluster.node(observer).peers.get(own.name), cluster.time(observer).now())
  const found: string[] = []
  for (const [key, value] of liveEntries(own, cluster.time(owner).now())) {
    if (held.get(key) !== value)
      found.push(`${observer}: ${own.name}.${key} is ${held.get(key) ?? 'absent'}, not ${value}`)
    held.delete(key)
  }
  for (const key of held.keys()) found.push(`${observer}: ${own.name}.${key} is still present but should be gone`)
  return found
}
