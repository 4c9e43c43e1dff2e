import * as fc from 'fast-check'
import { ConfigError } from 'grapevine-rx'
import { createRateLimitStore } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { kinds, LimitedCluster } from './limited-cluster.js'

/** Gives each of the three processes an allowance of 3. */
const thirty = { limit: 30, windowMs: 60_000, tolerance: 0.3 }

describe.each(kinds)('the %s store with a tolerance', (kind) => {
  test('allows ordinary requests immediately, and the owner still counts them all', async () => {
    const limited = new LimitedCluster(kind, thirty)
    for (let i = 0; i < 3; i++) await limited.send('aaabbbccc', 'ada', 500)
    expect(limited.allowed.map(({ waitedMs }) => waitedMs)).toEqual(Array(27).fill(0))
    await limited.send('aaaa', 'ada', 500)
    expect(limited.requests.at(-1)).toMatchObject({ hits: 31, isAllowed: false })
    expect(limited.reports).toEqual([])
  })

  test('enforces a small limit exactly [slow]', async () => {
    const limited = new LimitedCluster(kind, { ...thirty, limit: 5 })
    await limited.send('abc'.repeat(5), 'ada', 500)
    expect(limited.allowed).toHaveLength(5)
  })

  test("keeps a leaving process's hits, and doesn't give its allowance to another process [slow]", async () => {
    const limited = new LimitedCluster(kind, thirty)
    await limited.send('ccc', 'ada')
    limited.cluster.leave('c')
    await limited.send('', 'ada', 5000)
    await limited.send('a'.repeat(30), 'ada', 500)
    expect(limited.allowed).toHaveLength(30)
    await limited.send('b'.repeat(30), 'ada', 500)
    expect(limited.allowed).toHaveLength(33)
  })

  test("doesn't count late-reported hits toward the next window [slow]", async () => {
    const limited = new LimitedCluster(kind, { ...thirty, windowMs: 2000 })
    await limited.send('aaaa', 'ada', 1900)
    await limited.send('bbb', 'ada', kind === 'express' ? 200 : 2050)
    await limited.send('a'.repeat(20), 'ada', 500)
    await limited.send('a'.repeat(20), 'ada', 500)
    expect(limited.allowed).toHaveLength(4 + 3 + 30)
  })

  test("doesn't give a new allowance to a key that was evicted by a flood [slow]", async () => {
    const limited = new LimitedCluster(kind, thirty)
    await limited.send('a'.repeat(40), 'ada', 500)
    for (let i = 0; i < 100; i++) {
      for (let j = 0; j < 100; j++) await limited.send('a', `flood ${i} ${j}`)
      await limited.send('', '', 20)
    }
    await limited.send('aaa', 'ada', 500)
    expect(limited.allowed.filter(({ key }) => key === 'ada')).toHaveLength(30)
    expect(limited.reports).toEqual([])
  })

  const bursts = fc.array(
    fc.record({
      hosts: fc.constantFrom('a', 'b', 'c', 'abc'),
      times: fc.integer({ min: 1, max: 12 }),
      pauseMs: fc.constantFrom(0, 1, 10, 45, 130, 260, 700),
    }),
    { minLength: 15, maxLength: 30 },
  )

  test('allows a client between limit and limit * (1 + tolerance) requests per window [slow]', async () => {
    const property = fc.property(
      bursts,
      fc.constantFrom(1, 20),
      fc.constantFrom(0.1, 0.3, 1),
      async (bursts, latencyMs, tolerance) => {
        const limited = new LimitedCluster(kind, { ...thirty, tolerance }, latencyMs)
        for (const { hosts, times, pauseMs } of bursts) await limited.send(hosts.repeat(times), 'ada', pauseMs)
        await limited.send('', 'ada', 1000)
        expect(limited.reports).toEqual([])
        expect(limited.allowed.length).toBeGreaterThanOrEqual(Math.min(30, limited.requests.length))
        expect(limited.allowed.length).toBeLessThanOrEqual(30 * (1 + tolerance))
      },
    )
    await fc.assert(property, { numRuns: 15 })
  })

  test('stays within the upper bound across many windows [slow]', async () => {
    const windowMs = 1000
    // A window-length span can overlap two fixed windows.
    const bound = kind === 'express' ? 2 * 39 : 39
    const property = fc.property(bursts, async (bursts) => {
      const limited = new LimitedCluster(kind, { ...thirty, windowMs })
      for (const { hosts, times, pauseMs } of bursts) await limited.send(hosts.repeat(times), 'ada', pauseMs)
      await limited.send('', 'ada', 1000)
      const { allowed, reports } = limited
      const countFrom = (fromMs: number): number =>
        allowed.filter(({ sentMs, waitedMs }) => sentMs >= fromMs && sentMs + waitedMs < fromMs + windowMs).length
      expect(reports).toEqual([])
      expect(Math.max(...allowed.map(({ sentMs }) => countFrom(sentMs)))).toBeLessThanOrEqual(bound)
    })
    await fc.assert(property, { numRuns: 15 })
  })
})

describe('the Express store with a tolerance', () => {
  const start = (limit: unknown) => {
    const cluster = new SimulatedCluster({ link: { latencyMs: 5 } })
    const stores = cluster.startMany(['a', 'b']).map((gossip) => createRateLimitStore(gossip, 'api', { tolerance: 1 }))
    for (const store of stores) store.init({ windowMs: 60_000, limit })
    cluster.advanceBy(5000)
    const settle = async <T>(result: Promise<T>, ms = 500): Promise<T> => {
      await cluster.advanceByAsync(ms)
      return result
    }
    return { a: stores[0]!, b: stores[1]!, settle }
  }

  test("decrements a hit that it hasn't sent yet, and resets other processes' unsent hits", async () => {
    const { a, b, settle } = start(10)
    await Promise.all([a.increment('ada'), a.increment('ada')])
    await settle(a.decrement('ada'))
    expect(await settle(b.get('ada'))).toMatchObject({ totalHits: 1 })
    await settle(b.increment('ada'), 50)
    await settle(a.resetKey('ada'))
    expect(await settle(a.get('ada'))).toBeUndefined()
  })

  test('sends its pending hits when it closes', async () => {
    const { a, b, settle } = start(10)
    await a.increment('ada')
    await settle(a.close(), 2000)
    expect(await settle(b.get('ada'))).toMatchObject({ totalHits: 1 })
  })

  test('stays exact if the limit is a function', async () => {
    const { a, b, settle } = start(() => 10)
    const infos = await settle(Promise.all([a.increment('ada'), b.increment('ada')]))
    expect(infos.map(({ totalHits }) => totalHits).sort()).toEqual([1, 2])
  })
})

test.each([-0.1, 10, NaN])('createRateLimitStore rejects a tolerance of %d', (tolerance) => {
  expect(() => createRateLimitStore(new SimulatedCluster().start('a'), 'api', { tolerance })).toThrow(ConfigError)
})
