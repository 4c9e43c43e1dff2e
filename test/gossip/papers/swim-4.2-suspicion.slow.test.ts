import { Scenarios } from '../../../bench/detection/scenarios.js'
import { median } from '../../../bench/lib/report.js'

const clustersOf = (size: number, count = 5): Scenarios[] =>
  Array.from({ length: count }, (_, i) => new Scenarios(size, i + 1))

describe.each([2, 3, 10])('in a cluster of %d nodes,', (size) => {
  test('the median time for all nodes to detect a killed process is under a second', () => {
    expect(median(clustersOf(size).map((cluster) => cluster.kill().allMs))).toBeLessThan(1000)
  })

  test('the median time for all nodes to detect a lost machine is under 4.5 s, even with connections left open', () => {
    expect(median(clustersOf(size, 21).map((cluster) => cluster.vanish().allMs))).toBeLessThan(4500)
  })

  test("a process that pauses for 4 s isn't declared failed", () => {
    for (const cluster of clustersOf(size)) {
      for (let i = 0; i < 4; i++) cluster.pause(4000)
      expect(cluster.falseFailures).toBe(0)
    }
  })

  test("a machine that is offline for 2.5 s isn't declared failed", () => {
    for (const scenarios of clustersOf(size)) {
      const { cluster } = scenarios
      cluster.network.partition(['n1'])
      cluster.advanceBy(2500)
      cluster.network.heal()
      cluster.advanceBy(10_000)
      expect(scenarios.falseFailures).toBe(0)
    }
  })
})

test('no node is declared failed when a fifth of all links are cut', () => {
  for (const cluster of clustersOf(10)) {
    cluster.cutLinks(0.2, 30_000)
    expect(cluster.falseFailures).toBe(0)
  }
})
