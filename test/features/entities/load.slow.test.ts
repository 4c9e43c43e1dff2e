import { createEntities, type EntityError } from 'grapevine-rx/entities'
import { memoryStore, SimulatedCluster } from 'grapevine-rx/testing'
import { CounterFleet, ids } from './counter-fleet.js'

test('a paused process delays only the entities that it owns, also while another one leaves', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c', 'd', 'e', 'f'])
  const answeredWithin = async (ms: number, list: readonly string[]): Promise<string[]> => {
    const answered: string[] = []
    for (const id of list)
      void fleet
        .on('a')
        .dispatch(id, 'add', 1)
        .then(() => answered.push(id))
    await fleet.cluster.advanceByAsync(ms)
    return [...answered]
  }
  await fleet.addToAll('a')
  fleet.cluster.pause('f')
  const elsewhere = await answeredWithin(100, ids)
  fleet.cluster.leave('b')
  await fleet.cluster.advanceByAsync(500)
  // The leave makes the paused process the owner of a few more entities.
  expect((await answeredWithin(1000, elsewhere)).length).toBeGreaterThan(0.8 * elsewhere.length)
})

// A caller sheds load only from the queue of a single entity. Commands that are spread thinly wait instead.
test.each([
  { entityCount: 6, expected: ['OVERLOADED', 'committed'] },
  { entityCount: 600, expected: ['committed'] },
])(
  'a peak of nine times the load on $entityCount entities ends in $expected, and normal service returns within 30 s',
  async ({ entityCount, expected }) => {
    // The normal load takes about a third of the links from the caller to its two peers.
    const cluster = new SimulatedCluster({ link: { latencyMs: 1, bytesPerSecond: 200_000 } })
    const text = 'x'.repeat(10_000)
    const store = memoryStore()
    const add = ({ edits }: { edits: number }, _text: string) => ({ state: { edits: edits + 1 } })
    const [docs] = cluster
      .startMany(['a', 'b', 'c'])
      .map((gossip) => createEntities(gossip, 'doc', { store, initial: { edits: 0 }, commands: { add } }))
    await cluster.advanceByAsync(3000)
    let sent = 0
    /** Returns the outcomes of the commands, which fill up as they end. */
    const offer = async (perSecond: number, seconds: number): Promise<string[]> => {
      const outcomes: string[] = []
      for (let second = 0; second < seconds; second++) {
        for (let i = 0; i < perSecond; i++) {
          docs!.dispatch(`doc${sent++ % entityCount}`, 'add', text).then(
            () => outcomes.push('committed'),
            (error: unknown) => outcomes.push((error as EntityError).code),
          )
        }
        await cluster.advanceByAsync(1000)
      }
      return outcomes
    }
    const peak = await offer(180, 25)
    await offer(20, 30)
    const after = await offer(20, 5)
    await offer(20, 10)
    expect([...new Set(peak)].sort()).toEqual(expected)
    expect(after.filter((outcome) => outcome === 'committed').length).toBeGreaterThanOrEqual(18 * 5)
  },
)

test('a scale-up from 6 to 12 on a tight CPU with 20 commands a second settles within 30 s, and no command times out', async () => {
  const cluster = new SimulatedCluster({ inputCostMs: 0.001 })
  const options = {
    store: memoryStore(),
    initial: 0,
    commands: { add: (count: number, by: number) => ({ state: count + by }) },
  }
  const start = (host: string) => {
    const gossip = cluster.start(host, { seeds: cluster.names.slice(0, 6) })
    return ['one', 'other'].map((type) => createEntities(gossip, type, options))
  }
  const counters = ['a', 'b', 'c', 'd', 'e', 'f'].map(start)[0]![0]!
  await cluster.advanceByAsync(6000)
  cluster.core.costMs = 2
  const commands: Promise<void>[] = []
  for (let step = 0; step < 60; step++) {
    if (step < 6) start(`new-${step}`)
    for (let i = 0; i < 10; i++) commands.push(counters.dispatch(`counter-${commands.length % 256}`, 'add', 1))
    await cluster.advanceByAsync(500)
  }
  // The commands end here, because they alone take about half of this CPU.
  const lastBusyMs = cluster.core.busyMs
  await cluster.advanceByAsync(5000)
  expect((cluster.core.busyMs - lastBusyMs) / 5000).toBeLessThan(0.5)
  await cluster.settle(Promise.all(commands))
})
