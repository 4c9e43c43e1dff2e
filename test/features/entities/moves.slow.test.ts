// Entities while their owners change: in deploys, after crashes and in partitions.
import { createEntities } from 'grapevine-rx/entities'
import { memoryStore } from 'grapevine-rx/testing'
import { NEVER, timer } from 'rxjs'
import { CounterFleet, ids } from './counter-fleet.js'

/** Adds to all counters again and again while something happens. Returns the longest time that one round has taken. */
const longestWaitMs = async (fleet: CounterFleet, host: string, forMs: number): Promise<number> => {
  const { scheduler } = fleet.cluster
  let longestMs = 0
  for (const endMs = scheduler.now() + forMs; scheduler.now() < endMs;) {
    const fromMs = scheduler.now()
    expect(await fleet.addToAll(host)).toEqual([expect.any(Number)])
    longestMs = Math.max(longestMs, scheduler.now() - fromMs)
  }
  return longestMs
}

test('a deploy loses no command, and delays none by more than 100 ms', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  fleet.start('d')
  expect(await longestWaitMs(fleet, 'c', 150)).toBeLessThanOrEqual(100)
  fleet.cluster.leave('a')
  expect(await longestWaitMs(fleet, 'c', 150)).toBeLessThanOrEqual(100)
  expect([fleet.cluster.names, fleet.problems]).toEqual([['b', 'c', 'd'], []])
})

test('a rolling deploy loses none of the edits that all processes make meanwhile', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  const docs = ids.slice(0, 12)
  const edits: Promise<number>[] = []
  const edit = async (): Promise<void> => {
    for (let step = 0; step < 30; step++) {
      const hosts = fleet.cluster.names.filter((host) => fleet.cluster.gossip(host).status === 'ready')
      edits.push(...docs.map((id, i) => fleet.on(hosts[(step + i) % hosts.length]!).dispatch(id, 'add', 1)))
      await fleet.cluster.advanceByAsync(10)
    }
  }
  for (const old of ['a', 'b', 'c']) {
    await edit()
    fleet.start(`${old}2`)
    await edit()
    fleet.cluster.leave(old)
  }
  await edit()
  expect((await fleet.settle(edits)).filter((reply) => typeof reply !== 'number')).toEqual([])
  await fleet.cluster.advanceByAsync(3000)
  expect(await fleet.settle(docs.map((id) => fleet.on('c2').dispatch(id, 'add', 0)))).toEqual(docs.map(() => 7 * 30))
  expect([fleet.cluster.names, fleet.problems]).toEqual([['a2', 'b2', 'c2'], []])
})

test('states of almost 1 MiB move, and so do replies that together exceed a response', async () => {
  const fleet = new CounterFleet(['a'])
  const options = {
    store: memoryStore(),
    initial: '',
    commands: { add: (text: string, more: number) => ({ state: text + 'x'.repeat(more), reply: text }) },
  }
  createEntities(fleet.cluster.gossip('a'), 'text', options)
  fleet.start('b')
  const texts = createEntities(fleet.cluster.gossip('b'), 'text', options)
  const addToAll = (more: number) =>
    fleet.settle(ids.slice(0, 10).map(async (id) => (await texts.dispatch(id, 'add', more)).length))
  await addToAll(1_000_000)
  await fleet.leave('a')
  expect(new Set(await addToAll(0))).toEqual(new Set([1_000_000]))
})

test('a crash loses no command, and delays none by more than 1 s', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  await fleet.addToAll('c')
  fleet.crash('a')
  expect(await longestWaitMs(fleet, 'c', 100)).toBeLessThanOrEqual(1000)
  expect([await fleet.addToAll('b', 0), fleet.problems]).toEqual([[2], []])
})

test('five processes that leave at once hand everything to the sixth', async () => {
  const hosts = ['a', 'b', 'c', 'd', 'e']
  const fleet = new CounterFleet([...hosts, 'last'])
  await fleet.addToAll('a')
  for (const host of hosts) fleet.cluster.leave(host)
  fleet.cluster.advanceBy(2000)
  expect([fleet.cluster.names, await fleet.addToAll('last'), fleet.problems]).toEqual([['last'], [2], []])
})

test('close hands the entities over while the node stays in the cluster', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  await fleet.addToAll('a')
  await fleet.settle(['a', 'b'].map((host) => fleet.on(host).close()))
  expect([await fleet.addToAll('c'), fleet.problems]).toEqual([[2], []])
})

test.each([
  { hosts: ['a', 'b'], crashed: ['b'], withinMs: 1000 },
  { hosts: ['a', 'b', 'c'], crashed: ['b', 'c'], withinMs: 10_000 },
  { hosts: ['a', 'b', 'c', 'd', 'e', 'f'], crashed: ['e', 'f'], withinMs: 2000 },
])('if $crashed of $hosts crash, all entities go on within $withinMs ms', async ({ hosts, crashed, withinMs }) => {
  const fleet = new CounterFleet(hosts)
  await fleet.addToAll('a')
  for (const host of crashed) fleet.crash(host)
  const { result, ms } = await fleet.timed(() => fleet.addToAll('a'))
  expect([result, fleet.problems]).toEqual([[2], []])
  expect(ms).toBeLessThan(withinMs)
})

