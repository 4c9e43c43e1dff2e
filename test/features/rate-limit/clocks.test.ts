import { createRateLimitStore } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { kinds, LimitedCluster } from './limited-cluster.js'

const keys = Array.from({ length: 10 }, (_, i) => `client-${i}`)

afterEach(() => jest.restoreAllMocks())

test("resetTime uses the calling process's clock, and is never more than a window away", async () => {
  const cluster = new SimulatedCluster()
  const nodes = cluster.startMany(['a', 'b', 'c'])
  cluster.time('b').step(-90_000)
  cluster.time('c').step(3_600_000)
  const store = nodes.map((gossip) => createRateLimitStore(gossip, 'api'))[0]!
  cluster.advanceBy(5000)
  jest.spyOn(Date, 'now').mockReturnValue(1_000_000)
  const resetTimes = async (): Promise<Set<number>> => {
    const infos = Promise.all(keys.map((key) => store.increment(key)))
    await cluster.advanceByAsync(500)
    return new Set((await infos).map(({ resetTime }) => resetTime.getTime()))
  }
  expect(await resetTimes()).toEqual(new Set([1_060_000]))
  store.init({ windowMs: 1000 })
  // The shorter window also counts from the first hit, which was about 500 ms ago.
  for (const resetMs of await resetTimes()) expect(resetMs).toBeCloseTo(1_000_500, -2)
})

test.each(kinds)("the %s store doesn't lock a client out after the clocks are set back an hour", async (kind) => {
  const limited = new LimitedCluster(kind, { limit: 1, windowMs: 1000 })
  await limited.send('a', 'ada', 200)
  for (const name of 'abc') limited.cluster.time(name).step(-3_600_000)
  await limited.send('a', 'ada', 1100)
  await limited.send('a', 'ada', 200)
  expect(limited.requests.map(({ isAllowed }) => isAllowed)).toEqual([true, false, true])
})

test.each(kinds)('the %s store counts a suspend toward the window', async (kind) => {
  const limited = new LimitedCluster(kind, { limit: 1, windowMs: 900_000 })
  await limited.send('a', 'ada', 200)
  await limited.send('a', 'ada', 200)
  for (const name of 'abc') limited.cluster.time(name).skip(900_000)
  await limited.send('a', 'ada', 200)
  expect(limited.requests.map(({ isAllowed }) => isAllowed)).toEqual([true, false, true])
})
