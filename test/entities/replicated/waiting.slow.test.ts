// For which processes a failover waits, and for how long.
import { replicatedMemory } from 'grapevine-rx/entities'
import { createMessages } from 'grapevine-rx/messages'
import { NEVER } from 'rxjs'
import { CounterFleet, ids } from '../counter-fleet.js'

/** Adds to all counters, and returns a function that says how many of them have answered so far. */
const addInBackground = (fleet: CounterFleet, host: string): (() => number) => {
  const replies: unknown[] = []
  for (const id of ids) {
    fleet
      .on(host)
      .dispatch(id, 'add', 1)
      .then(
        (reply) => replies.push(reply),
        () => undefined,
      )
  }
  return () => replies.length
}

describe('the first failover of a shard', () => {
  /** Three nodes that know each other create the counters at the same moment. */
  const createTogether = (latencyMs: number): CounterFleet => {
    const fleet = new CounterFleet([], {}, { link: { latencyMs } })
    for (const host of ['a', 'b', 'c']) fleet.cluster.start(host, { seeds: ['a'] })
    fleet.cluster.advanceBy(5000)
    for (const host of ['a', 'b', 'c']) fleet.create(host)
    return fleet
  }

  /** A process that is not ready is in no replica set, so the replica sets stay the same. */
  const startUnready = (fleet: CounterFleet, host: string): void => {
    fleet.cluster.prepare(host, { seeds: ['a'] }).delayReady('application', NEVER)
    fleet.create(host)
    fleet.cluster.run(host)
  }

  test('does not wait for processes that keep joining', async () => {
    const fleet = createTogether(300)
    const answered = addInBackground(fleet, 'a')
    for (let i = 0; i < 10; i++) {
      startUnready(fleet, `new-${i}`)
      await fleet.cluster.advanceByAsync(1500)
    }
    expect([answered(), fleet.problems]).toEqual([ids.length, []])
  })

  test('waits for a younger member once a voter has promised a replica set with it', async () => {
    const fleet = createTogether(50)
    const { cluster } = fleet
    cluster.advanceBy(300)
    cluster.network.partition(['c'])
    startUnready(fleet, 'd')
    const messages = createMessages(cluster.start('owner', { seeds: ['a'] }), { namespace: 'entities' })
    await cluster.advanceByAsync(2000)
    const processOn = (host: string): string =>
      (cluster.gossip(host).namespace('entities').get('process/counter') as { process: string }).process
    const namesYounger = async (epoch: number): Promise<boolean> => {
      const request = {
        to: processOn('a'),
        kind: 'prepare',
        requests: [{ shard: 0, epoch, replicaSet: [processOn('d')] }],
      }
      const [answer] = await cluster.settle(messages.request<unknown[]>('a:7000', 'counter/rpcs', request))
      return JSON.stringify(answer).includes('d:7000')
    }
    const epoch = 2 ** 50
    expect([await namesYounger(epoch), await namesYounger(epoch + 1000)]).toEqual([false, true])
  })

  test('does not wait for members that have left in good order while another one was cut off', async () => {
    const fleet = createTogether(50)
    const { cluster } = fleet
    cluster.advanceBy(300)
    cluster.network.partition(['c'])
    for (const host of ['a', 'b']) cluster.leave(host)
    fleet.start('d')
    await cluster.advanceByAsync(15_000)
    cluster.network.heal()
    expect(await fleet.addToAll('d')).toEqual([1])
    expect(fleet.problems).not.toContain('entities-lost')
  })
})

describe('after two voters have restarted', () => {
  const restart = (fleet: CounterFleet): void => {
    for (const host of ['b', 'c']) fleet.crash(host)
    for (const host of ['b', 'c']) fleet.start(host)
  }

  test('no failover waits for them, although they raise their generations only later', async () => {
    const fleet = new CounterFleet(['a', 'b', 'c'])
    const { cluster } = fleet
    await fleet.addToAll('a')
    for (const host of ['b', 'c']) fleet.crash(host)
    cluster.network.partition(['a'])
    for (const host of ['b', 'c']) {
      cluster.start(host, { seeds: [], clockOffsetMs: -3_600_000 })
      fleet.create(host)
    }
    await cluster.advanceByAsync(4000)
    cluster.network.heal()
    await cluster.advanceByAsync(15_000)
    const { result, ms } = await fleet.timed(() => fleet.addToAll('a', 0))
    expect(result).toEqual([0, 1])
    expect(ms).toBeLessThan(1000)
  })

  test('no failover waits for a member that failed longer ago than the quorum timeout', async () => {
    const fleet = new CounterFleet(['a', 'b', 'c', 'd'], { store: replicatedMemory({ quorumTimeoutMs: 15_000 }) })
    await fleet.addToAll('a')
    fleet.crash('d')
    await fleet.cluster.advanceByAsync(20_000)
    restart(fleet)
    const { result, ms } = await fleet.timed(() => fleet.addToAll('a', 0))
    expect([result, fleet.problems]).toEqual([[0, 1], ['entities-lost']])
    expect(ms).toBeLessThan(5000)
  })

  test('no failover waits for the members that a deploy has just replaced', async () => {
    const fleet = new CounterFleet(['a', 'b', 'c', 'd', 'e', 'f'])
    await fleet.addToAll('a')
    for (const host of ['d', 'e', 'f']) await fleet.leave(host)
    restart(fleet)
    const { ms } = await fleet.timed(() => fleet.addToAll('a', 0))
    expect(ms).toBeLessThan(5000)
  })

  test('a failover still waits for a member that has just failed, because they may have passed the shard on to it', async () => {
    const fleet = new CounterFleet(['a', 'b', 'c'])
    const { cluster } = fleet
    await fleet.addToAll('a')
    cluster.network.partition(['a'])
    for (const host of ['d', 'e']) fleet.start(host)
    await cluster.advanceByAsync(12_000)
    await fleet.addToAll('d')
    for (const host of ['b', 'c']) await fleet.settle([fleet.on(host).close()])
    cluster.network.heal()
    cluster.network.partition(['d', 'e'])
    await cluster.advanceByAsync(12_000)
    for (const host of ['b', 'c']) fleet.create(host)
    const counts = ids.map((id) => fleet.on('a').dispatch(id, 'add', 1))
    await cluster.advanceByAsync(5000)
    cluster.network.heal()
    expect(new Set(await fleet.settle(counts))).toEqual(new Set([3]))
  })
})

test('the quorum timeout is a bound although a new process vanishes every eight seconds', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c', 'd', 'e'], { store: replicatedMemory({ quorumTimeoutMs: 21_000 }) })
  const { cluster } = fleet
  await fleet.addToAll('a')
  for (const host of ['b', 'c']) fleet.crash(host)
  const answered = addInBackground(fleet, 'a')
  for (let i = 0; i < 3; i++) {
    fleet.start(`new-${i}`)
    await cluster.advanceByAsync(1000)
    cluster.network.partition([`new-${i}`])
    fleet.crash(`new-${i}`)
    await cluster.advanceByAsync(7000)
  }
  expect(answered()).toBe(ids.length)
})
