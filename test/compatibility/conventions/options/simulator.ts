// The options of `grapevine-rx/testing`.
import { type AllOptions, record } from 'grapevine-rx'
import {
  type ExpectOptions,
  type LinkRule,
  type MarbleOptions,
  marblesOf,
  type NodeOptions,
  replay,
  SimulatedCluster,
  type SimulatedClusterOptions,
  withCluster,
} from 'grapevine-rx/testing'
import { identity } from 'rxjs'
import { configOf, nodeRows } from './node.js'
import { collect, twoNodes } from './support.js'
import { type Rows, sampled, table } from './table.js'

/** Summarizes a short run. Runs are deterministic, so any option that takes effect changes the summary. */
const traceOf = (cluster: SimulatedCluster): unknown => {
  const [a, b] =
    cluster.names.length === 0 ? cluster.startMany(['a', 'b']) : cluster.names.map((name) => cluster.gossip(name))
  const timesMs: number[] = []
  cluster.network.tap(() => timesMs.push(cluster.scheduler.now()))
  a!.set('banner', 'x'.repeat(3000))
  cluster.advanceBy(5000)
  return JSON.stringify([timesMs, cluster.network.encodes, cluster.network.traffic, a!.members.get(a!.name), b?.name])
}

type Setup = Omit<SimulatedClusterOptions, 'settings'>

const setupRows = (create: (setup: Setup) => SimulatedCluster, required: object = {}): Rows<Setup> => ({
  seed: (given) => traceOf(create(given(2, required))),
  options: (given) => traceOf(create(given({ zone: 'east' }, required))),
  link: (given) => traceOf(create(given({ latencyMs: 90 }, required))),
  encode: (given) => traceOf(create(given(true, required))),
  inputCostMs: (given) => traceOf(create(given(9, required))),
  regularRounds: (given) => [true, false].map((value) => traceOf(create(given(value, required)))),
  watch: (given) => {
    const steps: unknown[] = []
    traceOf(create(given((_, input) => void steps.push(input), required)))
    return steps.length
  },
})

const linkTable = (caller: string, create: (rule: Partial<LinkRule>) => SimulatedCluster) =>
  table<Partial<LinkRule>>(
    caller,
    ['LinkRule'],
    sampled<Partial<LinkRule>>({ latencyMs: 90, jitterMs: 90, loss: 0.5, bytesPerSecond: 900, mtuBytes: 90 }, (rule) =>
      traceOf(create(rule)),
    ),
  )

/** Looks at a marble test's cluster while the test draws its diagrams. */
const stagedWith = <T>(options: MarbleOptions, look: (cluster: SimulatedCluster) => T): T => {
  const seen: T[] = []
  withCluster(options, ({ cluster }) => void seen.push(look(cluster)))
  return seen[0]!
}

const marbleRow =
  <V>(value: V) =>
  (given: (value: V, others: Partial<MarbleOptions>) => MarbleOptions) =>
    stagedWith(given(value, { columnMs: 1000 }), (cluster) => [cluster.names, cluster.now()])

const expectWith = (options: ExpectOptions): void =>
  withCluster({ nodes: ['a'], columnMs: 1000 }, ({ hot, expectStream }) =>
    expectStream(hot('---a'), options).toBe('-a--'),
  )

const recording = (): string => {
  const { cluster, a, b } = twoNodes()
  const lines = collect(record(a, { keys: 'all' }))
  b.set('load', 1)
  cluster.advanceBy(3000)
  b.set('mood', 'happy')
  cluster.advanceBy(1000)
  return lines.join('')
}

type Options = Partial<AllOptions>

export const simulatorTables = [
  table<Setup>(
    'new SimulatedCluster',
    ['SimulatedClusterOptions', 'SimulatedNetworkOptions'],
    setupRows((setup) => new SimulatedCluster(setup)),
  ),
  table<Options>(
    'new SimulatedCluster({ options })',
    [],
    nodeRows<Options>({}, (options) => configOf(new SimulatedCluster({ options }).prepare('a'))),
  ),
  table<Omit<NodeOptions, 'settings' | 'createNode'>>(
    'start and restart',
    ['NodeOptions'],
    sampled<Omit<NodeOptions, 'settings' | 'createNode'>>(
      { seeds: ['b'], machine: 'm1', clockOffsetMs: 9000, options: { roles: ['worker'] } },
      (options) => {
        const cluster = new SimulatedCluster()
        const first = configOf(cluster.start('a', options))
        return [first, cluster.time('a').clock(), configOf(cluster.restart('a'))]
      },
    ),
  ),
  table<Options>(
    'start({ options })',
    [],
    nodeRows<Options>({}, (options) => configOf(new SimulatedCluster().prepare('a', { options }))),
  ),
  linkTable('new SimulatedCluster({ link })', (link) => new SimulatedCluster({ link })),
  linkTable('setLinks', (rule) => {
    const cluster = new SimulatedCluster()
    cluster.network.setLinks(rule)
    return cluster
  }),
  linkTable('setLink', (rule) => {
    const cluster = new SimulatedCluster()
    cluster.network.setLink('a', 'b', rule)
    return cluster
  }),
  table<Setup & MarbleOptions & { cluster?: SimulatedCluster }>(
    'withCluster',
    ['WithClusterOptions', 'MarbleOptions'],
    {
      ...setupRows((setup) => stagedWith(setup as MarbleOptions, identity), { columnMs: 1000 }),
      nodes: marbleRow<readonly string[]>(['ada']),
      settled: marbleRow(false),
      cluster: (given) =>
        stagedWith(given(twoNodes().cluster, { columnMs: 1000 }) as MarbleOptions, ({ names }) => names),
      columnMs: (given) => stagedWith(given(1000) as MarbleOptions, () => 'staged'),
    },
  ),
  table<ExpectOptions>(
    'expectStream',
    ['ExpectOptions'],
    sampled<ExpectOptions>({ label: 'leases', subscription: '^!', withinMs: 2500 }, expectWith),
  ),
  table<Pick<NodeOptions, 'options'>>('replay', [], {
    options: (given) => replay(new SimulatedCluster(), recording(), given({ name: 'ada' })).name,
  }),
  table<Options>(
    'replay({ options })',
    [],
    nodeRows<Options>({}, (options) => configOf(replay(new SimulatedCluster(), recording(), { options }))),
  ),
  table<NonNullable<Parameters<typeof marblesOf>[1]>>('marblesOf', ['marblesOf'], {
    columnMs: (given) => marblesOf(recording(), given(500)),
    keys: (given) => marblesOf(recording(), given(['load'])),
    families: (given) => marblesOf(recording(), given(['lo*'])),
  }),
]
