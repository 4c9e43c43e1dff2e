import type { Diagnostic } from '../../../../src/gossip/node/contract/diagnostic.js'
import { SimulatedCluster } from '../../../../src/tools/testing/index.js'

/**
 * Starts a cluster, then adds a node that advertises the given address. Returns the diagnostics and failures from the
 * next two minutes.
 */
const run = (peers: number, advertise: string, isSilent = false) => {
  const cluster = new SimulatedCluster({ seed: 5 })
  const names = Array.from({ length: peers }, (_, i) => `n${i}`)
  cluster.startMany(names)
  if (isSilent) cluster.network.partition(['nowhere'])
  const failed: string[] = []
  const reports: (Diagnostic & { readonly atMs: number })[] = []
  const beginMs = cluster.scheduler.now()
  const node = cluster.start('behind', { seeds: names.slice(0, 2), options: { name: 'behind', advertise } })
  for (const gossip of [node, ...names.map((name) => cluster.gossip(name))]) {
    gossip.failures$.subscribe(({ peer }) => failed.push(peer))
    gossip.diagnostics$.subscribe((diagnostic) =>
      reports.push({ ...diagnostic, atMs: cluster.scheduler.now() - beginMs }),
    )
  }
  cluster.advanceBy(120_000)
  return { failed, reports }
}

describe.each([1, 2, 5, 30])('in a cluster with %d peers, a node that advertises an unreachable address', (peers) => {
  it.each([
    ['refuses connections', false],
    ['never responds', true],
  ])("reports address-unreachable within 10 s and isn't declared failed if the address %s", (_, isSilent) => {
    const { failed, reports } = run(peers, 'nowhere:7000', isSilent)
    expect(failed).toEqual([])
    expect(reports[0]).toMatchObject({ kind: 'address-unreachable', severity: 'warning', address: 'nowhere:7000' })
    expect(reports[0]?.message).toMatch(/ nowhere:7000 \(tried by n\d.*set the "advertise" option/)
    expect(reports[0]?.atMs).toBeLessThanOrEqual(10_000)
    expect(reports.every(({ kind }) => kind === 'address-unreachable')).toBe(true)
  })
})

test('a node with a reachable advertised address reports no diagnostics', () => {
  expect(run(5, 'behind:7000')).toEqual({ failed: [], reports: [] })
})

test('two nodes that advertise the same address both report the conflict within a second', () => {
  const { failed, reports } = run(3, 'n0:7000')
  const conflict = 'advertises the same address as this node, n0:7000; set the "advertise" option'
  expect(failed).toEqual([])
  expect(reports[0]).toMatchObject({ kind: 'address-unreachable' })
  expect(reports[0]?.message).toContain(`behind ${conflict}`) // reported by n0
  expect(reports[1]?.message).toContain(`n0:7000 ${conflict}`) // reported by the new node
  expect(reports[1]?.atMs).toBeLessThan(1000)
})
