import { takeWhile, timer } from 'rxjs'
import type { Gossip } from '../../../../src/gossip/index.js'
import { seededRandom } from '../../../../src/lib/random.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { Dice } from '../simulation/dice.js'

/** Calls `flipped` if the observer sees a peer stop being ready, although that peer is neither draining nor gone. */
const watchReadiness = (observer: Gossip, flipped: () => void): void => {
  const wasReady = new Set<string>()
  observer.peers$.subscribe((peers) => {
    for (const { name, generation, status, isReady, isDraining } of peers.values()) {
      const id = `${name} ${generation}`
      if (isReady) wasReady.add(id)
      else if (wasReady.has(id) && status === 'alive' && !isDraining) flipped()
    }
  })
}

/**
 * Restarts a cluster's only seed and starts new nodes, while the members keep rewriting their keys over slow links. The
 * new nodes may know each other's addresses. Returns the properties that the history violates.
 */
export const startViolations = (seed: number): string[] => {
  const dice = new Dice(seededRandom(seed))
  const cluster = new SimulatedCluster({ seed, link: { latencyMs: dice.magnitude(1, 20) } })
  const violations = new Set<string>()
  const flipped = (): void => void violations.add('a peer that was seen as ready stays ready')
  const newHosts = Array.from({ length: dice.between(0, 3) }, (_, i) => `new${i}`)
  cluster.start('seed', { seeds: ['seed'] })
  const members = Array.from({ length: dice.between(1, 3) }, (_, i) => {
    const host = `member${i}`
    const gossip = cluster.start(host, { seeds: ['seed'] })
    const keys = dice.magnitude(1, 100)
    // Rewriting a key moves it to the end of the map, so a partial copy can lack it.
    timer(0, dice.between(700, 3000), cluster.time(host)).subscribe((turn) => {
      for (let key = 0; key < keys; key++) gossip.set(`key:${key}`, `${turn}`.padEnd(200))
    })
    watchReadiness(gossip, flipped)
    return { host, gossip, keys }
  })
  cluster.advanceBy(dice.between(4000, 5000))
  for (const { host } of members)
    for (const to of ['seed', ...newHosts])
      if (dice.chance(0.6)) cluster.network.setLink(host, to, { bytesPerSecond: dice.magnitude(50_000, 400_000) })

  const started: Gossip[] = []
  const start = (host: string, seeds: readonly string[]): void => {
    const gossip = cluster.prepare(host, { seeds })
    // Values that precede the node's own `starting` entry take several messages to copy.
    if (dice.chance(0.3)) for (let key = 0; key < 40; key++) gossip.set(`own:${key}`, 'x'.repeat(200))
    const lacksKeys = (): boolean => members.some(({ gossip: { name }, keys }) => gossip.entries(name).size < keys)
    watchReadiness(gossip, flipped)
    gossip.status$.pipe(takeWhile((status) => status !== 'ready', true)).subscribe((status) => {
      if (status === 'ready' && lacksKeys()) violations.add("a ready node has every running member's keys")
    })
    cluster.run(host)
    for (const observer of [...started, ...members.map((member) => member.gossip)])
      observer.peers$.subscribe((peers) => {
        const peer = peers.get(`${host}:7000`)
        const isSeenAsReady = peer?.isReady === true && peer.generation === cluster.node(host).own.generation
        if (isSeenAsReady && lacksKeys()) violations.add('no node is seen as ready before it has the keys')
      })
    started.push(gossip)
  }
  if (dice.chance(0.5)) cluster.leave('seed')
  else cluster.crash('seed')
  cluster.advanceBy(dice.magnitude(100, 5000))
  start('seed', ['seed'])
  for (const host of newHosts) {
    cluster.advanceBy(dice.magnitude(1, 3000))
    start(host, dice.chance(0.5) ? ['seed'] : ['seed', ...newHosts])
  }
  const isReady = (node: Gossip): boolean =>
    node.status === 'ready' && members.every(({ gossip }) => gossip.peers.get(node.name)?.isReady === true)
  if (cluster.runUntil(() => started.every(isReady), 12_000) === undefined)
    violations.add('every node is ready, and seen as ready, within 12 s')
  return [...violations]
}
