import { MutableReplica } from '../../../src/gossip/core/state/peers/replica.js'
import { SimulatedCluster } from '../../../src/tools/testing/simulated-cluster.js'
import { FaultInjector } from './simulation/apply.js'
import { collectionBoundMs, convergenceBoundMs } from './simulation/bound.js'
import { GcComparisons } from './simulation/comparisons.js'
import { smallMessages } from './simulation/families.js'
import { drawSimulation, runSimulation, type FaultSimulation } from './simulation/index.js'
import { timeToConverge } from './simulation/run.js'

const quiet: FaultSimulation = {
  ...drawSimulation(1),
  nodes: ['n0', 'n1'],
  stableNames: true,
  actions: [],
  endsMs: 3000,
}

test('a simulation with an odd seed uses default options and has a convergence bound of 25 s', () => {
  const simulation = drawSimulation(7)
  expect({ ...simulation.options, ...simulation.own }).toEqual({})
  expect(convergenceBoundMs(simulation)).toBe(25_000)
})

test("the convergence bound only grows with the cluster if a digest can't list every node", () => {
  const boundMs = (length: number, maxMessageBytes: number): number => {
    const nodes = Array.from({ length }, (_, i) => `n${i}`)
    return convergenceBoundMs({ ...quiet, nodes, options: smallMessages(maxMessageBytes) })
  }
  expect([boundMs(2, 1024), boundMs(8, 2048), boundMs(38, 65_536)]).toEqual([60_000, 60_000, 60_000])
  expect([boundMs(8, 1024), boundMs(38, 2048), boundMs(38, 1024)]).toEqual([169_000, 140_000, 827_000])
})

/** Returns a simulation in which every node deletes a key, and collects its tombstone after the faults end. */
const collecting = (nodes: readonly string[], options: FaultSimulation['options'] = {}): FaultSimulation => ({
  ...quiet,
  nodes,
  zones: {},
  encode: false,
  options: { ...options, tombstoneGraceMs: 20_000 },
  actions: [
    ...nodes.map((node) => ({ atMs: 3000, kind: 'write' as const, node, keys: ['k'], bytes: 0 })),
    ...nodes.map((node) => ({ atMs: 4000, kind: 'delete' as const, node, keys: ['k'] })),
  ],
  endsMs: 20_000,
})

// A small version of simulation 610000238: digests are short, and half of the nodes have no room for most writers.
test('a gc version may miss the convergence bound if no exchange has compared it with a higher one [slow]', () => {
  const nodes = Array.from({ length: 16 }, (_, i) => `n${i}`)
  const simulation = {
    ...collecting(nodes, { fanout: 1, partners: 1, maxDigestBytes: 400 }),
    own: Object.fromEntries(nodes.slice(8).map((host) => [host, { maxPeers: 6 }])),
  }
  // Whether a comparison is that late depends on chance, so look for a history in which it is.
  jest.spyOn(GcComparisons.prototype, 'wasCompared').mockReturnValue(true)
  const histories = Array.from({ length: 20 }, (_, i) => ({ ...simulation, seed: i + 1 }))
  const late = histories.find((history) =>
    /within 103000 ms: n\d+: collects/.test(runSimulation(history).violations[0]?.detail ?? ''),
  )
  jest.restoreAllMocks()
  expect(late && runSimulation(late).violations).toEqual([])
})

test('a gc version gets no extra time once an exchange has compared it with a higher one [slow]', () => {
  const stuck = jest.spyOn(MutableReplica.prototype, 'gcVersion', 'get').mockReturnValue(0)
  const { violations } = runSimulation(collecting(quiet.nodes))
  stuck.mockRestore()
  expect(violations[0]?.detail).toMatch(/within 60000 ms: n0: collects n1/)
})

test('a gc version that no exchange compares must still converge in the end [slow]', () => {
  const simulation = collecting(quiet.nodes)
  jest.spyOn(MutableReplica.prototype, 'gcVersion', 'get').mockReturnValue(0)
  jest.spyOn(GcComparisons.prototype, 'wasCompared').mockReturnValue(false)
  const { violations } = runSimulation(simulation)
  jest.restoreAllMocks()
  expect(violations[0]?.detail).toMatch(`within ${collectionBoundMs(simulation) - 75_000} ms: n0: collects n1`)
})

test.each<[string, (ms: number) => boolean, number | undefined]>([
  ['accepts convergence that starts exactly at the bound', (ms) => ms >= 60_000, 60_000],
  ['rejects convergence that starts after the bound', (ms) => ms > 60_000, undefined],
  ['measures up to the end of the last interruption', (ms) => ms < 10_000 || ms >= 20_000, 20_000],
  ['rejects convergence that keeps being interrupted', (ms) => ms % 10_000 !== 0, undefined],
])('timeToConverge %s', (_, isConvergedAt, expectedMs) => {
  const cluster = new SimulatedCluster()
  expect(timeToConverge(cluster, () => isConvergedAt(cluster.scheduler.now()), 60_000)).toBe(expectedMs)
})

test("a simulation fails if the cluster can't converge without another restart [slow]", () => {
  const clockOffsetMs = 101 * 365 * 86_400_000
  const { violations } = runSimulation({
    ...quiet,
    actions: [{ atMs: 2000, kind: 'restart', node: 'n1', clockOffsetMs }],
  })
  expect(violations.map(({ rule }) => rule)).toEqual(['converges'])
})

test.each(['n0', 'n2'])(
  "a simulation passes if %s is still waiting for a peer's ack when the faults end [slow]",
  (node) => {
    const keys = Array.from({ length: 60 }, (_, i) => `k${i}`)
    const { violations } = runSimulation({
      ...quiet,
      nodes: ['n0', 'n1', 'n2'],
      seeds: ['n0'],
      actions: [
        { atMs: 4000, kind: 'pause', node: 'n1' },
        { atMs: 4500, kind: 'write', node, keys, bytes: 1000 },
        { atMs: 5900, kind: 'leave', node },
      ],
      endsMs: 6000,
    })
    expect(violations).toEqual([])
  },
)

test('FaultInjector detects a node that stopped without being killed by a fault', () => {
  const cluster = new SimulatedCluster()
  const injector = new FaultInjector(cluster, quiet)
  for (const host of quiet.nodes) injector.start(host, 0)
  injector.apply({ kind: 'crash', node: 'n0' })
  cluster.crash('n1')
  expect(injector.selfStopped().map(({ own }) => own.name)).toEqual(['n1'])
})

test('FaultInjector can throttle a single host before it starts, and endFaults runs its queued work immediately', () => {
  const cluster = new SimulatedCluster()
  const injector = new FaultInjector(cluster, quiet)
  injector.apply({ kind: 'throttle', node: 'n0', costMs: 100 })
  for (const host of quiet.nodes) injector.start(host, 0)
  const done: string[] = []
  for (const host of ['n0', 'n0', 'n1', 'n1']) cluster.time(host).whenRunning(() => done.push(host))
  injector.endFaults()
  expect(done).toEqual(['n0', 'n1', 'n1', 'n0'])
  expect(cluster.scheduler.now()).toBe(0)
})
