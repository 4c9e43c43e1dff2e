// When a node asks the owner of a counter, and what it does if that fails. The node is its own owner, and the tests inject the errors.
import { EntityError } from 'grapevine-rx/entities'
import { createRateLimitStore, createThrottlerStorage } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { Dispatcher } from '../../../src/entities/client/dispatcher.js'

afterEach(() => jest.restoreAllMocks())

const errorOf = (code: EntityError['code']) =>
  new EntityError('injected', { code, id: undefined, isRetrySafe: code !== 'OUTCOME_UNKNOWN', issues: [] })

/** A limit of 4 with an allowance of 2. */
const start = (tolerance = 0.5) => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a')
  const reports: string[] = []
  gossip.diagnostics$.subscribe(({ kind }) => reports.push(kind))
  const store = createRateLimitStore(gossip, 'api', { tolerance })
  store.init({ windowMs: 60_000, limit: 4 })
  cluster.advanceBy(4000)
  const dispatch = jest.spyOn(Dispatcher.prototype, 'dispatch')
  /** Counts a hit, and tells whether its request waits for the owner. */
  const asksOwner = (key = 'ada'): boolean => {
    dispatch.mockClear()
    void store.increment(key)
    return dispatch.mock.calls.some(([, , update]) => (update as { command?: unknown }).command !== undefined)
  }
  return { cluster, gossip, store, dispatch, asksOwner, reports }
}

test('a request asks the owner beyond the allowance, and beyond the limit', async () => {
  const { cluster, asksOwner } = start()
  expect([asksOwner(), asksOwner(), asksOwner()]).toEqual([false, false, true])
  await cluster.advanceByAsync(100)
  expect([asksOwner(), asksOwner()]).toEqual([false, true])
})

test('local hits are flushed once, after 250 ms', async () => {
  const { cluster, dispatch, asksOwner } = start()
  asksOwner()
  await cluster.advanceByAsync(249)
  expect(dispatch).not.toHaveBeenCalled()
  for (const ms of [2, 1000]) {
    await cluster.advanceByAsync(ms)
    expect(dispatch).toHaveBeenCalledTimes(1)
  }
})

test('a node that leaves flushes its hits at once, and has no allowance any more', () => {
  const { gossip, dispatch, asksOwner } = start()
  asksOwner()
  void gossip.leave()
  expect(dispatch).toHaveBeenCalledTimes(1)
  expect(asksOwner()).toBe(true)
})

test.each<[EntityError['code'], number | undefined]>([
  ['UNAVAILABLE', 3],
  ['OVERLOADED', 3],
  ['OUTCOME_UNKNOWN', undefined],
  ['HANDLER_FAILED', undefined],
])('hits are sent again only if they were certainly not delivered: %s', async (code, hitsOfOwner) => {
  const { cluster, store, dispatch } = start()
  dispatch.mockRejectedValueOnce(errorOf(code))
  for (const totalHits of [1, 2, 3]) expect(await store.increment('ada')).toMatchObject({ totalHits })
  await cluster.advanceByAsync(500)
  expect((await cluster.settle(store.get('ada')))?.totalHits).toBe(hitsOfOwner)
})

test('a flush that was not delivered is repeated without a further request', async () => {
  const { cluster, dispatch, asksOwner } = start()
  asksOwner()
  dispatch.mockRejectedValueOnce(errorOf('UNAVAILABLE'))
  await cluster.advanceByAsync(1000)
  const flush = { reports: [{ hits: 1 }] }
  expect(dispatch.mock.calls.map(([, , update]) => update)).toMatchObject([flush, { reports: [] }, flush])
})

test('an open circuit lets only one series of probes through, is reported once, and closes at any answer', async () => {
  const { cluster, store, dispatch, asksOwner, reports } = start(0)
  dispatch.mockRejectedValue(errorOf('OUTCOME_UNKNOWN'))
  await Promise.all([store.increment('ada'), store.increment('bob')])
  expect(asksOwner('eve')).toBe(false)
  await cluster.advanceByAsync(520)
  expect(dispatch.mock.calls.map(([, , update]) => update)).toMatchObject(Array(10).fill({ reports: [] }))
  dispatch.mockRejectedValue(errorOf('HANDLER_FAILED'))
  await cluster.advanceByAsync(50)
  expect(asksOwner()).toBe(true)
  await cluster.advanceByAsync(1)
  expect(dispatch).toHaveBeenCalledTimes(1)
  expect(reports).toEqual(['rate-limit-local'])
})

test('the 10,001st key evicts the least recently used one, whose hits are flushed and whose allowance is not renewed', () => {
  const { store, dispatch, asksOwner } = start()
  for (const key of ['ada', 'bob', 'ada']) void store.increment(key)
  for (let i = 2; i < 10_000; i++) void store.increment(String(i))
  expect(dispatch).not.toHaveBeenCalled()
  asksOwner('eve')
  expect(dispatch.mock.calls[0]?.[2]).toMatchObject({ reports: [{ hits: 1 }] })
  expect(asksOwner('bob')).toBe(true)
})

test.each([
  [0, 10],
  [1500, 2],
  [Infinity, Infinity],
])('with a block of %d ms, a throttler tells a refused client to wait %d s', async (blockMs, timeToBlockExpire) => {
  const cluster = new SimulatedCluster()
  const storage = createThrottlerStorage(cluster.start('a'), 'api')
  cluster.advanceBy(4000)
  const answers = ['short', 'long', 'short'].map((name) => storage.increment('ada', 10_000, 1, blockMs, name))
  const allowed = { totalHits: 1, timeToExpire: 10, isBlocked: false, timeToBlockExpire: 0 }
  const refused = { totalHits: 2, timeToExpire: 10, isBlocked: true, timeToBlockExpire }
  expect(await cluster.settle(Promise.all(answers))).toEqual([allowed, allowed, refused])
})
