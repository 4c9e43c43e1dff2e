import type { Gossip, GossipOptions } from 'grapevine-rx'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { switchMap, take } from 'rxjs'
import { record, VirtualCluster } from '../../../support/virtual-cluster.js'
import { hosts } from '../support.js'

const seeds = ['seed']

const leasesWhenKnown = (node: Gossip) =>
  record(
    node.membersKnown$.pipe(
      switchMap(() => node.values$('lease')),
      take(1),
    ),
    ({ size }) => size,
  )

/** Creates a cluster of workers, each holding a lease, whose only seed has just restarted. */
const restarted = (workers: number, options: Partial<GossipOptions> = {}) => {
  const cluster = new SimulatedCluster({ options })
  cluster.start('seed', { seeds })
  for (const name of hosts(workers)) cluster.start(name).set('lease', 'mine')
  cluster.advanceBy(5000)
  cluster.leave('seed')
  cluster.advanceBy(6400)
  return { cluster, seed: cluster.restart('seed') }
}

describe('a node that joins through a seed that has just restarted', () => {
  test.each([
    ['a member', {}],
    ['an observer', { observer: true }],
  ])("has the running members' values by the time membersKnown$ emits, if it joins as %s", (_, options) => {
    const { cluster } = restarted(2)
    const known = leasesWhenKnown(cluster.start('gateway', { seeds, options }))
    cluster.advanceBy(4200)
    expect(known).toEqual([2, 'end'])
  })

  test('waits longer for the running members if the round interval is long, and so does the seed', () => {
    const { cluster, seed } = restarted(1, { tuning: { roundIntervalMs: 10_000 } })
    const known = [seed, cluster.start('gateway', { seeds })].map(leasesWhenKnown)
    cluster.advanceBy(30_100)
    expect(known.flat()).toEqual([1, 'end', 1, 'end'])
  })

  test('keeps delaying membersKnown$ if the seed hangs before the running members have reached it', () => {
    const { cluster } = restarted(1)
    cluster.pause('n0')
    const known = leasesWhenKnown(cluster.start('gateway', { seeds }))
    cluster.advanceBy(500)
    cluster.pause('seed')
    cluster.resume('n0')
    cluster.advanceBy(3500)
    cluster.resume('seed')
    cluster.advanceBy(4000)
    expect(known).toEqual([1, 'end'])
  })

  test('emits membersKnown$ within a round of declaring a hung seed failed', () => {
    const { cluster } = restarted(0)
    const gateway = cluster.start('gateway')
    const known = leasesWhenKnown(gateway)
    const failures = record(gateway.failures$)
    cluster.advanceBy(300)
    cluster.pause('seed')
    cluster.runUntil(() => failures.length > 0, 20_000)
    expect(failures).toHaveLength(1)
    cluster.advanceBy(1000)
    expect(known).toEqual([0, 'end'])
  })

  test('stops delaying membersKnown$ if the seed crashes', () => {
    const { cluster } = restarted(0)
    const known = cluster.startMany(['one', 'other']).map(leasesWhenKnown)
    cluster.advanceBy(500)
    cluster.crash('seed')
    cluster.advanceBy(2600)
    expect(known.flat()).toEqual([0, 'end', 0, 'end'])
  })

  test("doesn't prolong the wait for membersKnown$ on nodes that then join through it", () => {
    const { cluster } = restarted(0)
    cluster.advanceBy(2500)
    cluster.start('second')
    cluster.advanceBy(600)
    const known = leasesWhenKnown(cluster.start('third', { seeds: ['second'] }))
    cluster.advanceBy(300)
    expect(known).toEqual([0, 'end'])
  })
})

describe('seeds on one machine', () => {
  const host = '127.0.0.1'

  test("have the running members' values when membersKnown$ emits after they restart together", async () => {
    const cluster = new VirtualCluster()
    const start = (name: string, port: number) =>
      cluster.start(name, { host, port, seeds: [`${host}:9000`, `${host}:9001`] })
    const old = await start('old', 9000)
    const worker = await start('worker', 9100)
    worker.set('lease', 'mine')
    cluster.run(5000)
    await cluster.until(old.leave())
    cluster.run(1300)
    const known = [await start('one', 9000), await start('other', 9001)].map(leasesWhenKnown)
    cluster.run(3100)
    expect(known.flat()).toEqual([1, 'end', 1, 'end'])
  })

  test("don't delay membersKnown$ for running members if the seeds are given as a port range", async () => {
    const cluster = new VirtualCluster()
    const known = leasesWhenKnown(await cluster.start('one', { host, seeds: `${host}:9000-9003` }))
    cluster.run(500)
    expect(known).toEqual([0, 'end'])
  })
})

test("a restarted seed copies a distant member's values at full speed, although it has measured no round trip yet", () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 300 } })
  cluster.start('seed', { seeds })
  const member = cluster.start('member', { seeds })
  for (const key of hosts(150, 'k')) member.set(key, 'x'.repeat(500))
  cluster.advanceBy(20_000)
  const seed = cluster.restart('seed')
  expect(cluster.runUntil(() => seed.entries(member.name).size === 150, 12_000)).toBeDefined()
})