test('a process that leaves while it is cut off loses no command', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  await fleet.addToAll('a')
  fleet.cluster.network.partition(['a'])
  await fleet.leave('a')
  expect([await fleet.addToAll('b'), fleet.problems]).toEqual([[2], []])
})

test('a starting process owns entities only while no process is ready', async () => {
  const fleet = new CounterFleet(['a'])
  fleet.cluster.prepare('b', { seeds: ['a'] }).delayReady('application', NEVER)
  const counters = fleet.create('b')
  const owners = () => [...new Set(ids.map((id) => counters.owner(id)))]
  fleet.cluster.run('b')
  await fleet.cluster.settle(counters.ready())
  expect([await fleet.addToAll('b'), owners()]).toEqual([[1], ['a:7000']])
  await fleet.leave('a')
  expect([await fleet.addToAll('b'), owners()]).toEqual([[2], ['b:7000']])
})

describe('with hosts on three machines', () => {
  test('switching one off loses no committed command, and commands go on within 10 s', async () => {
    const fleet = new CounterFleet([])
    fleet.startOnMachines(['m1', 'm2', 'm3'])
    await fleet.addToAll('m1a')
    fleet.switchOff('m2')
    const { result, ms } = await fleet.timed(() => fleet.addToAll('m1a'))
    expect([result, fleet.problems]).toEqual([[2], []])
    expect(ms).toBeLessThan(10_000)
  })

  test.each([0, 20, 300])('switching one off %i ms into a deploy loses no committed command', async (afterMs) => {
    const fleet = new CounterFleet([], {}, { link: { latencyMs: 10 } })
    fleet.startOnMachines(['m1', 'm2', 'm3'])
    await fleet.addToAll('m1a')
    fleet.cluster.leave('m3a')
    await fleet.cluster.advanceByAsync(afterMs)
    fleet.switchOff('m2')
    expect([await fleet.addToAll('m1a'), fleet.problems]).toEqual([[2], []])
  })
})

test('the peers of a process have its registration before they could see its predecessor drain', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c', 'd'], {}, { link: { latencyMs: 300 } })
  fleet.cluster.prepare('new', { seeds: ['a'] })
  const ready = fleet.create('new').ready()
  fleet.cluster.run('new')
  await fleet.cluster.settle(ready)
  await fleet.cluster.advanceByAsync(300)
  const owner = fleet.cluster.gossip('new').name
  const knowsIt = (host: string): boolean =>
    fleet.cluster.gossip(host).namespace('entities').value(owner, 'process/counter') !== undefined
  expect(['a', 'b', 'c', 'd'].filter(knowsIt)).toEqual(['a', 'b', 'c', 'd'])
})

test('a process that closes just after its start leaves no command waiting for it', async () => {
  const fleet = new CounterFleet(['a'], { timeoutMs: 5000 }, { link: { latencyMs: 20 } })
  fleet.cluster.start('b', { seeds: ['a'] })
  await fleet.cluster.advanceByAsync(2000)
  for (let afterMs = 20; afterMs <= 300; afterMs += 20) {
    const counters = fleet.create('b')
    await fleet.cluster.advanceByAsync(afterMs)
    await fleet.settle([counters.close()])
    expect([afterMs, await fleet.settle(ids.slice(0, 10).map((id) => fleet.on('a').dispatch(id, 'add', 0)))]).toEqual([
      afterMs,
      Array(10).fill(0),
    ])
  }
})

test('a deploy that adds a role loses no command', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  let count = 0
  for (const old of ['a', 'b', 'c']) {
    fleet.cluster.start(`${old}2`, { seeds: fleet.cluster.names, options: { roles: ['worker'] } })
    fleet.create(`${old}2`, { role: 'worker' })
    await fleet.cluster.advanceByAsync(2000)
    expect([await fleet.addToAll(old), await fleet.addToAll(`${old}2`)]).toEqual([[count + 1], [count + 2]])
    count += 2
    await fleet.leave(old)
  }
  expect([await fleet.addToAll('a2', 0), fleet.problems]).toEqual([[6], []])
})

test('processes that create the entities at the same moment continue the same state', async () => {
  const fleet = new CounterFleet([], {}, { link: { latencyMs: 50 } })
  const hosts = ['a', 'b', 'c']
  for (const host of hosts) fleet.cluster.start(host, { seeds: ['a'] })
  fleet.cluster.advanceBy(5000)
  const replies = await fleet.settle(hosts.map((host) => fleet.create(host).dispatch('x', 'add', 1)))
  expect(replies.sort()).toEqual([1, 2, 3])
})

test('processes that create the entities on both sides of a partition continue the same state', async () => {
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

test('a process that has handed over takes nothing back while it waits for another handover', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  const { cluster } = fleet
  await fleet.addToAll('a')
  cluster.gossip('a').delayLeave('another handover', timer(6000, cluster.scheduler), { isHandover: true })
  cluster.leave('a')
  await cluster.advanceByAsync(1500)
  for (const host of ['b', 'c']) cluster.leave(host)
  await cluster.advanceByAsync(3500)
  expect([fleet.on('a').owner('x'), cluster.names]).toEqual([undefined, ['a']])
})
