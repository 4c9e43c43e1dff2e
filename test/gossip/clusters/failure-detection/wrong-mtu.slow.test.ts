import type { Diagnostic } from '../../../../src/gossip/index.js'
import { hosts, observed } from '../support.js'

/** Creates a settled cluster and records its transport diagnostics, which report stuck connections. */
const settled = (size: number, seed = 1) => {
  const observation = observed({}, { seed, link: { latencyMs: 2 }, checked: false })
  const reports: Diagnostic[] = []
  for (const { diagnostics$ } of observation.cluster.startMany(hosts(size)))
    diagnostics$.subscribe((diagnostic) => diagnostic.kind === 'transport' && reports.push(diagnostic))
  observation.cluster.advanceBy(8000)
  return { ...observation, reports }
}

test.each([
  [2, 'to'],
  [2, 'from'],
  [5, 'to'],
  [5, 'from'],
])(
  'with %i nodes, a wrong MTU on the links %s one node is reported within 30 s, and no node is declared failed',
  (size, way) => {
    const { cluster, of, reports, settlesWithin } = settled(size)
    for (const other of hosts(size)) {
      const [from, to] = way === 'to' ? [other, 'n1'] : ['n1', other]
      cluster.network.setLink(from, to, { mtuBytes: 1400 })
      cluster.gossip(other).set('k', 'x'.repeat(4000))
    }
    cluster.advanceBy(30_000)
    expect(reports[0]?.message).toMatch(/check the MTU/)
    cluster.advanceBy(30_000)
    expect(settlesWithin(0)).toBeUndefined()
    cluster.network.heal()
    expect(settlesWithin(10_000)).toBeDefined()
    expect(of('failed')).toEqual([])
  },
)

test.each([1, 2, 3])('a wrong MTU is reported within 30 s, even if it only blocks a single push (seed %i)', (seed) => {
  const { cluster, of, reports, settlesWithin } = settled(8, seed)
  cluster.network.setLink('n0', 'n1', { mtuBytes: 1400 })
  cluster.gossip('n0').set('k', 'x'.repeat(4000))
  cluster.advanceBy(30_000)
  // The receiver may report its stuck pull first.
  expect(reports.find(({ peer }) => peer === 'n1:7000')?.message).toMatch(/check the MTU/)
  expect([settlesWithin(0), of('failed')]).toEqual([0, []])
})

// Late replies after each partition raise the ack timeout, so a probe that is held up by the next partition doesn't
// count as overdue.
test.each([1, 2, 3])('a series of short partitions is not reported as a wrong MTU (seed %i)', (seed) => {
  const { cluster, reports } = settled(2, seed)
  for (const durationMs of [200, 600, 1100, 1700, 3500]) {
    cluster.gossip('n0').set('k', durationMs)
    cluster.network.partition(['n1'])
    cluster.advanceBy(durationMs)
    cluster.network.heal()
    cluster.advanceBy(18_000)
  }
  expect(reports).toEqual([])
})
