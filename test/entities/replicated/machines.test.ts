import { createEntities, replicatedMemory } from 'grapevine-rx/entities'
import { NEVER } from 'rxjs'
import { CounterFleet, ids } from '../counter-fleet.js'

describe('with hosts on three machines', () => {
  test('switching one off loses no committed command, and commands go on within 10 s [slow]', async () => {
    const fleet = new CounterFleet([])
    fleet.startOnMachines(['m1', 'm2', 'm3'])
    await fleet.addToAll('m1a')
    fleet.switchOff('m2')
    const { result, ms } = await fleet.timed(() => fleet.addToAll('m1a'))
    expect([result, fleet.problems]).toEqual([[2], []])
    expect(ms).toBeLessThan(10_000)
  })

  test.each([0, 20, 300])(
    'switching one off %i ms into a deploy loses no committed command [slow]',
    async (afterMs) => {
      const fleet = new CounterFleet([], {}, { link: { latencyMs: 10 } })
      fleet.startOnMachines(['m1', 'm2', 'm3'])
      await fleet.addToAll('m1a')
      fleet.cluster.leave('m3a')
      await fleet.cluster.advanceByAsync(afterMs)
      fleet.switchOff('m2')
      expect([await fleet.addToAll('m1a'), fleet.problems]).toEqual([[2], []])
    },
  )

  test('a process that is not ready yet votes for its machine when the last ready one there leaves [slow]', async () => {
    const fleet = new CounterFleet([])
    fleet.startOnMachines(['m1', 'm2', 'm3'])
    await fleet.addToAll('m1a')
    fleet.cluster.prepare('m3c', { seeds: ['m1a'], machine: 'm3' }).delayReady('application', NEVER)
    fleet.create('m3c')
    fleet.cluster.run('m3c')
    for (const host of ['m3a', 'm3b']) await fleet.leave(host)
    await fleet.cluster.advanceByAsync(2000)
    fleet.switchOff('m2')
    expect([await fleet.addToAll('m1a'), fleet.problems]).toEqual([[2], []])
  })
})

test('the peers of a process know that it can vote before they could see its predecessor drain [slow]', async () => {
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

test('hosts that were all given the same zone report that', async () => {
  const fleet = new CounterFleet([])
  fleet.startOnMachines(['m1'])
  expect([await fleet.addToAll('m1a'), fleet.problems]).toEqual([[1], ['entities-no-backup']])
})

describe('when a side returns from a partition that has outlasted the quorum timeout [slow]', () => {
  /** Two of six processes are cut off. They have both replicas of some entities. */
  const cutOff = async (): Promise<CounterFleet> => {
    const fleet = new CounterFleet(['a', 'b', 'c', 'd', 'e', 'f'], {
      store: replicatedMemory({ quorumTimeoutMs: 8000 }),
    })
    for (let i = 0; i < 3; i++) await fleet.addToAll('a')
    fleet.cluster.network.partition(['e', 'f'])
    await fleet.cluster.advanceByAsync(20_000)
    return fleet
  }

  test('each entity keeps the commands of the side with its quorum, and those that arrive during the merge', async () => {
    const fleet = await cutOff()
    await fleet.addToAll('a', 1000)
    await fleet.addToAll('e', 100)
    fleet.cluster.network.heal()
    await fleet.until(
      () =>
        fleet.cluster.gossip('a').peers.get('e:7000')?.status === 'alive' &&
        fleet.cluster.gossip('a').peers.get('f:7000')?.status === 'alive',
    )
    const commands: Promise<number>[] = []
    for (let i = 0; i < 20; i++) {
      commands.push(...ids.map((id) => fleet.on('a').dispatch(id, 'add', 10_000)))
      await fleet.cluster.advanceByAsync(500)
    }
    await fleet.settle(commands)
    expect(await fleet.addToAll('f', 0)).toEqual([200_103, 201_003])
    expect(fleet.problems).toContain('entities-conflict')
  })

  test('an entity that neither side has changed gets its state back, and is no conflict', async () => {
    const fleet = await cutOff()
    fleet.cluster.network.heal()
    await fleet.cluster.advanceByAsync(10_000)
    expect(await fleet.addToAll('a', 0)).toEqual([3])
    expect(fleet.problems).not.toContain('entities-conflict')
  })
})

test('a process that is cut off and gets no command begins no branch [slow]', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'], { store: replicatedMemory({ quorumTimeoutMs: 3000 }) })
  await fleet.addToAll('a')
  fleet.cluster.network.partition(['c'])
  await fleet.cluster.advanceByAsync(12_000)
  fleet.cluster.network.heal()
  await fleet.cluster.advanceByAsync(5000)
  expect([await fleet.addToAll('c'), fleet.problems]).toEqual([[2], []])
})

test('a caller reports the shard whose hosts have all restarted, because no host can know', async () => {
  const fleet = new CounterFleet([], { role: 'store' })
  fleet.start('gateway')
  fleet.start('a', undefined, { options: { roles: ['store'] } })
  await fleet.settle([fleet.on('gateway').dispatch('x', 'add', 1)])
  fleet.crash('a')
  fleet.start('a', undefined, { options: { roles: ['store'] } })
  await fleet.cluster.advanceByAsync(3000)
  expect(await fleet.settle([fleet.on('gateway').dispatch('x', 'add', 1)])).toEqual([1])
  await fleet.cluster.advanceByAsync(10)
  const losses = fleet.diagnostics.filter(({ kind }) => kind === 'entities-lost')
  expect(losses).toMatchObject([{ message: expect.stringMatching(/the shards \d+ may continue/) as unknown }])
})

test('the quorum timeout is a bound although a new process joins every three seconds [slow]', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'], { store: replicatedMemory({ quorumTimeoutMs: 10_000 }) })
  await fleet.addToAll('a')
  for (const host of ['b', 'c']) fleet.crash(host)
  let answered = 0
  const count = (): void => {
    answered += 1
  }
  for (const id of ids) void fleet.on('a').dispatch(id, 'add', 1).then(count)
  for (const host of ['d', 'e', 'f', 'g', 'h']) {
    fleet.start(host)
    await fleet.cluster.advanceByAsync(3000)
  }
  expect(answered).toBe(ids.length)
})

