import { runSimulation } from '../../../system/fault-simulation/simulation/index.js'
import { hosts, observed } from '../support.js'

const hour = 3_600_000

test('a node keeps its generation when peers echo its own state back late and out of order', () => {
  const { cluster, of, violations } = observed(
    { maxMessageBytes: 2048, maxEntryBytes: 512, tombstoneGraceMs: 500, maxIntervalMs: 60_000 },
    { link: { latencyMs: 100, jitterMs: 900, loss: 0.1 } },
  )
  const nodes = cluster.startMany(hosts(5))
  const generations = cluster.names.map((name) => cluster.node(name).own.generation)
  for (let i = 0; i < 200; i++) {
    nodes[i % 5]!.set(`k${i % 40}`, 'x'.repeat(i))
    nodes[i % 5]!.delete(`k${(i * 7) % 40}`)
    cluster.advanceBy(300)
  }
  expect(cluster.network.traffic.lost).toBeGreaterThan(100)
  expect(of('generation-raised', 'restarted')).toEqual([])
  expect(cluster.names.map((name) => cluster.node(name).own.generation)).toEqual(generations)
  expect(violations).toEqual([])
})

describe('a node that restarts with its clock set back', () => {
  it.each([
    ['while peers see it as alive', 0],
    ['after peers declared it failed', 15_000],
    ['after peers stopped gossiping it', 30_000],
    ['after peers forgot it', 60_000],
  ])('rejoins with a higher generation %s', (_, awayMs) => {
    const { cluster, of, violations, settlesWithin } = observed({ failedGraceMs: 40_000 })
    cluster.startMany(hosts(5))
    cluster.gossip('n3').set('k', 'former')
    cluster.advanceBy(10_000)
    cluster.crash('n3')
    cluster.advanceBy(awayMs)
    cluster.restart('n3', -hour).set('k', 'later')
    expect(settlesWithin(15_000)).toBeDefined()
    expect(of('generation-raised')).toHaveLength(1)
    expect(cluster.gossip('n0').value('n3:7000', 'k')).toBe('later')
    expect(violations).toEqual([])
  })

  it('rejoins without a name conflict, even if this happens on every restart', () => {
    const { cluster, of, violations, settlesWithin } = observed()
    cluster.startMany(hosts(4))
    cluster.advanceBy(5000)
    for (let i = 1; i <= 5; i++) {
      cluster.restart('n2', -i * hour).set('run', i)
      expect(settlesWithin(15_000)).toBeDefined()
      expect(cluster.gossip('n1').value('n2:7000', 'run')).toBe(i)
    }
    expect(of('generation-raised')).toHaveLength(5)
    expect(violations).toEqual([])
  })

  it("gets a different generation, even if the clock shows its predecessor's exact start time", () => {
    const { cluster, violations, settlesWithin } = observed()
    cluster.startMany(hosts(4))
    for (let i = 1; i <= 6; i++) {
      cluster.advanceBy(5000)
      cluster.restart('n2', -cluster.scheduler.now()).set('run', i)
      expect(settlesWithin(15_000)).toBeDefined()
      expect(cluster.gossip('n1').value('n2:7000', 'run')).toBe(i)
    }
    expect(violations).toEqual([])
  })
})

test('a conflict among three nodes with the same name is resolved, even though one of the losers is the only seed', () => {
  const { violations, census } = runSimulation({
    seed: 1,
    family: 'name conflicts',
    nodes: hosts(2),
    stableNames: true,
    options: { failedGraceMs: 20_000, maxIntervalMs: 5000, seedBackoffCapMs: 5000 },
    encode: false,
    actions: [
      { atMs: 1000, kind: 'crash', node: 'n1' },
      { atMs: 1000, kind: 'crash', node: 'n0' },
      { atMs: 2000, kind: 'namesake', node: 'n0', to: 's0', clockOffsetMs: hour },
      { atMs: 2000, kind: 'namesake', node: 'n0', to: 's1', clockOffsetMs: 2 * hour },
      { atMs: 10_000, kind: 'restart', node: 'n0', clockOffsetMs: 0 },
    ],
    endsMs: 30_000,
  })
  expect(violations).toEqual([])
  expect(census.yielded).toBe(2)
})
