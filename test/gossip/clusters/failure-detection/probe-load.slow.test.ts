import { hosts, observed } from '../support.js'

const nodes = 100

/** Crashes one node, then counts the digests sent each second to that node and to the busiest healthy one. */
const aroundDeath = (options: { probers?: number }) => {
  const { cluster, of } = observed(options, { checked: false })
  cluster.startMany(hosts(nodes))
  cluster.advanceBy(15_000)
  cluster.crash('n42')
  const seconds: Map<string, number>[] = []
  for (let second = 0; second < 20; second++) {
    const asked = new Map<string, number>()
    cluster.network.tap(({ type }, _, { host }) => {
      if (type === 'digest') asked.set(host, (asked.get(host) ?? 0) + 1)
    })
    cluster.advanceBy(1000)
    seconds.push(asked)
  }
  const dead = seconds.map((asked) => asked.get('n42') ?? 0)
  const healthy = seconds.map((asked) => Math.max(...[...asked].map(([host, count]) => (host === 'n42' ? 0 : count))))
  return { dead, healthy, of, sum: dead.reduce((sum, count) => sum + count, 0) }
}

test.each([[100], [5]])("a dead node in a cluster of 100 isn't flooded with probes (%i probers)", (probers) => {
  const { dead, healthy, of, sum } = aroundDeath({ probers })
  // Nodes evaluate their peers four times a second, and chance can briefly double the probe rate.
  expect(Math.max(...dead)).toBeLessThanOrEqual(2 * 4 * Math.min(probers, nodes) + 5)
  // Probing lasts a few seconds. After that, the failed peer is contacted about once per round.
  expect(sum).toBeLessThan(6 * nodes)
  expect(Math.max(...dead.slice(10))).toBeLessThan(8)
  expect(Math.max(...healthy)).toBeLessThan(probers === 100 ? 16 : 12) // measured 9 to 13 across eight seeds with 100 probers
  expect(new Set(of('failed').map(({ peer }) => peer))).toEqual(new Set(['n42']))
  expect(new Set(of('failed').map(({ at }) => at)).size).toBe(nodes - 1)
})
