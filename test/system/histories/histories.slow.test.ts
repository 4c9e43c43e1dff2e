import { Cluster } from '../../../src/features/rate-limit/cluster.js'
import { Owner } from '../../../src/features/rate-limit/owner.js'
import { Replication } from '../../../src/features/rate-limit/replication.js'
import { Router } from '../../../src/features/rate-limit/router.js'
import type { History } from './history.js'
import { drawOverloadPlan, drawPlan, faultKinds } from './plan.js'
import { brokenRules, describeHistory } from './report.js'
import { runHistory } from './run.js'
import { together, type Workload } from './workload.js'
import { combinable } from './workloads/index.js'
import { calls } from './workloads/calls.js'
import { map } from './workloads/map.js'
import { presence } from './workloads/presence.js'
import { rateLimits } from './workloads/rate-limits.js'
import { faultClassOf, socketIo } from './workloads/socket-io.js'
import { storedJobs } from './workloads/stored-jobs.js'
import { storedMap } from './workloads/stored-map.js'
import { storedSeeds } from './workloads/stored-seeds.js'
import { streams } from './workloads/streams/index.js'
import { values } from './workloads/values.js'

const all = together(combinable)

// `npm run histories` covers more seeds, and runs each workload separately.
test.each(faultKinds.map((_, i) => drawPlan(i + 1)))(
  'all entry points keep their guarantees during a rolling deploy with the "$fault.kind" fault',
  async ({ seed }) => {
    const history = await runHistory(all, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(all, history)).toBe('')
    expect([...history.counts.keys()]).toEqual(expect.arrayContaining(['broadcasts received', 'scheduled runs']))
  },
)

test.each(faultKinds.map((_, i) => drawPlan(i + 1)))(
  'all sources of keyed state obey the stream laws during a deploy with the "$fault.kind" fault',
  async ({ seed }) => {
    const history = await runHistory(streams, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(streams, history)).toBe('')
    const sources = ['node', 'shared map', 'presence', 'Gossiper', 'observer', 'page']
    expect([...history.counts.keys()]).toEqual(expect.arrayContaining(sources.map((name) => `${name}: emissions`)))
  },
)

// Both cases fail if a dialler times out and loses its place in a busy peer's queue.
test.each([
  { cluster: 'with encryption keys', workload: values, seed: 1 },
  { cluster: 'with calls, presence and a map', workload: together([calls, presence, map]), seed: 2 },
])('a busy cluster $cluster recovers from an overload', async ({ workload, seed }) => {
  const history = await runHistory(workload, seed, drawOverloadPlan)
  expect(history.violations.length === 0 ? '' : describeHistory(workload, history)).toBe('')
  expect(history.counts.get('false expiries during an overload')).toBeGreaterThan(0)
})

test.each([2, 5, 9].map(drawPlan))(
  'jobs with a store keep their guarantees during a deploy with the "$fault.kind" fault',
  async ({ seed }) => {
    const history = await runHistory(storedJobs, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(storedJobs, history)).toBe('')
    expect(history.counts.get('attempts')).toBeGreaterThan(0)
  },
)

test.each([2, 5, 9].map(drawPlan))(
  'storeSeeds keeps its guarantees during a deploy with the "$fault.kind" fault',
  async ({ seed }) => {
    const history = await runHistory(storedSeeds, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(storedSeeds, history)).toBe('')
    expect(history.counts.get('starts beside a closed port')).toBeGreaterThan(0)
  },
)

// These seeds make a reconnecting client wait for paused processes. In seed 116, a short-lived process emits while two
// others are paused.
test('at least 95% of Socket.IO reconnections recover during pauses, partitions or cut links, and none wrongly', async () => {
  let recoveries = 0
  let refusals = 0
  for (const { seed, fault } of [5, 36, 46, 74, 116, 158].map(drawPlan)) {
    expect(['pause', 'partition', 'cut']).toContain(fault.kind)
    const history = await runHistory(socketIo, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(socketIo, history)).toBe('')
    recoveries += history.counts.get(`recoveries with the fault ${faultClassOf(history.plan)}`) ?? 0
    refusals += history.counts.get(`refusals with the fault ${faultClassOf(history.plan)}`) ?? 0
  }
  expect(recoveries + refusals).toBeGreaterThan(50)
  expect(recoveries / (recoveries + refusals)).toBeGreaterThanOrEqual(0.95)
})

test.each([1, 4, 8].map(drawPlan))(
  'a shared map with a store keeps its guarantees during a deploy with the "$fault.kind" fault',
  async ({ seed }) => {
    const history = await runHistory(storedMap, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(storedMap, history)).toBe('')
    expect(history.counts.get('committed writes')).toBeGreaterThan(0)
  },
)

test.each([3, 19].map(drawPlan))(
  'rate limits keep their guarantees during the "$fault.kind" fault and when a process is isolated',
  async ({ seed }) => {
    const history = await runHistory(rateLimits, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(rateLimits, history)).toBe('')
    expect(history.counts.get('used-up limits')).toBeGreaterThan(0)
  },
)

/**
 * The next seeds lead to rare events, which test the checker's excuses. Those events depend on the exact sequence of
 * random numbers and exchanges, so we switch off the two steps that add to it.
 */
const keepRareEvents = (): void => {
  jest.spyOn(Cluster.prototype, 'renewId').mockImplementation()
  jest.spyOn(Owner.prototype, 'gossipWith').mockImplementation()
}

