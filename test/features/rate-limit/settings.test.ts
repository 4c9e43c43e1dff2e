// Counters outlive deploys, so the settings can change from one call to the next.
import * as fc from 'fast-check'
import { createRateLimitStore, createThrottlerStorage } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'

const hourMs = 3_600_000

const start = () => {
  const cluster = new SimulatedCluster()
  const storage = createThrottlerStorage(cluster.start('a'), 'api')
  cluster.advanceBy(4000)
  const hit = ({ ttlMs = hourMs, limit = 1, blockMs = 0, throttler = 'default' }) =>
    cluster.settle(storage.increment('ada', ttlMs, limit, blockMs, throttler))
  return { cluster, hit }
}

test.each([
  ['a shorter window', {}, { ttlMs: 1000 }],
  ['a higher limit', {}, { limit: 5 }],
  ['a shorter block duration', { blockMs: Infinity }, { blockMs: 1000 }],
  ['a shorter window with no block duration', { blockMs: hourMs }, { ttlMs: 1000 }],
  ['a higher limit with the same block duration', { blockMs: hourMs }, { blockMs: hourMs, limit: 5 }],
])('a blocked client is allowed immediately after switching to %s', async (_, before, after) => {
  const { cluster, hit } = start()
  await hit(before)
  expect(await hit(before)).toMatchObject({ isBlocked: true })
  cluster.advanceBy(1000)
  expect(await hit(after)).toMatchObject({ isBlocked: false })
})

test.each([
  ['a longer window', { ttlMs: hourMs }],
  ['a long block duration', { ttlMs: 1000, blockMs: hourMs }],
])('a counter outlives its original window after switching to %s', async (_, settings) => {
  const { cluster, hit } = start()
  await hit({ ttlMs: 1000 })
  await hit(settings)
  cluster.advanceBy(5000)
  expect(await hit(settings)).toMatchObject({ isBlocked: true })
})

test('a client that waits for Retry-After is allowed, even if the limit has been lowered', async () => {
  const pausesMs = fc.array(fc.nat(2000), { minLength: 3, maxLength: 4 })
  const property = fc.property(
    pausesMs,
    fc.constantFrom(1, 2),
    fc.constantFrom(0, 0, 1500),
    async (pausesMs, limit, blockMs) => {
      const { cluster, hit } = start()
      for (const pauseMs of pausesMs) {
        await hit({ ttlMs: 10_000, limit: 10 })
        cluster.advanceBy(pauseMs)
      }
      const refusal = await hit({ ttlMs: 10_000, limit, blockMs })
      cluster.advanceBy(1000 * refusal.timeToBlockExpire)
      expect([refusal, await hit({ ttlMs: 10_000, limit, blockMs })]).toMatchObject([
        { isBlocked: true },
        { isBlocked: false },
      ])
    },
  )
  await fc.assert(property, { numRuns: 8 })
})

test('two throttlers count the same client separately', async () => {
  const { hit } = start()
  await hit({ throttler: 'short' })
  expect(await hit({ throttler: 'long' })).toMatchObject({ isBlocked: false })
})

test('an Express store whose window was refused rejects every call, until it gets a valid one', async () => {
  const cluster = new SimulatedCluster()
  const store = createRateLimitStore(cluster.start('a'), 'api')
  cluster.advanceBy(4000)
  expect(() => store.init({ windowMs: '15m' as never })).toThrow('"windowMs"') // express-rate-limit only logs this
  for (const method of ['increment', 'decrement', 'get', 'resetKey'] as const)
    await expect(cluster.settle<unknown>(store[method]('ada'))).rejects.toThrow('"windowMs" must be a number')
  store.init({ windowMs: 1000 })
  expect(await cluster.settle(store.increment('ada'))).toMatchObject({ totalHits: 1 })
})
