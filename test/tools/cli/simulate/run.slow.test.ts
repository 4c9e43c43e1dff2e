import { describeSetup } from '../../../../src/tools/cli/commands/simulate.js'
import { defaultSetup, quantile, runSimulation, type SimulationSetup } from '../../../../src/tools/cli/simulation.js'

const small: SimulationSetup = { ...defaultSetup, nodes: 12, durationS: 10, writes: 3, newcomers: 2, crashes: 2 }
/** Matches a finite time, meaning that the measurement didn't time out. */
const finite = { asymmetricMatch: Number.isFinite }

test('runSimulation collects every sample, and its times to reach half and all of the nodes are consistent', () => {
  const measures = runSimulation(small)
  expect(measures.times.allKnowAllMs).toEqual([finite])
  for (const [i, all] of measures.times.writeAllMs.entries()) {
    expect(all).toBeGreaterThanOrEqual(measures.times.write99Ms[i]!)
    expect(measures.times.write99Ms[i]).toBeGreaterThanOrEqual(measures.times.writeHalfMs[i]!)
  }
  expect(measures.times.writeAllMs).toHaveLength(3)
  expect(measures.rumorBytesPerNodeAndWrite).toBeGreaterThan(100)
  expect(measures.times.newPeerAllMs).toEqual([finite, finite])
  for (const [i, all] of measures.times.crashAllMs.entries()) {
    expect(all).toBeGreaterThanOrEqual(measures.times.crashHalfMs[i]!)
    expect(measures.times.crashHalfMs[i]).toBeGreaterThanOrEqual(measures.times.crashFirstMs[i]!)
    expect(measures.times.crashFirstMs[i]).toBeGreaterThan(600) // the minimum time that a node gets to refute a suspicion
  }
  expect(measures.times.crashAllMs).toHaveLength(2)
  expect(measures.falseFailures).toBe(0)
  expect(measures.nodeHours).toBeGreaterThan((12 * 10) / 3600)
  expect(measures.idle.messagesPerNodeSecond).toBeGreaterThan(1)
  expect(measures.idle.messagesPerNodeSecond).toBeLessThan(5)
  expect(measures.idle.bytesPerNodeSecond).toBeGreaterThan(measures.idle.messagesPerNodeSecond * 50)
  expect(measures.largestMessageBytes).toBeGreaterThanOrEqual(measures.idle.largestMessageBytes)
})

test('runSimulation is deterministic for a given seed, and uses the next seed for each repeat', () => {
  const lossy = { ...small, latencyMs: 3, jitterMs: 5, loss: 0.1 }
  const first = runSimulation(lossy)
  expect(first.idleCpuMsPerNodeSecond).toBeGreaterThan(0)
  expect({ ...runSimulation(lossy), idleCpuMsPerNodeSecond: first.idleCpuMsPerNodeSecond }).toEqual(first)
  const second = runSimulation({ ...lossy, seed: 2 })
  expect(second.times.crashAllMs).not.toEqual(first.times.crashAllMs)
  const both = runSimulation({ ...lossy, repeats: 2 })
  expect(both.times.crashAllMs).toEqual([...first.times.crashAllMs, ...second.times.crashAllMs])
  expect(2 * both.idle.bytesPerNodeSecond).toBeCloseTo(first.idle.bytesPerNodeSecond + second.idle.bytesPerNodeSecond)
})

test('runSimulation measures the utilization of a shared CPU core', () => {
  expect(runSimulation(small).idle.coreShare).toBe(0)
  const measures = runSimulation({ ...small, durationS: 60, inputCostMs: 2 })
  // A resting node handles a heartbeat, one message and half a round timer per second, plus the connections that it
  // opens to its neighbors. Before it rests, it handles two timers and two messages.
  const share = measures.idle.coreShare
  expect(share).toBeGreaterThan((12 * 2.5 * 2) / 1000)
  expect(share).toBeLessThan((12 * 4 * 2) / 1000)
  expect(measures.falseFailures).toBe(0)
})

