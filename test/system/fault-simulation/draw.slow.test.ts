import { describeFailure } from './fuzz/describe.js'
import { drawSimulation, shrinkSimulation } from './simulation/index.js'

test('describeFailure shows the seed, the replay command and the smallest failing simulation', () => {
  const simulation = { ...drawSimulation(3), actions: [] }
  const text = describeFailure({ seed: 3, simulation, violations: [{ rule: 'none', detail: 'made up' }] })
  expect(text).toMatch(/^seed 3 fails:\n {2}none: made up\nreplay: npm run fuzz -- --seeds 1 --from 3\n/)
  expect(text).toMatch(/smallest simulation \(0 of 0 actions\):\n {2}seed 3 \(/)
})

test('drawSimulation generates every family of simulations, each with its own faults', () => {
  const kinds = new Map<string, Set<string>>()
  for (let seed = 1; seed <= 100; seed++) {
    const { family, actions } = drawSimulation(seed)
    kinds.set(family, new Set([...(kinds.get(family) ?? []), ...actions.map(({ kind }) => kind)]))
  }
  const names = ['general', 'name conflicts', 'far clocks', 'caps', 'write pressure', 'crowds', 'suspicions']
  expect(new Set(kinds.keys())).toEqual(new Set(names))
  expect([...kinds].filter(([, faults]) => faults.has('namesake')).map(([name]) => name)).toEqual(['name conflicts'])
  expect(kinds.get('general')).toContain('move')
})

test('one in five generated simulations has more than 32 peers per node', () => {
  const simulations = Array.from({ length: 100 }, (_, i) => drawSimulation(1000 + i))
  expect(simulations.filter(({ nodes }) => nodes.length > 33)).toHaveLength(20)
})

test('a fifth of the generated simulations have throttled nodes, including a fifth of the large ones', () => {
  const simulations = Array.from({ length: 100 }, (_, i) => drawSimulation(1000 + i))
  const throttled = simulations.filter(({ actions }) => actions.some(({ kind }) => kind === 'throttle'))
  expect(throttled).toHaveLength(20)
  expect(throttled.filter(({ nodes }) => nodes.length > 33)).toHaveLength(4)
})

test("some simulations vary options between hosts, but never the message limits or a seed's maxPeers", () => {
  const simulations = Array.from({ length: 200 }, (_, i) => drawSimulation(2 * (i + 1)))
  const mixed = simulations.filter(({ own }) => Object.keys(own ?? {}).length > 0)
  expect(mixed.length).toBeGreaterThan(40)
  expect(mixed.length).toBeLessThan(100)
  for (const { own = {}, options, nodes } of mixed) {
    const differing = Object.values(own).flatMap((its) => Object.keys(its))
    for (const agreed of ['maxMessageBytes', 'maxEntryBytes']) expect(differing).not.toContain(agreed)
    for (const seed of nodes.slice(0, 2)) expect(own[seed]).not.toHaveProperty('maxPeers')
    if ((options.maxPeers ?? Infinity) < nodes.length) expect(differing).not.toContain('maxPeers')
  }
})

test('shrinkSimulation reduces a failing simulation to the fewest actions and nodes that still fail', () => {
  const simulation = drawSimulation(2)
  const crashes = {
    ...simulation,
    actions: [...simulation.actions, { atMs: simulation.endsMs, kind: 'crash', node: 'n1' } as const],
  }
  const smallest = shrinkSimulation(crashes, ({ actions }) =>
    actions.some((a) => a.kind === 'crash' && a.node === 'n1'),
  )
  expect(smallest.actions).toHaveLength(1)
  expect(smallest.nodes).toHaveLength(2)
})
