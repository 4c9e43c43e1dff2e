import { BehaviorSubject } from 'rxjs'
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'

test('100 nodes rotate a key under 50 writes/s with no failures or diagnostics, and converge within a second', () => {
  const oldKey = generateKey()
  const newKey = generateKey()
  const cluster = new SimulatedCluster({ link: { latencyMs: 1, jitterMs: 2 } })
  const names = Array.from({ length: 100 }, (_, i) => `n${i}`)
  const keysOf = names.map(() => new BehaviorSubject([oldKey]))
  const gossips = names.map((name, i) => cluster.start(name, { options: { encryptionKeys: keysOf[i]! } }))
  expect(cluster.runUntil(() => gossips.every(({ peers }) => peers.size === 99), 30_000)).toBeDefined()
  cluster.advanceBy(5000)

  const problems: unknown[] = []
  for (const gossip of gossips) {
    gossip.diagnostics$.subscribe((diagnostic) => problems.push(diagnostic))
    gossip.failures$.subscribe((failure) => problems.push(failure))
  }
  let written = 0
  for (const step of [[oldKey, newKey], [newKey, oldKey], [newKey]]) {
    cluster.advanceBy(1000)
    for (const keys of keysOf) {
      keys.next(step)
      gossips[++written % 100]!.set('count', written)
      cluster.advanceBy(20)
    }
  }
  const agree = (): boolean =>
    gossips.every((one) =>
      gossips.every((other) => one === other || other.value(one.name, 'count') === one.get('count')),
    )
  expect(cluster.runUntil(agree, 1000)).toBeDefined()
  expect(problems).toEqual([])
})
