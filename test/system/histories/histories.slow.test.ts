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

// `npm run histories` runs more seeds, and each workload alone.
test.each(faultKinds.map((_, i) => drawPlan(i + 1)))(
  'all entry points keep their promises through a deploy with the fault "$fault.kind"',
  async ({ seed }) => {
    const history = await runHistory(all, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(all, history)).toBe('')
    expect([...history.counts.keys()]).toEqual(expect.arrayContaining(['broadcasts received', 'scheduled runs']))
  },
)

test.each(faultKinds.map((_, i) => drawPlan(i + 1)))(
  'all sources of keyed state obey the laws of the streams through the fault "$fault.kind"',
  async ({ seed }) => {
    const history = await runHistory(streams, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(streams, history)).toBe('')
    const sources = ['node', 'shared map', 'presence', 'Gossiper', 'observer', 'page']
    expect([...history.counts.keys()]).toEqual(expect.arrayContaining(sources.map((name) => `${name}: emissions`)))
  },
)

// Both fail if a dialler gives up its place in the queue of a busy peer.
test.each([
  { cluster: 'with keys', workload: values, seed: 1 },
  { cluster: 'with calls, presence and a map', workload: together([calls, presence, map]), seed: 2 },
])('a busy cluster $cluster becomes healthy again after an overload', async ({ workload, seed }) => {
  const history = await runHistory(workload, seed, drawOverloadPlan)
  expect(history.violations.length === 0 ? '' : describeHistory(workload, history)).toBe('')
  expect(history.counts.get('false expiries during an overload')).toBeGreaterThan(0)
})

test.each([2, 5, 9].map(drawPlan))(
  'jobs with a store keep their promises through the fault "$fault.kind"',
  async ({ seed }) => {
    const history = await runHistory(storedJobs, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(storedJobs, history)).toBe('')
    expect(history.counts.get('attempts')).toBeGreaterThan(0)
  },
)

test.each([2, 5, 9].map(drawPlan))(
  'seeds in a store keep their promises through the fault "$fault.kind"',
  async ({ seed }) => {
    const history = await runHistory(storedSeeds, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(storedSeeds, history)).toBe('')
    expect(history.counts.get('starts beside a closed port')).toBeGreaterThan(0)
  },
)

// A returning client has to wait for these pauses. In 116, a short-lived process emits while two others are paused.
test('at least 95 % of the clients of Socket.IO recover in deploys with pauses, a partition or a cut link, and none wrongly', async () => {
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
  'a map with a store keeps its promises through the fault "$fault.kind"',
  async ({ seed }) => {
    const history = await runHistory(storedMap, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(storedMap, history)).toBe('')
    expect(history.counts.get('committed writes')).toBeGreaterThan(0)
  },
)

test.each([3, 19].map(drawPlan))(
  'a rate limit keeps its promises through the fault "$fault.kind" and the isolation of a process',
  async ({ seed }) => {
    const history = await runHistory(rateLimits, seed)
    expect(history.violations.length === 0 ? '' : describeHistory(rateLimits, history)).toBe('')
    expect(history.counts.get('used-up limits')).toBeGreaterThan(0)
  },
)

test.each([
  { durationMs: 179_000, broken: [] },
  { durationMs: 182_000, broken: ['the fault after the deploy ends'] },
])('a fault of $durationMs ms after the deploy has its own deadline', async ({ durationMs, broken }) => {
  const begin: Workload['begin'] = (history) => ({
    start: () => ({ ready: Promise.resolve(), act: () => undefined }),
    afterDeploy: async () => {
      await history.sleep(durationMs)
    },
    check: () => undefined,
  })
  const history = await runHistory({ name: 'idle', actEveryMs: 10_000, settleMs: 0, begin }, 1)
  expect(brokenRules(history)).toEqual(broken)
})

test('a seed always gives the same history', async () => {
  const describeRun = async () => describeHistory(all, await runHistory(all, 3), true)
  expect(await describeRun()).toBe(await describeRun())
})
