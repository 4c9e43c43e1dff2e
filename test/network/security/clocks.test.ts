// The handshake compares clocks to choose where its answer goes. Nodes with wrong clocks must still find each other.
import { generateKey } from '../../../src/network/security/key.js'
import { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'

const hourMs = 3_600_000
let cluster: SimulatedCluster
let reported: string[]

beforeEach(() => {
  cluster = new SimulatedCluster({ options: { encryptionKeys: [generateKey()] } })
  reported = []
  for (const node of cluster.startMany(['a', 'b'])) node.diagnostics$.subscribe(({ kind }) => reported.push(kind))
  cluster.advanceBy(5000)
})

test('a second process with the name of a live node stops, although its clock is ahead', () => {
  cluster.start('copy', { clockOffsetMs: hourMs, options: { name: 'b:7000' } })
  cluster.advanceBy(30_000)
  expect(cluster.names).toEqual(['a', 'b'])
})

test('a node whose clock is behind joins after each restart, without a warning', () => {
  cluster.start('c', { clockOffsetMs: -hourMs })
  cluster.advanceBy(3000)
  const restarted = cluster.restart('c', -hourMs)
  cluster.advanceBy(3000)
  expect(restarted.peers.size).toBe(2)
  expect(reported).toEqual([])
})

test('a node with a slow clock and a wrong advertised address reports its seed, which treats it as a recording', () => {
  const node = cluster.start('c', { clockOffsetMs: -hourMs, options: { advertise: 'nowhere:7000' } })
  const kinds: string[] = []
  node.diagnostics$.subscribe(({ kind }) => kinds.push(kind))
  cluster.advanceBy(30_000)
  expect(kinds).toEqual(['unreachable', 'not-joined'])
  expect(reported).toEqual([])
})

test('a node whose clock is a day behind joins a cluster with keys, and other nodes can join it', () => {
  cluster.advanceBy(60_000)
  const late = cluster.start('c', { clockOffsetMs: -86_400_000 })
  expect(cluster.runUntil(() => late.peers.size === 2, 5000)).toBeDefined()
  const next = cluster.start('d', { seeds: ['c'] })
  expect(cluster.runUntil(() => next.peers.size === 3, 5000)).toBeDefined()
  const failures: unknown[] = []
  for (const name of cluster.names) cluster.gossip(name).failures$.subscribe((failure) => failures.push(failure))
  cluster.advanceBy(60_000)
  expect(failures).toEqual([])
})
