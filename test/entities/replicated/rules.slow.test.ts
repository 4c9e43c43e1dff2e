// Each test fails without the rule in its title. docs/internals/how-an-entity-moves.md lists them.
import { replicatedMemory } from 'grapevine-rx/entities'
import { timer } from 'rxjs'
import { CounterFleet, ids } from '../counter-fleet.js'
import { interruptMove, type Plan } from './interrupted-move.js'

test.each<[string, Plan]>([
  [
    'a batch is applied once, and a failover needs a promise, a quorum and the newest replica',
    { afterMs: 15, fault: 'partition', victims: ['a'] },
  ],
  [
    'commands and reads wait for the backup, which refuses a former owner',
    { afterMs: 15, fault: 'pause', victims: ['a'] },
  ],
  [
    'a former replica set counts until the new one is accepted',
    { starting: ['d', 'e'], afterMs: 260, fault: 'partition', victims: ['d', 'e'] },
  ],
  [
    'a new process begins no shard while a member is missing',
    { starting: ['d'], afterMs: 200, fault: 'partition', victims: ['d'] },
  ],
  [
    'a process leaves only when it has no vote',
    { starting: ['d', 'e'], leaving: ['a', 'b'], afterMs: 200, fault: 'pause', victims: ['d'] },
  ],
  [
    'a voter that has missed a failover asks for another',
    { starting: ['d'], leaving: ['a'], afterMs: 0, fault: 'partition', victims: ['a'] },
  ],
])('%s', async (_, plan) => {
  expect(await interruptMove(plan)).toEqual([])
})

test('processes that create the entities at the same moment hear from each other before they begin a shard', async () => {
  const fleet = new CounterFleet([], {}, { link: { latencyMs: 50 } })
  const hosts = ['a', 'b', 'c']
  for (const host of hosts) fleet.cluster.start(host, { seeds: ['a'] })
  fleet.cluster.advanceBy(5000)
  const replies = await fleet.settle(hosts.map((host) => fleet.create(host).dispatch('x', 'add', 1)))
  expect(replies.sort()).toEqual([1, 2, 3])
})

test('a process that creates the entities on the small side of a partition begins no shard', async () => {
  const fleet = new CounterFleet([])
  const hosts = ['a', 'b', 'c']
  for (const host of hosts) fleet.cluster.start(host, { seeds: ['a'] })
  fleet.cluster.advanceBy(5000)
  fleet.cluster.network.partition(['a'])
  const commands = hosts.map((host) => fleet.create(host).dispatch('x', 'add', 1))
  await fleet.cluster.advanceByAsync(15_000)
  fleet.cluster.network.heal()
  expect((await fleet.settle(commands)).sort()).toEqual([1, 2, 3])
})

describe('a process that was cut off before it has heard of any shard', () => {
  const cutOff = async (...side: readonly string[]): Promise<CounterFleet> => {
    const fleet = new CounterFleet(
      ['a', 'b', 'c'],
      { store: replicatedMemory({ quorumTimeoutMs: 120_000 }) },
      { link: { latencyMs: 20 } },
    )
    const { cluster } = fleet
    cluster.start('bystander')
    await fleet.addToAll('a')
    fleet.start('d')
    cluster.runUntil(() => cluster.gossip('d').status === 'ready', 5000, 1)
    cluster.network.partition(side)
    await cluster.advanceByAsync(10_000)
    return fleet
  }

  test('begins no shard when it learns that its peers have left', async () => {
    const fleet = await cutOff('d')
    for (const host of ['e', 'f', 'g']) fleet.start(host)
    await fleet.cluster.advanceByAsync(8000)
    for (const host of ['a', 'b', 'c']) await fleet.leave(host)
    const outcomes = ids.map((id) => fleet.on('d').dispatch(id, 'add', 1))
    fleet.cluster.network.heal()
    expect(new Set(await fleet.settle(outcomes))).toEqual(new Set([2]))
  })

  test('tells a process that starts on its side which members it misses', async () => {
    const fleet = await cutOff('d', 'e')
    fleet.cluster.start('e', { seeds: ['d'] })
    fleet.create('e')
    const outcomes = ids.map((id) => fleet.on('e').dispatch(id, 'add', 1))
    await fleet.cluster.advanceByAsync(10_000)
    fleet.cluster.network.heal()
    expect(new Set(await fleet.settle(outcomes))).toEqual(new Set([2]))
  })

  test('reports a loss, although it has forgotten the replicas by the end of its quorum timeout', async () => {
    const fleet = await cutOff('d')
    for (const host of ['a', 'b', 'c']) await fleet.leave(host)
    fleet.cluster.network.heal()
    await fleet.cluster.advanceByAsync(150_000)
    expect(fleet.problems).toContain('entities-lost')
  })
})

test('a process that has handed over takes nothing back while it waits for another handover', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  const { cluster } = fleet
  await fleet.addToAll('a')
  cluster.gossip('a').delayLeave('another handover', timer(6000, cluster.scheduler), { isHandover: true })
  cluster.leave('a')
  await cluster.advanceByAsync(1500)
  for (const host of ['b', 'c']) cluster.leave(host)
  await cluster.advanceByAsync(3500)
  const counts = cluster.gossip('a').namespace('entities').get('shards')
  expect([counts, cluster.names]).toEqual([{ counter: { owned: 0, backedUp: 0, withoutBackup: 0 } }, ['a']])
})
