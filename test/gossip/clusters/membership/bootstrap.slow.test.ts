import type { Gossip } from 'grapevine-rx'
import { SimulatedCluster } from 'grapevine-rx/testing'

const link = { latencyMs: 2, jitterMs: 3, loss: 0.01 }
const hostsOf = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`)
const below = ({ random }: SimulatedCluster, limit: number): number => Math.floor(random() * limit)

/**
 * Starts pods behind one DNS name, at random times within `spreadMs`. A pod appears in DNS up to 2 s after it starts,
 * and about one in four gets its network up to 5 s late.
 *
 * Returns the pods that became ready without knowing a node that had joined earlier. Such a pod would be a second owner
 * of that node's keys.
 */
const startPods = (cluster: SimulatedCluster, hosts: readonly string[], spreadMs: number): string[] => {
  const { scheduler, network } = cluster
  const listed = [...cluster.names]
  const joined = listed.map((host) => ({ host, atMs: -Infinity }))
  const offline = new Set<string>()
  const secondOwners: string[] = []
  const connect = (): void => network.partition(...[...offline].map((host) => [host]))
  const judge = (host: string, pod: Gossip): void => {
    // Allow 500 ms for news of a recently joined pod to spread.
    const earlier = joined.filter(({ atMs }, i) => i === 0 || atMs < scheduler.now() - 500)
    if (earlier.some((other) => !pod.peers.has(`${other.host}:7000`))) secondOwners.push(host)
    joined.push({ host, atMs: scheduler.now() })
  }
  const start = (host: string): void => {
    if (below(cluster, 4) === 0) offline.add(host)
    connect()
    scheduler.schedule(() => offline.delete(host) && connect(), below(cluster, 5000))
    scheduler.schedule(() => listed.push(host) && network.setDns('pods', listed), below(cluster, 2000))
    const pod = cluster.start(host, { seeds: ['pods'] })
    pod.status$.subscribe((status) => status === 'ready' && judge(host, pod))
  }
  network.setDns('pods', listed)
  const size = listed.length + hosts.length
  for (const host of hosts) scheduler.schedule(() => start(host), below(cluster, spreadMs))
  expect(cluster.runUntil(() => joined.length === size, 30_000)).toBeDefined()
  return secondOwners
}

test('pods that start in pairs alongside a running cluster never become duplicate owners (500 pods)', () => {
  const secondOwners = Array.from({ length: 250 }, (_, seed) => {
    const cluster = new SimulatedCluster({ seed, link })
    cluster.startMany(hostsOf('old', 1 + (seed % 3)))
    cluster.advanceBy(2000)
    return startPods(cluster, hostsOf('new', 2), 500).map((host) => `seed ${seed}: ${host}`)
  })
  expect(secondOwners.flat()).toEqual([])
})

test('cold starts of two to six pods never produce duplicate owners (200 runs)', () => {
  const secondOwners = Array.from({ length: 200 }, (_, seed) => {
    const cluster = new SimulatedCluster({ seed, link })
    const spreadMs = [1, 1000, 8000][seed % 3]!
    return startPods(cluster, hostsOf('pod', 2 + (seed % 5)), spreadMs).map((host) => `seed ${seed}: ${host}`)
  })
  expect(secondOwners.flat()).toEqual([])
})

test("a new node copies its busy peers' existing values before it becomes ready or appears in their `peers`", () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 2, jitterMs: 2 } })
  const old = cluster.startMany(['a', 'b', 'c'])
  for (let i = 0; i < 9000; i++) {
    for (const node of old) node.set(`user-${i}`, 'x'.repeat(100))
    if (i % 100 === 0) cluster.advanceBy(1000)
  }
  cluster.advanceBy(10_000)
  for (const name of ['d', 'e', 'f', 'g', 'h']) {
    const node = cluster.start(name, { seeds: ['a'] })
    let atJoin: unknown
    node.status$.subscribe((status) => {
      const values = old.flatMap((peer) => [...node.entries(peer.name).keys()]).filter((key) => key !== 'load').length
      if (status === 'ready') atJoin = { values, knownTo: old.filter(({ peers }) => peers.has(node.name)).length }
    })
    for (let i = 0; i < 300; i++) {
      old[i % 3]!.set('load', i)
      cluster.advanceBy(10)
    }
    expect(atJoin).toEqual({ values: 27_000, knownTo: 0 })
    expect(old.map(({ peers }) => peers.has(node.name))).toEqual([true, true, true])
  }
})

test.each([
  ['a different encryption key never bootstraps', { encryptionKeys: [Buffer.alloc(32).toString('base64')] }, undefined],
  ['a different cluster name bootstraps after 5 minutes', { cluster: 'other' }, 300_000],
])('a node whose seed has %s', (_, options, afterMs) => {
  const cluster = new SimulatedCluster()
  cluster.start('other', { options })
  const a = cluster.start('a', { seeds: ['a', 'other'] })
  const tookMs = cluster.runUntil(() => a.status === 'ready', 600_000)
  expect(tookMs && Math.round(tookMs / 10_000) * 10_000).toBe(afterMs)
})

test('if a seed refuses a node and then goes silent, the node waits 90 s before bootstrapping', () => {
  const cluster = new SimulatedCluster()
  cluster.start('other', { options: { cluster: 'other' } })
  const a = cluster.start('a', { seeds: ['a', 'other'] })
  cluster.advanceBy(5000)
  cluster.pause('other')
  const tookMs = cluster.runUntil(() => a.status === 'ready', 200_000)
  expect(tookMs && Math.round(tookMs / 10_000) * 10_000).toBe(90_000)
})

test("a node that can't join reports not-joined after 45 s, then once a minute", () => {
  const cluster = new SimulatedCluster()
  const seconds: number[] = []
  cluster.start('worker', { seeds: ['nowhere'] }).diagnostics$.subscribe(({ kind }) => {
    if (kind === 'not-joined') seconds.push(Math.floor(cluster.scheduler.now() / 1000))
  })
  cluster.advanceBy(180_000)
  expect(seconds).toEqual([45, 105, 165])
})

test('a node bootstraps immediately even if another cluster is running in its port range', () => {
  const cluster = new SimulatedCluster()
  cluster.start('other', { seeds: [], options: { cluster: 'other', host: '127.0.0.1', port: 7001 } })
  const a = cluster.start('127.0.0.1', { options: { seeds: '127.0.0.1:7000-7003' } })
  const kinds: string[] = []
  a.diagnostics$.subscribe(({ kind }) => kinds.push(kind))
  cluster.advanceBy(500)
  expect([a.status, kinds]).toEqual(['ready', ['refused-by-peer']])
})

test.each([undefined, { aloneAfterMs: 10_000 }])(
  'when the only seed restarts with bootstrap set to %j, it becomes ready with all members',
  (bootstrap) => {
    const cluster = new SimulatedCluster({ options: { seeds: 'a:7000', bootstrap } })
    cluster.startMany(['a', 'b', 'c'])
    cluster.advanceBy(20_000)
    cluster.crash('a')
    cluster.advanceBy(5000)
    const a = cluster.restart('a')
    const atJoin: number[] = []
    a.status$.subscribe((status) => status === 'ready' && atJoin.push(a.members.size))
    cluster.advanceBy(15_000)
    expect([atJoin, a.members.size]).toEqual([[3], 3])
  },
)

test('nodes that start together and list each other as seeds bootstrap a single cluster after 3 s', () => {
  const cluster = new SimulatedCluster()
  const nodes = cluster.startMany(['a', 'b', 'c'], { seeds: ['a', 'b', 'c'] })
  const states = () => nodes.map(({ status, members }) => `${status} ${members.size}`)
  cluster.advanceBy(2900)
  expect(states()).toEqual(Array(3).fill('joining 3'))
  cluster.advanceBy(600)
  expect(states()).toEqual(Array(3).fill('ready 3'))
})

test('a node that wakes from a long pause into a partition takes ownership of keys after declaring all peers failed', () => {
  const cluster = new SimulatedCluster()
  const [, b] = cluster.startMany(['a', 'b', 'c'])
  cluster.advanceBy(10_000)
  cluster.pause('b')
  cluster.advanceBy(12_000)
  cluster.network.partition(['b'])
  cluster.resume('b')
  cluster.runUntil(() => b.owners('job').includes(b.name), 30_000)
  expect(b.owners('job')).toEqual([b.name])
})
