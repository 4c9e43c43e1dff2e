import type { Gossip } from '../../../../src/gossip/index.js'
import { seededRandom } from '../../../../src/lib/random.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { Dice } from '../simulation/dice.js'

/**
 * Has a new node copy from another new node, whose own copy is partial because the writer has just rewritten its keys.
 * Random starts almost never line up this way. Returns the properties that the history violates.
 */
export const joinViolations = (seed: number): string[] => {
  const dice = new Dice(seededRandom(seed))
  const cluster = new SimulatedCluster({ seed, encode: true })
  const writer = cluster.start('writer', { seeds: ['writer', 'first'] })
  const member = cluster.start('member', { seeds: ['writer'] })
  const keys = dice.between(80, 120)
  const renewAll = (): void => {
    for (let key = 0; key < keys; key++) writer.set(`lease:${key}`, 'x'.repeat(200), { ttlMs: 60_000 })
  }
  renewAll()
  cluster.runUntil(() => member.status === 'ready', 20_000)
  cluster.advanceBy(4000)
  const bytesPerSecond = dice.between(60_000, 140_000)
  for (const to of ['member', 'first', 'second']) cluster.network.setLink('writer', to, { bytesPerSecond })

  const counts: number[] = []
  const start = (host: string, seeds: readonly string[]): Gossip => {
    const gossip = cluster.start(host, { seeds })
    gossip.status$.subscribe((status) => {
      if (status === 'ready') counts.push(gossip.entries(writer.name).size)
    })
    return gossip
  }
  // The writer dials the first node, which therefore gets values before any member has replied to it.
  const first = start('first', ['first', 'second'])
  let isDialled = false
  cluster.network.tap((_, from, to) => {
    isDialled ||= from.host === 'writer' && to.host === 'first'
  })
  cluster.runUntil(() => isDialled, 10_000, 1)
  renewAll()
  cluster.runUntil(() => first.entries(writer.name).size > 0, 10_000, 1)
  start('second', ['first', 'member'])
  if (cluster.runUntil(() => counts.length === 2, 8000) === undefined) return ['both nodes are ready within 8 s']
  return counts.every((count) => count === keys) ? [] : ["a ready node has every running member's keys"]
}