test('the quorum timeout is a bound although the last voter crashes during the wait [slow]', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'], { store: replicatedMemory({ quorumTimeoutMs: 10_000 }) })
  await fleet.addToAll('a')
  for (const host of ['b', 'c']) fleet.crash(host)
  fleet.start('d')
  await fleet.cluster.advanceByAsync(8000)
  fleet.crash('a')
  const { result, ms } = await fleet.timed(() => fleet.addToAll('d'))
  expect(result).toEqual([1])
  expect(ms).toBeLessThan(6000)
})

test('a new backup that closes during its first failover leaves no shard waiting for it [slow]', async () => {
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

test('no failover waits for voters that have restarted, and the possible loss is reported [slow]', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  await fleet.addToAll('a')
  for (const host of ['b', 'c']) fleet.crash(host)
  for (const host of ['b', 'c']) fleet.start(host)
  const { result, ms } = await fleet.timed(() => fleet.addToAll('a', 0))
  expect([result, fleet.problems]).toEqual([[0, 1], ['entities-lost']])
  expect(ms).toBeLessThan(5000)
})

test('a deploy that adds a role loses no command [slow]', async () => {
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

test('a command that crashes its owner is tried on two processes [slow]', async () => {
  const { cluster } = new CounterFleet([])
  const victims: string[] = []
  const start = (host: string, roles: string[]) => {
    const explode = () => {
      victims.push(host)
      cluster.network.partition([host])
      cluster.scheduler.schedule(() => cluster.crash(host))
      return {}
    }
    const gossip = cluster.start(host, { seeds: cluster.names, options: { roles } })
    return createEntities(gossip, 'bomb', {
      store: replicatedMemory(),
      role: 'worker',
      initial: 0,
      commands: { explode },
    })
  }
  const bombs = start('caller', [])
  for (const host of ['a', 'b', 'c', 'd', 'e']) start(host, ['worker'])
  cluster.advanceBy(3000)
  await expect(cluster.settle(bombs.dispatch('x', 'explode'), 60_000)).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
  })
  await cluster.advanceByAsync(10_000)
  expect(victims).toHaveLength(2)
})

test('a process that was cut off alone overwrites nothing, although its changes are later [slow]', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c', 'd', 'e'], { store: replicatedMemory({ quorumTimeoutMs: 3000 }) })
  fleet.cluster.network.partition(['e'])
  expect([await fleet.addToAll('a'), await fleet.addToAll('e', 100)]).toEqual([[1], [100]])
  fleet.cluster.network.heal()
  await fleet.cluster.advanceByAsync(20_000)
  expect(await fleet.addToAll('e', 0)).toEqual([1])
})

test.each(['leave', 'close'])(
  'the last replica survives a %s that ends before the quorum timeout, and a second deploy [slow]',
  async (how) => {
    const fleet = new CounterFleet(['a', 'b'], {
      timeoutMs: 3000,
      store: replicatedMemory({ quorumTimeoutMs: 20_000 }),
    })
    const end = (host: string) =>
      fleet.cluster.settle(
        how === 'close' ? fleet.on(host).close() : fleet.cluster.gossip(host).leave({ timeoutMs: 3000 }),
      )
    await fleet.addToAll('a')
    fleet.crash('b')
    fleet.startAll(['c'], 3000)
    await end('a')
    fleet.startAll(['d', 'e'], 3000)
    await end('c')
    await fleet.cluster.advanceByAsync(20_000)
    expect([await fleet.addToAll('d'), fleet.messagesOf('not-handed-over')]).toEqual([[2], []])
  },
)
