import { createMessages } from 'grapevine-rx/messages'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { freeze } from '../../../support/stopped-machine.js'

const minuteMs = 60_000

/** Starts four nodes with a shared map. `set` writes both a lease and a map value, so there are eight copies. */
const startFour = () => {
  const cluster = new SimulatedCluster()
  const nodes = cluster.startMany(['ada', 'bob', 'guest', 'twin'])
  const maps = nodes.map((node) => createSharedMap(node, 'sessions'))
  cluster.advanceBy(10_000)
  const set = (host: string, key: string, ttlMs: number): void => {
    const writer = cluster.gossip(host)
    writer.set(key, 1, { ttlMs })
    maps[nodes.indexOf(writer)]!.set(key, 1, { ttlMs })
  }
  const countCopies = (host: string, key: string): number =>
    [...nodes.map((node) => node.value(`${host}:7000`, key)), ...maps.map((map) => map.get(key))].filter(Boolean).length
  return { cluster, maps, set, countCopies }
}

describe.each([
  ['as it resumes', 0],
  ['a minute later', minuteMs],
])("if a frozen machine's clock is set %s,", (_, stepAfterMs) => {
  const thaw = (cluster: SimulatedCluster, hosts: readonly string[], frozenMs: number): void => {
    cluster.network.heal()
    if (stepAfterMs > 0) cluster.advanceBy(stepAfterMs)
    for (const host of hosts) cluster.time(host).step(frozenMs)
    cluster.advanceBy(20_000)
  }

  it.each(['guest', 'ada'])("the freeze counts toward the TTLs of %s's leases and map values", (writer) => {
    const { cluster, maps, set, countCopies } = startFour()
    set(writer, 'short', 2.5 * minuteMs)
    set(writer, 'long', 6 * minuteMs)
    const deadlineMs = cluster.now() + 6 * minuteMs
    cluster.advanceBy(10_000)
    const changes: string[] = []
    maps[2]!.changes$.subscribe(({ kind, key }) => changes.push(`${kind} ${key}`))
    freeze(cluster, ['guest'], 3 * minuteMs)
    thaw(cluster, ['guest'], 3 * minuteMs)
    expect(changes).toEqual(['expired short'])
    expect(countCopies(writer, 'short')).toBe(0)
    cluster.advanceBy(deadlineMs - 1000 - cluster.now())
    expect(countCopies(writer, 'long')).toBe(8)
    cluster.advanceBy(2000)
    expect(countCopies(writer, 'long')).toBe(0)
  })

  it('values set just after the freeze keep their TTLs, even if a peer was frozen too', () => {
    const { cluster, set, countCopies } = startFour()
    set('guest', 'before', 2.5 * minuteMs)
    cluster.advanceBy(10_000)
    freeze(cluster, ['guest', 'twin'], 3 * minuteMs)
    for (const host of ['guest', 'twin']) set(host, host, 2 * minuteMs)
    cluster.advanceBy(4000)
    thaw(cluster, ['guest', 'twin'], 3 * minuteMs)
    expect([countCopies('guest', 'before'), countCopies('guest', 'guest'), countCopies('twin', 'twin')]).toEqual([
      0, 8, 8,
    ])
  })

  it('it sees a gap, since a sender may have come and gone', () => {
    const { cluster } = startFour()
    const gaps: unknown[] = []
    createMessages(cluster.gossip('guest')).gaps$.subscribe((gap) => gaps.push(gap))
    cluster.advanceBy(10_000)
    freeze(cluster, ['guest'], minuteMs)
    thaw(cluster, ['guest'], minuteMs)
    expect(gaps).toEqual([{ peer: undefined, count: undefined }])
  })
})

it("a frozen machine's expired lease never reappears on peers that have forgotten it", () => {
  const cluster = new SimulatedCluster({ options: { tuning: { failedGraceMs: minuteMs } } })
  const [ada, , guest] = cluster.startMany(['ada', 'bob', 'guest'])
  guest.set('lease', 1, { ttlMs: minuteMs })
  guest.set('license', 1, { ttlMs: 10 * minuteMs })
  cluster.advanceBy(10_000)
  freeze(cluster, ['guest'], 3 * minuteMs)
  const keys: string[] = []
  ada.updates$.subscribe(({ kind, key }) => kind === 'set' && keys.push(key))
  cluster.time('guest').step(3 * minuteMs)
  cluster.network.heal()
  cluster.advanceBy(20_000)
  expect(keys).toEqual(['license'])
})

it.each(['pause', 'partition'])("a clock correction as long as a %s before it doesn't shorten any TTL", (fault) => {
  const { cluster, set, countCopies } = startFour()
  set('guest', 'key', 3 * minuteMs)
  cluster.advanceBy(10_000)
  if (fault === 'pause') cluster.pause('guest')
  else cluster.network.partition(['guest'])
  cluster.advanceBy(minuteMs)
  cluster.resume('guest')
  cluster.network.heal()
  cluster.advanceBy(10_000)
  cluster.time('guest').step(minuteMs)
  cluster.advanceBy(99_000)
  expect(countCopies('guest', 'key')).toBe(8)
})

it.each([100, 250, 500])("a clock correction doesn't shorten a TTL if a peer's heartbeats are %i ms apart", (ms) => {
  const cluster = new SimulatedCluster()
  const guest = cluster.start('guest')
  cluster.start('hasty', { options: { tuning: { heartbeatIntervalMs: ms } } })
  guest.set('key', 1, { ttlMs: 4 * minuteMs })
  cluster.advanceBy(20_000)
  cluster.network.partition(['guest'])
  cluster.advanceBy(40_000)
  cluster.network.heal()
  cluster.time('guest').step(40_000 * (1000 / ms - 1)) // as much as the peer's heartbeat seems to have gained
  cluster.advanceBy(3 * minuteMs - 1000)
  expect(guest.get('key')).toBe(1)
})
