import { createEntities, replicatedMemory } from 'grapevine-rx/entities'
import { CounterFleet, ids } from '../counter-fleet.js'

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
    store: replicatedMemory(),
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
  expect([fleet.cluster.names, await fleet.addToAll('last'), fleet.problems]).toEqual([
    ['last'],
    [2],
    ['entities-no-backup'],
  ])
})

test('close hands the entities over while the node stays in the cluster', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  await fleet.addToAll('a')
  await fleet.settle(['a', 'b'].map((host) => fleet.on(host).close()))
  expect([await fleet.addToAll('c'), fleet.problems]).toEqual([[2], ['entities-no-backup']])
})

test('of two processes, the survivor of a crash goes on when the other restarts under its name', async () => {
  const fleet = new CounterFleet(['a', 'b'], { timeoutMs: 5000 })
  await fleet.addToAll('a')
  fleet.crash('b')
  expect(await fleet.addToAll('a', 0)).toEqual(['OUTCOME_UNKNOWN', 'UNAVAILABLE'])
  fleet.start('b')
  expect(await fleet.addToAll('a')).toEqual([2])
})

test('new processes on the small side of a partition do not make it a majority', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'], { timeoutMs: 3000 })
  await fleet.addToAll('a')
  fleet.cluster.network.partition(['a', 'b'])
  fleet.cluster.advanceBy(8000)
  for (const host of ['d', 'e', 'f']) fleet.start(host)
  expect([await fleet.addToAll('a'), await fleet.addToAll('c', 0)]).toEqual([[2], ['OUTCOME_UNKNOWN', 'UNAVAILABLE']])
  fleet.cluster.network.heal()
  fleet.cluster.advanceBy(10_000)
  expect(await fleet.addToAll('f')).toEqual([3])
})

describe('beyond the guarantee', () => {
  test('entities that have lost both replicas start again after the quorum timeout, and that is reported', async () => {
    const fleet = new CounterFleet(['a', 'b', 'c'], { store: replicatedMemory({ quorumTimeoutMs: 15_000 }) })
    await fleet.addToAll('a')
    for (const host of ['a', 'b']) fleet.crash(host)
    expect(await fleet.addToAll('c', 0)).toEqual([0, 1])
    expect(fleet.problems.sort()).toEqual(['entities-lost', 'entities-no-backup', 'entities-waiting'])
  })

  test('after a partition that outlasts the quorum timeout, the later change stays, and the entities are reported', async () => {
    const fleet = new CounterFleet(['a', 'b'], { store: replicatedMemory({ quorumTimeoutMs: 3000 }) })
    fleet.cluster.network.partition(['a'])
    for (const [host, by] of [
      ['a', 1],
      ['a', 1],
      ['b', 50],
    ] as const)
      await fleet.addToAll(host, by)
    fleet.cluster.network.heal()
    fleet.cluster.advanceBy(10_000)
    expect(await fleet.addToAll('b', 0)).toEqual([50])
    const reports = fleet.diagnostics.filter(({ kind }) => kind === 'entities-conflict').map(({ message }) => message)
    expect(ids.filter((id) => !reports.join().includes(`"${id}"`))).toEqual([])
  })

  test('a process that is cut off reports that its leave could not hand over, and the others lose nothing', async () => {
    const fleet = new CounterFleet(['a', 'b', 'c'])
    await fleet.addToAll('a')
    fleet.cluster.network.partition(['a'])
    await fleet.leave('a')
    expect(fleet.problems).toContain('not-handed-over')
    expect(await fleet.addToAll('b')).toEqual([2])
  })

  test('the last process waits for a failed one, and does not promise that a longer wait helps', async () => {
    const fleet = new CounterFleet(['a', 'b'])
    await fleet.addToAll('a')
    fleet.cluster.crash('b')
    fleet.cluster.advanceBy(5000)
    await fleet.leave('a')
    const timeout = fleet.diagnostics.find(({ kind }) => kind === 'leave-timeout')
    expect(timeout?.message).toMatch(/raise "timeoutMs" if they are slow, but not if they have crashed$/)
    expect(fleet.problems).toContain('not-handed-over')
  })

  test('the last process reports that its entities end with it', async () => {
    const fleet = new CounterFleet(['a'])
    await fleet.addToAll('a')
    await fleet.leave('a')
    expect(fleet.problems).toContain('not-handed-over')
  })
})
