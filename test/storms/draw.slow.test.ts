import { describeFailure } from './campaign/describe.js'
import { drawStorm, shrinkStorm } from './storm/index.js'

test('a failure shows its seed, the replay command and the storm', () => {
  const storm = { ...drawStorm(3), actions: [] }
  const text = describeFailure({ seed: 3, storm, violations: [{ rule: 'none', detail: 'made up' }] })
  expect(text).toMatch(/^seed 3 fails:\n {2}none: made up\nreplay: npm run campaign -- --seeds 1 --from 3\n/)
  expect(text).toMatch(/smallest storm \(0 of 0 actions\):\n {2}seed 3 \(/)
})

test('all families are generated, each with its own faults', () => {
  const kinds = new Map<string, Set<string>>()
  for (let seed = 1; seed <= 100; seed++) {
    const { family, actions } = drawStorm(seed)
    kinds.set(family, new Set([...(kinds.get(family) ?? []), ...actions.map(({ kind }) => kind)]))
  }
  const names = ['general', 'name conflicts', 'far clocks', 'caps', 'write pressure', 'crowds', 'suspicions']
  expect(new Set(kinds.keys())).toEqual(new Set(names))
  expect([...kinds].filter(([, faults]) => faults.has('namesake')).map(([name]) => name)).toEqual(['name conflicts'])
  expect(kinds.get('general')).toContain('move')
})

test('some storms mix options, except for message limits and the peer limit of seeds', () => {
  const storms = Array.from({ length: 200 }, (_, i) => drawStorm(2 * (i + 1)))
  const mixed = storms.filter(({ own }) => Object.keys(own ?? {}).length > 0)
  expect(mixed.length).toBeGreaterThan(40)
  expect(mixed.length).toBeLessThan(100)
  for (const { own = {}, options, nodes } of mixed) {
    const differing = Object.values(own).flatMap((its) => Object.keys(its))
    for (const agreed of ['maxMessageBytes', 'maxEntryBytes']) expect(differing).not.toContain(agreed)
    for (const seed of nodes.slice(0, 2)) expect(own[seed]).not.toHaveProperty('maxPeers')
    if ((options.maxPeers ?? Infinity) < nodes.length) expect(differing).not.toContain('maxPeers')
  }
})

test('a failing storm shrinks to a minimal one', () => {
  const storm = drawStorm(2)
  const crashes = { ...storm, actions: [...storm.actions, { atMs: storm.endsMs, kind: 'crash', node: 'n1' } as const] }
  const smallest = shrinkStorm(crashes, ({ actions }) => actions.some((a) => a.kind === 'crash' && a.node === 'n1'))
  expect(smallest.actions).toHaveLength(1)
  expect(smallest.nodes).toHaveLength(2)
})
