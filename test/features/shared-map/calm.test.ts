import { EMPTY, interval, NEVER, tap } from 'rxjs'
import { createJobs } from '../../../src/features/jobs/index.js'
import { createMessages } from '../../../src/features/messages/index.js'
import { mapNamespaceOf } from '../../../src/features/shared-map/context.js'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { EntryExchange } from '../../../src/features/shared-map/replication/entry-exchange.js'
import { replicaKey, mapRegistrationOf } from '../../../src/features/shared-map/format.js'
import { EntryTable } from '../../../src/features/shared-map/table/entry-table.js'
import { SimulatedCluster, simulationEpochMs } from '../../../src/tools/testing/index.js'
import { contentOf, MapDeployment } from './support.js'

afterEach(() => jest.restoreAllMocks())

test("a new replica doesn't tell its peers about a replica that it only knows second-hand", async () => {
  const deployment = new MapDeployment()
  const { cluster } = deployment
  const seed = cluster.start('seed')
  const messages = createMessages(seed, { namespace: 'map:flags' })
  mapNamespaceOf(seed, 'flags').set(replicaKey, mapRegistrationOf(1))
  messages.answer('compare', () => ({ id: 1, wallMs: simulationEpochMs, replicas: [{ name: 'gone:7000', id: 2 }] }))
  const map = deployment.start('new')
  await cluster.advanceByAsync(2000)
  const response = await cluster.settle(messages.request('new:7000', 'compare', { root: 0, horizonMs: 0, id: 1 }))
  expect(map.isReady).toBe(false) // still waiting for the departed replica
  expect(response).toMatchObject({ replicas: [{ name: 'seed:7000', id: 1 }] })
})

test('new replicas become ready even if one of them has heard from a replica that has since closed [slow]', async () => {
  const deployment = new MapDeployment({ seed: 2, link: { latencyMs: 2 } })
  const { cluster } = deployment
  const open = (name: string) => deployment.start(name, {}, { seeds: ['seed'] })
  const ghost = createMessages(cluster.start('seed'), { namespace: 'map:flags' })
  open('old')
  cluster.advanceBy(4000)
  cluster.pause('old')
  const maps = [open('new-1')]
  cluster.advanceBy(300)
  await cluster.settle(ghost.request('new-1:7000', 'compare', { root: 0, horizonMs: 0, id: 123 }))
  await cluster.settle(ghost.close())
  for (const name of ['new-2', 'new-3']) {
    cluster.advanceBy(700)
    maps.push(open(name))
  }
  cluster.advanceBy(300)
  cluster.crash('old')
  expect(cluster.runUntil(() => maps.every(({ isReady }) => isReady), 30_000, 500)).toBeDefined()
})

describe('an idle replica', () => {
  test('compares hashes every 8 s, and with both partners after a write', () => {
    const deployment = new MapDeployment()
    const [a] = deployment.joinAll('a', 'b')
    deployment.cluster.advanceBy(10_000)
    const compare$ = jest.spyOn(EntryExchange.prototype, 'compare$')
    deployment.cluster.advanceBy(16_000)
    expect(compare$).toHaveBeenCalledTimes(2 * 2)
    compare$.mockClear()
    a.set('x', 1)
    deployment.cluster.advanceBy(2000)
    expect(compare$).toHaveBeenCalledTimes(2 * 2)
  })

  test('pulls a missed write as soon as another replica sends it a different hash', () => {
    const deployment = new MapDeployment()
    const [a, b] = deployment.joinAll('a', 'b')
    jest.spyOn(EntryExchange.prototype, 'push$').mockReturnValue(EMPTY)
    for (const value of [1, 2]) {
      deployment.cluster.advanceBy(10_000)
      a.set('x', value)
      deployment.cluster.advanceBy(1100)
      expect(b.get('x')).toBe(value)
    }
  })
})

