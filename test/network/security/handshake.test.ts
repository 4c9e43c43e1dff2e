import { generateKey } from '../../../src/network/security/key.js'
import { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'

let cluster: SimulatedCluster
let sent: string[]

beforeEach(() => {
  cluster = new SimulatedCluster({ options: { encryptionKeys: [generateKey()] } })
  sent = []
  cluster.network.tap(({ type }, from, to) => sent.push(`${from.host}>${to.host} ${type}`))
})

const refusals = (): string[] => sent.filter((line) => line.endsWith('refusal'))

test('the first contact with a seed takes one more round trip, and neither node reports it', () => {
  const reported: unknown[] = []
  for (const node of cluster.startMany(['a', 'b'])) node.diagnostics$.subscribe((one) => reported.push(one))
  cluster.advanceBy(2000)
  expect(sent.slice(0, 4)).toEqual(['b>a digest', 'a>b refusal', 'b>a digest', 'a>b reply'])
  expect(reported).toEqual([])
})

test('peers that know each other only from gossip need no handshake', () => {
  cluster.startMany(Array.from({ length: 20 }, (_, i) => `n${i}`))
  cluster.advanceBy(5000)
  sent = []
  cluster.advanceBy(30_000)
  expect(sent.length).toBeGreaterThan(1000)
  expect(refusals()).toEqual([])
})

test('an observer needs one handshake for all its requests', () => {
  cluster.start('a')
  const observer = cluster.start('b', { options: { observer: true } })
  cluster.advanceBy(10_000)
  expect(observer.peers.size).toBe(1)
  expect(refusals()).toHaveLength(1)
})

test.each([-3_600_000, 0, 3_600_000])(
  'a restarted node without seeds is found, with its clock off by %i ms',
  (clockOffsetMs) => {
    cluster.startMany(['a', 'b', 'c'])
    cluster.advanceBy(5000)
    cluster.crash('c')
    const restarted = cluster.start('c', { seeds: [], clockOffsetMs })
    expect(cluster.runUntil(() => restarted.peers.size === 2, 5000)).toBeDefined()
  },
)

test('a distant node keeps its name, because the probe of its rival needs no handshake', () => {
  cluster.startMany(['a', 'b'])
  cluster.advanceBy(5000)
  cluster.network.setLink('copy', 'b', { latencyMs: 350 })
  cluster.network.setLink('b', 'copy', { latencyMs: 350 })
  cluster.start('copy', { options: { name: 'b:7000' } })
  cluster.advanceBy(30_000)
  expect(cluster.names).toEqual(['a', 'b'])
})

test('a node does not repeat its digest for a responder that it does not admit', () => {
  cluster.start('a')
  cluster.start('b', { options: { admit: () => false } })
  cluster.advanceBy(2000)
  expect(sent.slice(0, 3)).toEqual(['b>a digest', 'a>b refusal', 'b>a refusal'])
})

test('a seed whose fast clock was corrected answers an observer that it cannot dial', () => {
  cluster.start('a', { clockOffsetMs: 3_600_000 })
  cluster.advanceBy(1000)
  cluster.time('a').step(-3_600_000)
  const observer = cluster.start('b', { options: { observer: true, advertise: 'nowhere:7000' } })
  cluster.advanceBy(2000)
  expect(observer.peers.size).toBe(1)
})

test.each([
  [19_000, 1],
  [21_000, 0],
])('a refusal that arrives after %i ms leads to %i peers, because digests expire', (latencyMs, peers) => {
  cluster.network.setLink('a', 'b', { latencyMs })
  cluster.startMany(['a', 'b'])
  cluster.advanceBy(90_000)
  expect(cluster.gossip('b').peers.size).toBe(peers)
})
