import { BehaviorSubject } from 'rxjs'
import { generateKey } from '../../../src/network/security/key.js'
import { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'

const key = generateKey()

/**
 * The events of a cluster with losses, a crash, a partition, a restart and a departure.
 *
 * A handshake changes the timing, so the nodes join and restart unencrypted. In between they encrypt with `sendingKey`.
 */
const eventsWith = (sendingKey: string, seed: number): readonly string[] => {
  const keys = new BehaviorSubject(['plain', key])
  const link = { latencyMs: 5, jitterMs: 20, loss: 0.1 }
  const cluster = new SimulatedCluster({ seed, link, options: { encryptionKeys: keys } })
  const events: string[] = []
  const watch = (name: string): void => {
    const node = cluster.prepare(name)
    const record = (event: object): number => events.push(`${cluster.scheduler.now()} ${name} ${JSON.stringify(event)}`)
    node.membership$.subscribe(record)
    node.updates$.subscribe(record)
    cluster.run(name)
  }
  const write = (): void => {
    for (const name of cluster.names) cluster.gossip(name).set('at', cluster.scheduler.now())
    cluster.advanceBy(1000)
  }
  for (const name of ['a', 'b', 'c', 'd', 'e', 'f']) watch(name)
  cluster.advanceBy(5000)
  keys.next([...new Set([sendingKey, 'plain', key, generateKey()])])
  for (let i = 0; i < 10; i++) write()
  cluster.crash('c')
  cluster.network.partition(['a', 'b'])
  for (let i = 0; i < 20; i++) write()
  cluster.network.heal()
  cluster.leave('d')
  for (let i = 0; i < 10; i++) write()
  keys.next(['plain', key])
  watch('c')
  for (let i = 0; i < 10; i++) write()
  return events
}

test.each([1, 2, 3])('a cluster does exactly the same with and without encryption (seed %i)', (seed) => {
  const plain = eventsWith('plain', seed)
  expect(plain.length).toBeGreaterThan(500)
  expect(eventsWith(key, seed)).toEqual(plain)
})
