import { drawOverloadPlan, drawPlan, faultKinds } from './plan.js'
import type { History } from './history.js'
import { brokenRules, describeHistory } from './report.js'
import { findHistory, runHistory } from './run.js'
import { together, type Workload } from './workload.js'
import { combinable } from './workloads/index.js'
import { broadcasts } from './workloads/broadcasts.js'
import { calls } from './workloads/calls.js'
import { emissions } from './workloads/emissions/index.js'
import { map } from './workloads/map.js'
import { presence } from './workloads/presence.js'
import { rateLimits } from './workloads/rate-limits.js'
import { faultClassOf, socketIo } from './workloads/socket-io.js'
import { storedJobs } from './workloads/stored-jobs.js'
import { storedMap } from './workloads/stored-map.js'
import { storedSeeds } from './workloads/stored-seeds.js'
import { streams } from './workloads/streams/index.js'
import { values } from './workloads/values.js'

const failsOrCounts =
  (what: string) =>
  ({ violations, counts }: History): boolean =>
    violations.length > 0 || counts.has(what)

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

test.each([
  { seed: 70, covers: ['histories with certificates', 'joins with more state than fits in a reply'] },
  { seed: 22, covers: ['joins with more state than fits in a reply'] },
])('every emission is true during a deploy, a fault and restarts (seed $seed)', async ({ seed, covers }) => {
  const history = await runHistory(emissions, seed)
  expect(history.violations.length === 0 ? '' : describeHistory(emissions, history)).toBe('')
  const always = ['restarts under one name', 'restarts of the only seed', 'stand-downs', 'settled members checked']
  expect([...history.counts.keys()]).toEqual(expect.arrayContaining([...always, ...covers]))
})

test('an observer obeys the stream laws when it forgets a departed peer and hears of it again', async () => {
  const history = await runHistory(streams, 208_230_030)
  expect(history.violations.length === 0 ? '' : describeHistory(streams, history)).toBe('')
})

test('a Gossiper obeys the stream laws when a short pause on a slow core delays an `expire` event', async () => {
  const history = await runHistory(streams, 208_280_169)
  expect(history.violations.length === 0 ? '' : describeHistory(streams, history)).toBe('')
})

test('a Socket.IO client stays connected if a server that it has left is still fetching its session', async () => {
  const history = await runHistory(socketIo, 208_260_024)
  expect(history.violations.length === 0 ? '' : describeHistory(socketIo, history)).toBe('')
})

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
// others are paused. One timing of seed 158 can refuse most of its few clients, so each plan runs with four timings.
test('at least 95% of Socket.IO reconnections recover during pauses, partitions or cut links, and none wrongly', async () => {
  let recoveries = 0
  let refusals = 0
  const plans = [5, 36, 46, 74, 116, 158].map(drawPlan)
  for (const plan of plans.flatMap((one) => [0, 1, 2, 3].map((timing) => ({ ...one, seed: one.seed + timing })))) {
    expect(['pause', 'partition', 'cut']).toContain(plan.fault.kind)
    const history = await runHistory(socketIo, plan.seed, () => plan)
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
    expect(history.counts.get('requests allowed by the cluster')).toBeGreaterThan(0)
  },
)

// In these seeds, a slow core makes processes count locally, or a partition starts while hits are in flight.
test.each([706_000_119, 706_000_314, 701_002_035, 701_002_273, 706_000_245, 706_000_287].map(drawPlan))(
  'rate limits are exact except around a warning or an outage (seed $seed, with the "$fault.kind" fault)',
  async ({ seed }) => {
    const history = await findHistory(rateLimits, seed, failsOrCounts('warnings'))
    expect(history.violations.length === 0 ? '' : describeHistory(rateLimits, history)).toBe('')
    expect(history.counts.get('warnings')).toBeGreaterThan(0)
  },
)

test('a small queue may overflow if the relay around a cut link leaves before the backlog is acknowledged', async () => {
  const history = await runHistory(broadcasts, 5)
  expect(history.violations.length === 0 ? '' : describeHistory(broadcasts, history)).toBe('')
  expect(history.counts.get('broadcasts missed')).toBeGreaterThan(0)
})

test.each([918, 208_300_030, 208_300_058])(
  'a gap covers a sender that comes and goes during a long partition (seed %i)',
  async (seed) => {
    const history = await runHistory(broadcasts, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(broadcasts, history)).toBe('')
    expect(history.counts.get('gaps without a count')).toBeGreaterThan(0)
  },
)

test('a user who comes and goes during a short partition may be announced once it heals', async () => {
  const history = await findHistory(presence, 208_310_040, failsOrCounts('announcements held up by a partition'))
  expect(history.violations.length === 0 ? '' : describeHistory(presence, history)).toBe('')
  expect(history.counts.get('announcements held up by a partition')).toBeGreaterThan(0)
})

test("a connection that a partition interrupted doesn't delay calls once it heals", async () => {
  const history = await runHistory(calls, 208_340_000)
  expect(history.violations.length === 0 ? '' : describeHistory(calls, history)).toBe('')
})

test('a process that waits for a paused peer while it starts may run out of room for broadcasts', async () => {
  const history = await runHistory(all, 208_260_000)
  expect(history.violations.length === 0 ? '' : describeHistory(all, history)).toBe('')
  expect(describeHistory(all, history)).toContain('they arrived while this node was loading')
})

test('a request may time out if the route around a cut link opens too late for its handler to finish', async () => {
  const history = await findHistory(all, 208_300_028, failsOrCounts('requests with TIMEOUT, retry is safe: false'))
  expect(history.violations.length === 0 ? '' : describeHistory(all, history)).toBe('')
  expect(history.counts.get('requests with TIMEOUT, retry is safe: false')).toBeGreaterThan(0)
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