test('replicas keep comparing every second while their entries differ', () => {
  const deployment = new MapDeployment()
  const [a] = deployment.joinAll('a', 'b')
  jest.spyOn(EntryExchange.prototype, 'push$').mockReturnValue(EMPTY)
  a.set('x', 1)
  jest.spyOn(EntryTable.prototype, 'put').mockImplementation((entry) => entry)
  deployment.cluster.advanceBy(5000)
  const compare$ = jest.spyOn(EntryExchange.prototype, 'compare$')
  deployment.cluster.advanceBy(8000)
  expect(compare$).toHaveBeenCalledTimes(2 * 8)
})

test("additional idle maps on a node don't schedule additional timers", () => {
  const timersOf = (names: readonly string[]): number => {
    const cluster = new SimulatedCluster()
    const gossip = cluster.start('a')
    for (const name of names) createSharedMap(gossip, name)
    cluster.advanceBy(10_000)
    const schedule = jest.spyOn(cluster.scheduler, 'schedule')
    cluster.advanceBy(10_000)
    return schedule.mock.calls.length
  }
  // Gossip rounds are jittered, so one extra round may fall within the measured period.
  expect(timersOf(['a', 'b', 'c'])).toBeLessThanOrEqual(timersOf(['a']) + 1)
})

test.each([
  ['one pull if no bucket differs', 0, 1],
  ['eight parallel pulls if all buckets differ', 1, 8],
])('a new replica copies the map with %s', (_, hashByte, pulls) => {
  const deployment = new MapDeployment()
  const seed = deployment.cluster.start('seed')
  const messages = createMessages(seed, { namespace: 'map:flags' })
  const responder = { id: 1, wallMs: simulationEpochMs }
  const pull = jest.fn(() => responder)
  mapNamespaceOf(seed, 'flags').set(replicaKey, mapRegistrationOf(1))
  messages.answer('compare', () => ({ ...responder, purgedUntilMs: 0, hashes: Buffer.alloc(4096, hashByte) }))
  messages.answer('pull', pull)
  deployment.join('new')
  expect(pull).toHaveBeenCalledTimes(pulls)
})

describe("on a link that's too slow for the usual request timeout,", () => {
  test('a writer pushes its entries only once and gets them acknowledged', async () => {
    const deployment = new MapDeployment()
    const { cluster } = deployment
    const [a] = deployment.joinAll('a', 'b')
    const push$ = jest.spyOn(EntryExchange.prototype, 'push$')
    cluster.network.setLinks({ bytesPerSecond: 10_000 })
    a.set('large', 'x'.repeat(150_000))
    expect(await cluster.settle(a.replicated({ timeoutMs: 40_000 }))).toBe(1)
    expect(push$).toHaveBeenCalledTimes(1)
  })

  test('every job still runs, and each claim is sent only once [slow]', () => {
    const cluster = new SimulatedCluster()
    const jobs = createJobs(cluster.start('a'))
    createJobs(cluster.start('b'))
    cluster.advanceBy(3000)
    const confirm$ = jest.spyOn(EntryExchange.prototype, 'confirm$')
    const work = jest.fn(() => EMPTY)
    const count = 200
    cluster.network.setLinks({ bytesPerSecond: 5000 })
    for (let i = 0; i < count; i++) void jobs.once(`import-${i}`, work)
    expect(cluster.runUntil(() => work.mock.calls.length === count, 120_000, 500)).toBeGreaterThan(10_000)
    expect(confirm$).toHaveBeenCalledTimes(count)
  })
})

test('a node leaves within the timeout even if its replica always has a request in flight [slow]', async () => {
  const deployment = new MapDeployment({ link: { latencyMs: 300 } })
  const { cluster } = deployment
  const [a, ...peers] = deployment.joinAll('a', 'b', 'c', 'd')
  const refusal = jest.fn()
  interval(100, cluster.scheduler)
    .pipe(tap((count) => a.set('count', count)))
    .subscribe({ error: refusal })
  cluster.advanceBy(5000)
  a.set('last', true)
  const startMs = deployment.nowMs
  await deployment.leave('a')
  expect(deployment.nowMs - startMs).toBeLessThan(10_000)
  expect(deployment.messagesOf('leave-timeout')).toEqual([])
  for (const peer of peers) expect([peer.get('last'), peer.get('count')]).toEqual([true, a.get('count')])
  expect(refusal).toHaveBeenCalledTimes(1)
})

