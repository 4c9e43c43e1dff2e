import { SimulatedCluster } from '../../../../src/tools/testing/index.js'

const address = '172.17.0.2:7000'

/** Simulates containers on two machines that discover the same private address. The second one joins through `seed`. */
const run = (seed: string) => {
  const cluster = new SimulatedCluster({ seed: 3 })
  cluster.startMany(['n0', 'n1', 'n2'])
  const reports: string[] = []
  const reasons: (string | undefined)[] = []
  for (const [name, seeds] of [
    ['first', ['n0']],
    ['second', [seed]],
  ] as const) {
    const node = cluster.start(name, { seeds, options: { advertise: address } })
    node.diagnostics$.subscribe(({ kind, message }) => reports.push(`${kind}: ${message}`))
    node.statusDetails$.subscribe({ next: ({ reason }) => reason && reasons.push(reason.message) })
    cluster.advanceBy(4000)
  }
  cluster.advanceBy(60_000)
  return { reports, reasons }
}

test.each([
  ['each other', 'first'],
  ['only a common peer', 'n1'],
])('two nodes that discover the same address report the conflict if they can reach %s', (_, seed) => {
  const { reports, reasons } = run(seed)
  const told = `two nodes advertise the address ${address}`
  expect(reasons).toEqual([expect.stringContaining(told)])
  expect(reports).toContainEqual(expect.stringMatching(`^name-conflict: .*${told}.*set the "advertise" option`))
  for (const report of reports) expect(report).toContain('"advertise"')
})