describe("a rate limit's counter that waits for a connection to its new owner", () => {
  const seed = 500_000_014
  beforeEach(keepRareEvents)
  afterEach(() => void jest.restoreAllMocks())

  test('may cause a rejection just after its hits should have expired', async () => {
    const history = await runHistory(rateLimits, seed)
    expect(brokenRules(history)).toEqual([])
    expect(history.counts.get('refusals because a counter waited for a connection')).toBe(1)
  })

  test('does not excuse a mutant that keeps transferred hits 3 s too long', async () => {
    const receive = Reflect.get(Replication.prototype, 'receive')
    jest.spyOn(Replication.prototype, 'receive').mockImplementation(function (this: Replication, peer, copies) {
      const younger = copies.map((copy) => ({ ...copy, ageMs: copy.ageMs - 3000 }))
      receive.call(this, peer, younger)
    })
    expect(brokenRules(await runHistory(rateLimits, seed))).toContain('no client is refused below its limit')
  })
})

describe("hits that are counted locally while a rate limit's owner is replaced", () => {
  const seed = 610_000_003
  beforeEach(keepRareEvents)
  afterEach(() => void jest.restoreAllMocks())

  test('may undo a reset', async () => {
    const history = await runHistory(rateLimits, seed)
    expect(brokenRules(history)).toEqual([])
    expect(history.counts.get('resets that have overtaken hits delayed by a failover')).toBe(1)
  })

  test('do not excuse a mutant that ignores resets', async () => {
    const answer = Reflect.get(Owner.prototype, 'answer')
    jest.spyOn(Owner.prototype, 'answer').mockImplementation(function (this: Owner, { command, ...update }) {
      const kind = command.kind === 'reset' ? 'read' : command.kind
      return answer.call(this, { ...update, command: { ...command, kind } })
    })
    const history = await runHistory(rateLimits, seed)
    expect(brokenRules(history)).toContain('a reset takes effect')
    // The reset that overtook its hits had nothing to clear, so ignoring that one makes no difference.
    expect(history.counts.get('resets that have overtaken hits delayed by a failover')).toBe(1)
  })
})

describe('a rate limit reset that its slow owner has not confirmed', () => {
  const seed = 610_000_046
  beforeEach(keepRareEvents)
  afterEach(() => void jest.restoreAllMocks())

  test('may erase the next hit', async () => {
    const history = await runHistory(rateLimits, seed)
    expect(brokenRules(history)).toEqual([])
    expect(history.counts.get('hits that a pending reset has erased')).toBe(1)
  })

  test('does not excuse a mutant that erases the hit without a warning', async () => {
    jest.spyOn(Cluster.prototype, 'warn').mockImplementation()
    const { violations } = await runHistory(rateLimits, seed)
    expect(violations).toContainEqual(
      expect.objectContaining({ rule: 'a hit after a reset counts', detail: 'user-21' }),
    )
  })
})

describe('a rate-limited process that starts during a partition', () => {
  const seed = 610_000_014
  afterEach(() => void jest.restoreAllMocks())

  test('may count locally until it has declared the other side failed', async () => {
    expect(brokenRules(await runHistory(rateLimits, seed))).toEqual([])
  })

  test('does not excuse a mutant that keeps counting locally after the owner is replaced', async () => {
    const isCircuitOpen = Reflect.get(Router.prototype, 'isCircuitOpen')
    const stuckKeys = new Map<Router, Set<string>>()
    jest.spyOn(Router.prototype, 'isCircuitOpen').mockImplementation(function (this: Router, key) {
      const keys = stuckKeys.get(this) ?? new Set()
      if (isCircuitOpen.call(this, key)) stuckKeys.set(this, keys.add(key))
      return keys.has(key)
    })
    expect(brokenRules(await runHistory(rateLimits, seed))).toContain('no client exceeds the bound')
  })

  // In seed 64, the partition heals at 43 s, n5 starts at 48 s, and n3 is isolated from 76 to 93 s.
  test('does not excuse a mutant that starts after the partition, and counts locally during a later fault', async () => {
    let history: History
    const isCircuitOpen = Reflect.get(Router.prototype, 'isCircuitOpen')
    jest.spyOn(Router.prototype, 'isCircuitOpen').mockImplementation(function (this: Router, key) {
      const { name } = (Reflect.get(this, 'cluster') as Cluster).gossip
      return (name === 'n5:7000' && 77_000 <= history.nowMs && history.nowMs < 93_000) || isCircuitOpen.call(this, key)
    })
    const begin: Workload['begin'] = (begun) => {
      history = begun
      return rateLimits.begin(begun)
    }
    expect(brokenRules(await runHistory({ ...rateLimits, begin }, 64))).toContain('no client exceeds the bound')
  })
})

test.each([
  { durationMs: 179_000, broken: [] },
  { durationMs: 182_000, broken: ['the fault after the deploy ends'] },
])(
  'runHistory gives the afterDeploy fault its own 180 s deadline (fault duration: $durationMs ms)',
  async ({ durationMs, broken }) => {
    const begin: Workload['begin'] = (history) => ({
      start: () => ({ ready: Promise.resolve(), act: () => undefined }),
      afterDeploy: async () => {
        await history.sleep(durationMs)
      },
      check: () => undefined,
    })
    const history = await runHistory({ name: 'idle', actEveryMs: 10_000, settleMs: 0, begin }, 1)
    expect(brokenRules(history)).toEqual(broken)
  },
)

test('runHistory produces the same history for the same seed', async () => {
  const describeRun = async () => describeHistory(all, await runHistory(all, 3), true)
  expect(await describeRun()).toBe(await describeRun())
})