test('runSimulation records a timeout as an infinite sample', () => {
  const deaf = runSimulation({ ...small, loss: 1, withinS: 2, durationS: 1 })
  expect(deaf.times.allKnowAllMs).toEqual([Infinity])
  expect(deaf.times.writeAllMs).toEqual([Infinity, Infinity, Infinity])
  expect(quantile(deaf.times.crashAllMs, 0.5)).toBe(Infinity)
})

test("runSimulation counts a live node that's declared failed as a false failure", () => {
  const hasty = { tuning: { suspectPhi: 0.5 } }
  // Live nodes usually refute a suspicion even over bad links, so it takes 90% loss for some to be declared failed.
  // Even then an occasional run has no failures, so we try several seeds.
  const hasFalseFailure = (seed: number): boolean =>
    runSimulation({ ...small, seed, options: hasty, loss: 0.9, crashes: 0 }).falseFailures > 0
  expect([1, 2, 3, 4, 5].some(hasFalseFailure)).toBe(true)
})

test('quantile treats timeouts as the largest samples', () => {
  expect(quantile([3, 1, 2, 4], 0)).toBe(1)
  expect(quantile([3, 1, 2], 0.5)).toBe(2)
  expect(quantile([3, Infinity, 2], 0.5)).toBe(3)
  expect(quantile([3, Infinity, 2], 1)).toBe(Infinity)
  expect(quantile([], 0.5)).toBe(0)
})

test('runSimulation measures how long a split takes to be detected and to heal, without counting false failures', () => {
  const measures = runSimulation({ ...small, splitS: 40, crashes: 1 })
  const half = measures.times.splitHalfMs[0]!
  const all = measures.times.splitAllMs[0]!
  expect(half).toBeGreaterThan(2000)
  expect(all).toBeGreaterThanOrEqual(half)
  expect(all).toBeLessThan(40_000)
  expect(measures.times.healAllMs[0]).toBeGreaterThanOrEqual(measures.times.healHalfMs[0]!)
  expect(measures.times.healAllMs[0]).toBeGreaterThan(0)
  expect(measures.falseFailures).toBe(0)
  expect(measures.times.crashAllMs).toEqual([finite])
})

test.each([0, 0.2, 1])(
  'runSimulation puts at least one node on each side of a split when splitShare is %d',
  async (splitShare) => {
    const measures = runSimulation({ ...small, splitS: 40, splitShare })
    expect(measures.times.splitAllMs).toEqual([finite])
    expect(measures.times.healAllMs[0]).toBeGreaterThan(0)
    expect(measures.falseFailures).toBe(0)
  },
)

test('runSimulation reports no partition timings without a partition, and Infinity for one that goes undetected', () => {
  const { splitHalfMs, splitAllMs, healHalfMs, healAllMs } = runSimulation(small).times
  expect([splitHalfMs, splitAllMs, healHalfMs, healAllMs]).toEqual([[], [], [], []])
  const short = runSimulation({ ...small, splitS: 1 })
  expect(short.times.splitHalfMs).toEqual([Infinity])
  expect(short.times.splitAllMs).toEqual([Infinity])
  expect(short.times.healAllMs).toEqual([0])
  expect(short.falseFailures).toBe(0)
})

test('describeSetup lists the cluster size, network, seed and split', () => {
  expect(describeSetup({ ...small, splitS: 40 })).toBe(
    '12 nodes, 2 ms latency, 2 ms jitter, 0 % loss, seed 1, split for 40 s',
  )
  expect(describeSetup({ ...small, splitS: 40, splitShare: 0.1 })).toMatch(
    /seed 1, split for 40 s into 10 % and the rest$/,
  )
  expect(describeSetup(small)).toBe('12 nodes, 2 ms latency, 2 ms jitter, 0 % loss, seed 1')
})