test('a new replica resumes copying the map where it left off after a pause [slow]', () => {
  const deployment = new MapDeployment()
  const { cluster } = deployment
  const old = deployment.join('old')
  const size = 4000
  for (let i = 0; i < size; i++) old.set(`key-${i}`, 'x'.repeat(2000))
  cluster.network.setLinks({ bytesPerSecond: 4e6 })
  const put = jest.spyOn(EntryTable.prototype, 'put')
  const copy = deployment.start('new')
  deployment.untilSync(() => put.mock.calls.length > 0.7 * size)
  cluster.pause('new')
  cluster.advanceBy(3000)
  cluster.resume('new')
  deployment.untilSync(() => copy.isReady)
  expect(contentOf(copy)).toEqual(contentOf(old))
  // The remaining entries may arrive twice, because the writer also asks the new replica to fetch them. Restarting the
  // copy would transfer all of them twice.
  expect(put.mock.calls.length).toBeLessThan(1.5 * size)
})

test("two replicas that resume from a pause together don't assume that each other's copy is up to date", async () => {
  const deployment = new MapDeployment()
  const { cluster } = deployment
  cluster.start('seed')
  const [a] = deployment.joinAll('a', 'b')
  for (const name of ['a', 'b']) cluster.pause(name)
  cluster.advanceBy(12_000)
  deployment.start('new', {}, { seeds: ['seed'] }).set('x', 1)
  cluster.advanceBy(1000)
  for (const name of ['a', 'b']) {
    for (const other of ['seed', 'new']) cluster.network.setLink(other, name, { latencyMs: 100 })
    cluster.resume(name)
  }
  await cluster.settle(a.replicated())
  expect(a.get('x')).toBe(1)
})

test("a write reaches a replica even after 25,000 later writes have evicted it from the writer's log [slow]", async () => {
  const deployment = new MapDeployment()
  const [a, b] = deployment.joinAll('a', 'b')
  a.set('first', 1)
  for (let i = 1; i <= 25_000; i++) a.set('busy', i)
  await deployment.cluster.settle(a.replicated())
  expect(contentOf(b)).toEqual({ first: 1, busy: 25_000 })
})

test("a writer resends its entries if a live replica hasn't responded for five minutes [slow]", async () => {
  const deployment = new MapDeployment()
  const { cluster } = deployment
  const seed = cluster.start('seed')
  const messages = createMessages(seed, { namespace: 'map:flags' })
  mapNamespaceOf(seed, 'flags').set(replicaKey, mapRegistrationOf(1))
  messages.answer('compare', () => ({ id: 1, wallMs: cluster.now(), replicas: [] }))
  messages.answer('push', jest.fn().mockReturnValueOnce(NEVER).mockReturnValue(1))
  const map = deployment.join('writer')
  map.set('key', 1)
  const confirmed = map.replicated({ timeoutMs: 400_000 }).then(() => Math.round(deployment.nowMs / 10_000) * 10)
  cluster.advanceBy(290_000)
  expect(await cluster.settle(confirmed)).toBe(300)
})

test('a replica reports clock-skew once per writer, and again only after 1,000 other writers [slow]', async () => {
  const deployment = new MapDeployment()
  const { cluster } = deployment
  deployment.join('a')
  const messages = createMessages(cluster.start('b'), { namespace: 'map:flags' })
  cluster.advanceBy(2000)
  const stamp = 1000 * (simulationEpochMs + 3_600_000)
  const writers = Array.from({ length: 1001 }, (_, i) => i + 1)
  const push = (id: number) => messages.request('a:7000', 'push', { entries: [[`${id}`, stamp, id, true]] })
  for (const id of [...writers, 1001, 2, 1]) await cluster.settle(push(id))
  expect(deployment.diagnosticsOf('clock-skew').map(({ key }) => Number(key))).toEqual([...writers, 1])
})
