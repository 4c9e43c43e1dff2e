import { coreShare, median, quantile } from '../../../src/cli/simulate/measures.js'
import { defaultSetup, describeSetup, type SimulationSetup } from '../../../src/cli/simulate/setup.js'
import { runSimulation } from '../../../src/cli/simulate/run.js'

const small: SimulationSetup = { ...defaultSetup, nodes: 12, idleMs: 10_000, writes: 3, newcomers: 2, crashes: 2 }

test('a simulation takes all samples, and an event reaches half of the nodes before all', () => {
  const measures = runSimulation(small)
  expect(measures.allKnowAllMs).toEqual([expect.any(Number)])
  for (const [i, all] of measures.writeAllMs.entries()) {
    expect(all).toBeGreaterThanOrEqual(measures.write99Ms[i]!)
    expect(measures.write99Ms[i]).toBeGreaterThanOrEqual(measures.writeHalfMs[i]!)
  }
  expect(measures.writeAllMs).toHaveLength(3)
  expect(measures.rumorNodeWrites).toBe(36)
  expect(measures.rumorBytes / measures.rumorNodeWrites).toBeGreaterThan(100)
  expect(measures.newPeerAllMs).toEqual([expect.any(Number), expect.any(Number)])
  for (const [i, all] of measures.crashAllMs.entries()) {
    expect(all).toBeGreaterThanOrEqual(measures.crashHalfMs[i]!)
    expect(measures.crashHalfMs[i]).toBeGreaterThanOrEqual(measures.crashFirstMs[i]!)
    expect(measures.crashFirstMs[i]).toBeGreaterThan(600) // the shortest time in which a node can refute a suspicion
  }
  expect(measures.crashAllMs).toHaveLength(2)
  expect(measures.falseFailures).toBe(0)
  expect(measures.nodeHours).toBeGreaterThan((12 * 10) / 3600)
  expect(measures.idleNodeSeconds).toBe(120)
  expect(measures.idleMessages / measures.idleNodeSeconds).toBeGreaterThan(1)
  expect(measures.idleBytes).toBeGreaterThan(measures.idleMessages * 50)
  expect(measures.largestBytes).toBeGreaterThanOrEqual(measures.idleLargestBytes)
})

test('the seed determines the measures, and each repeat uses the next seed', () => {
  const lossy = { ...small, link: { latencyMs: 3, jitterMs: 5, loss: 0.1 } }
  const first = runSimulation(lossy)
  expect(first.idleCpuMs).toBeGreaterThan(0)
  expect({ ...runSimulation(lossy), idleCpuMs: first.idleCpuMs }).toEqual(first)
  const second = runSimulation({ ...lossy, seed: 2 })
  expect(second.crashAllMs).not.toEqual(first.crashAllMs)
  const both = runSimulation({ ...lossy, repeats: 2 })
  expect(both.crashAllMs).toEqual([...first.crashAllMs, ...second.crashAllMs])
  expect(both.idleBytes).toBe(first.idleBytes + second.idleBytes)
})

test('a simulation measures the utilization of a shared core', () => {
  expect(runSimulation(small).idleBusyMs).toBe(0)
  const measures = runSimulation({ ...small, idleMs: 60_000, inputCostMs: 2 })
  // two timers and two messages a node-second, and the connections that open and close after the start
  const share = coreShare(small, measures)
  expect(share).toBeGreaterThan((12 * 4 * 2) / 1000)
  expect(share).toBeLessThan((12 * 5 * 2) / 1000)
  expect(measures.falseFailures).toBe(0)
})

test('a timeout gives no sample', () => {
  const deaf = runSimulation({ ...small, link: { loss: 1 }, withinMs: 2000, idleMs: 1000 })
  expect(deaf.allKnowAllMs).toEqual([undefined])
  expect(deaf.writeAllMs).toEqual([undefined, undefined, undefined])
  expect(median(deaf.crashAllMs)).toBeUndefined()
})

test('a report about a live node counts as a false failure', () => {
  const hasty = { tuning: { suspectPhi: 0.5 } }
  // Most live nodes refute a suspicion, even over bad links: it takes a loss of 90 % for some to fail.
  const measures = runSimulation({ ...small, options: hasty, link: { loss: 0.9 }, crashes: 0 })
  expect(measures.falseFailures).toBeGreaterThan(0)
})

test('quantiles count timeouts as the largest samples', () => {
  expect(quantile([3, 1, 2, 4], 0)).toBe(1)
  expect(median([3, 1, 2])).toBe(2)
  expect(quantile([3, undefined, 2], 0.5)).toBe(3)
  expect(quantile([3, undefined, 2], 1)).toBeUndefined()
  expect(median([])).toBeUndefined()
})

test('a split is detected, is not counted as a false failure, and heals', () => {
  const measures = runSimulation({ ...small, splitMs: 40_000, crashes: 1 })
  const [half, all] = [measures.splitHalfMs[0]!, measures.splitAllMs[0]!]
  expect(half).toBeGreaterThan(2000)
  expect(all).toBeGreaterThanOrEqual(half)
  expect(all).toBeLessThan(40_000)
  expect(measures.healAllMs[0]).toBeGreaterThanOrEqual(measures.healHalfMs[0]!)
  expect(measures.healAllMs[0]).toBeGreaterThan(0)
  expect(measures.falseFailures).toBe(0)
  expect(measures.crashAllMs).toEqual([expect.any(Number)])
})

test.each([0, 0.2, 1])('a split with a share of %d has at least one node on each side', async (splitShare) => {
  const measures = runSimulation({ ...small, splitMs: 40_000, splitShare })
  expect(measures.splitAllMs).toEqual([expect.any(Number)])
  expect(measures.healAllMs[0]).toBeGreaterThan(0)
  expect(measures.falseFailures).toBe(0)
})

test('there are no split times without a split, or if no node detects it', () => {
  const { splitHalfMs, splitAllMs, healHalfMs, healAllMs } = runSimulation(small)
  expect([splitHalfMs, splitAllMs, healHalfMs, healAllMs]).toEqual([[], [], [], []])
  const short = runSimulation({ ...small, splitMs: 1000 })
  expect(short.splitHalfMs).toEqual([undefined])
  expect(short.splitAllMs).toEqual([undefined])
  expect(short.healAllMs).toEqual([0])
  expect(short.falseFailures).toBe(0)
})

test('the description of a setup names its size, network, seed and split', () => {
  expect(describeSetup({ ...small, splitMs: 40_000 })).toBe(
    '12 nodes, 2 ms latency, 2 ms jitter, 0 % loss, seed 1, split for 40 s',
  )
  expect(describeSetup({ ...small, splitMs: 40_000, splitShare: 0.1 })).toMatch(
    /seed 1, split for 40 s into 10 % and the rest$/,
  )
  expect(describeSetup(small)).toBe('12 nodes, 2 ms latency, 2 ms jitter, 0 % loss, seed 1')
})
