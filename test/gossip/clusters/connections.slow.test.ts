import { defer, repeat, timer } from 'rxjs'
import { generateKey } from '../../../src/gossip/network/security/keyring.js'
import { SimulatedCore } from '../../../src/tools/testing/node-time.js'
import { SimulatedCluster } from '../../../src/tools/testing/simulated-cluster.js'
import { differences } from '../../../src/tools/testing/views.js'
import { hosts } from './support.js'

const withKeys = { encryptionKeys: [generateKey()] }

test('a write reaches all readers in a single one-way trip, even after 10 s of idle time', () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 20 }, options: withKeys })
  const [writer, ...readers] = cluster.startMany(hosts(20))
  cluster.advanceBy(15_000)
  writer!.set('first', 0)
  cluster.advanceBy(10_000)
  for (const key of ['second', 'third']) {
    writer!.set(key, 0)
    cluster.advanceBy(30)
    expect(readers.filter((reader) => reader.value(writer!.name, key) === undefined)).toHaveLength(0)
    cluster.advanceBy(10_000)
  }
})

test.each([1, 2, 3])(
  'writes are fast again 8 s after a partition heals, even if it cut new unencrypted connections (seed %i)',
  (seed) => {
    const cluster = new SimulatedCluster({ seed })
    const readers = cluster.startMany(hosts(15))
    cluster.advanceBy(1000)
    const writer = cluster.start('writer')
    cluster.advanceBy(200)
    writer.set('before', 0)
    cluster.advanceBy(300)
    cluster.network.partition(['writer'])
    writer.set('during', 0)
    cluster.advanceBy(30_000)
    cluster.network.heal()
    cluster.advanceBy(8000)
    for (const key of ['first', 'second', 'third']) {
      writer.set(key, 0)
      cluster.advanceBy(100)
      expect(readers.filter((reader) => reader.value(writer.name, key) === undefined).length).toBe(0)
      cluster.advanceBy(4000)
    }
  },
)

test("an idle cluster doesn't accumulate connections", () => {
  const size = 26
  const cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
  cluster.startMany(hosts(size))
  cluster.advanceBy(7 * 60_000)
  // Every open connection carries a digest at least once in 125 s, or the receiver would close it as idle.
  const links = new Set<string>()
  cluster.network.tap(({ type }, from, to) => type === 'digest' && links.add(`${from.host} ${to.host}`))
  cluster.advanceBy(125_000)
  expect(links.size / size).toBeLessThan(15)
})

test('20 nodes can join through a seed whose backlog is longer than the reply timeout', () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 1 }, options: withKeys })
  cluster.start('seed')
  const core = new SimulatedCore(cluster.scheduler)
  cluster.time('seed').moveTo(core)
  const busyTurn$ = defer(() => {
    core.costMs = 500
    core.run(() => undefined)
    core.costMs = 0.01
    return timer(core.lateMs, cluster.scheduler)
  })
  busyTurn$.pipe(repeat()).subscribe()
  const crowd = cluster.startMany(hosts(20))
  const hasJoined = () => crowd.every(({ peers }) => peers.size === crowd.length)
  expect(cluster.runUntil(hasJoined, 25_000)).toBeDefined()
})

// After a pause, a reader briefly distrusts the messages that it reads. On these slow links, the handshake outlasts
// that period.
test.each([1, 2, 3, 4])(
  'a resumed reader ignores expired leases from connections opened during its pause (seed %i)',
  (seed) => {
    const cluster = new SimulatedCluster({ seed, link: { latencyMs: 200 }, options: withKeys })
    const [reader, ...writers] = cluster.startMany(['reader', 'a', 'b', 'c'])
    const shown: string[] = []
    reader.updates$.subscribe(({ kind, peer }) => kind === 'set' && shown.push(peer))
    cluster.advanceBy(20_000)
    cluster.pause('reader')
    cluster.resetConnections('reader')
    cluster.advanceBy(500)
    for (const writer of writers) writer.set('lease', 'mine', { ttlMs: 3000 })
    cluster.advanceBy(40_000)
    cluster.resume('reader')
    cluster.advanceBy(15_000)
    expect([shown, differences(cluster)]).toEqual([[], []])
  },
)

describe.each([
  ['without encryption', {}],
  ['with encryption', withKeys],
])('a new process at the address of a lost machine, %s,', (_, options) => {
  test.each([
    ['idle', 0, 100],
    ['idle', 0, 20_000],
    ['queued', 3000, 100],
    ['queued', 20_000, 3000],
  ])('converges within 25 s despite stale %s connections (hung %i ms, off %i ms)', (__, hungMs, offMs) => {
    const cluster = new SimulatedCluster({ link: { latencyMs: 2 }, options })
    const others = cluster.startMany(hosts(5))
    cluster.start('reused', { machine: 'machine' })
    cluster.advanceBy(10_000)
    if (hungMs > 0) {
      cluster.pause('reused')
      cluster.resetConnections('reused')
      cluster.advanceBy(hungMs)
    }
    cluster.switchOff('machine')
    cluster.advanceBy(offMs)
    cluster.switchOn('machine')
    const successor = cluster.restart('reused')
    const { generation } = cluster.node('reused').own
    const failed: string[] = []
    for (const node of [successor, ...others])
      node.failures$.subscribe((failure) => failure.generation === generation && failed.push(node.name))
    for (const node of [successor, ...others]) node.set('after', 1)
    expect(cluster.runUntil(() => differences(cluster).length === 0, 25_000)).toBeDefined()
    cluster.advanceBy(25_000)

    for (const node of others) node.set('later', 1)
    cluster.advanceBy(100)
    expect([failed, differences(cluster)]).toEqual([[], []])
  })
})
