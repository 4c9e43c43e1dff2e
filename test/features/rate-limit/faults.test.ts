import { kinds, LimitedCluster } from './limited-cluster.js'

const keys = Array.from({ length: 20 }, (_, i) => `client-${i}`)
const ten = { limit: 10, windowMs: 600_000 }

/** Sends one request from each client to each host, then advances time by `thenMs`. */
const sendAll = async (limited: LimitedCluster, hosts: string, thenMs: number): Promise<void> => {
  for (const key of keys) await limited.send(hosts, key)
  await limited.send('', '', thenMs)
}

/** Returns the distinct hit counts from each client's last request. */
const lastHits = ({ requests }: LimitedCluster): number[] => [
  ...new Set(requests.slice(-keys.length).map(({ hits }) => hits)),
]

describe.each(kinds)('the %s store', (kind) => {
  test('answers in one round trip', async () => {
    const limited = new LimitedCluster(kind, ten, 5)
    await sendAll(limited, 'a', 1000)
    for (const key of keys) await limited.send('a', key, 50)
    expect(Math.max(...limited.requests.slice(keys.length).map(({ waitedMs }) => waitedMs))).toBe(10)
  })

  test('stops delaying requests on an isolated node after the first ones time out [slow]', async () => {
    const limited = new LimitedCluster(kind, ten)
    limited.cluster.network.partition(['a'], ['b', 'c'])
    for (let i = 0; i < 300; i++) await limited.send('a', `client-${i}`, 100)
    await limited.send('', '', 2000)
    expect(limited.allowed).toHaveLength(300)
    expect(limited.requests.filter(({ waitedMs }) => waitedMs > 100).length).toBeLessThanOrEqual(30)
    expect(new Set(limited.reports)).toEqual(new Set(['rate-limit-local']))
  })

  test("counts locally while an owner's circuit breaker is open, and sends those hits once it closes", async () => {
    const limited = new LimitedCluster(kind, { ...ten, timeoutMs: 100 })
    await sendAll(limited, 'a', 1000)
    limited.cluster.pause('c')
    await sendAll(limited, 'a', 150)
    await sendAll(limited, 'aaa', 50)
    expect(Math.max(...limited.requests.slice(2 * keys.length).map(({ waitedMs }) => waitedMs))).toBeLessThan(50)
    expect(limited.requests).toHaveLength(5 * keys.length)
    limited.cluster.resume('c')
    await limited.send('', '', 1000)
    await sendAll(limited, 'b', 1000)
    expect(lastHits(limited)).toEqual([6])
    expect(limited.reports).toEqual(['rate-limit-local'])
  })

  test('keeps hits counted more than 100 ms before a crash [slow]', async () => {
    const limited = new LimitedCluster(kind, ten)
    await sendAll(limited, 'a', 1000)
    await sendAll(limited, 'a', 120)
    limited.cluster.crash('c')
    await limited.send('', '', 10_000)
    await sendAll(limited, 'b', 1000)
    expect(lastHits(limited)).toEqual([3])
  })

  test("keeps the majority side's counts when a partition heals [slow]", async () => {
    const limited = new LimitedCluster(kind, ten)
    await sendAll(limited, 'a', 1000)
    limited.cluster.network.partition(['a'], ['b', 'c'])
    await limited.send('', '', 15_000)
    await sendAll(limited, 'bcb', 1000)
    limited.cluster.network.heal()
    await limited.send('', '', 15_000)
    await sendAll(limited, 'a', 1000)
    expect(lastHits(limited)).toEqual([5])
  })

  test("adds up both sides' counts when a partition heals [slow]", async () => {
    const limited = new LimitedCluster(kind, ten)
    limited.cluster.network.partition(['a'], ['b', 'c'])
    await limited.send('', '', 15_000)
    for (const [i, key] of keys.entries()) await limited.send(i % 2 === 0 ? 'aaab' : 'bbba', key, 50)
    expect(limited.reports).toEqual(['rate-limit-local'])
    limited.cluster.network.heal()
    await limited.send('', '', 15_000)
    await sendAll(limited, 'c', 1000)
    expect(lastHits(limited)).toEqual([5])
  })

  test.each([0, 2500])(
    'warns if an isolated owner answers a request %i ms after being cut off from its peers [slow]',
    async (afterMs) => {
      const limited = new LimitedCluster(kind, ten)
      await sendAll(limited, 'a', 1000)
      await sendAll(limited, 'a', 1000)
      // Pick a key that this node owns. It needs no round trip, so its requests can't time out.
      const { key } = limited.requests.find(({ waitedMs }) => waitedMs < 5)!
      limited.cluster.network.partition(['a'], ['b', 'c'])
      await limited.send('', '', afterMs)
      await limited.send('a', key, 3500)
      expect(limited.reports).toEqual(['rate-limit-local'])
    },
  )

  test("doesn't use the stale count of an owner that was replaced while paused [slow]", async () => {
    const limited = new LimitedCluster(kind, ten)
    await sendAll(limited, 'a', 1000)
    await sendAll(limited, 'a', 1000)
    const { key } = limited.requests.find(({ waitedMs }) => waitedMs < 5)!
    limited.cluster.pause('a')
    await limited.send('', '', 20_000)
    await limited.send('bb', key, 1000)
    limited.cluster.resume('a')
    await limited.send('a', key, 2000)
    expect(limited.requests.at(-1)).toMatchObject({ hits: 5 })
    expect(limited.reports).toEqual([])
  })

  test('keeps answering without delay, and warns, when a majority of nodes have failed [slow]', async () => {
    const limited = new LimitedCluster(kind, ten)
    await sendAll(limited, 'a', 1000)
    limited.cluster.crash('b')
    limited.cluster.crash('c')
    await limited.send('', '', 15_000)
    await sendAll(limited, 'a', 1500)
    expect(Math.max(...limited.requests.slice(keys.length).map(({ waitedMs }) => waitedMs))).toBeLessThan(100)
    // Counters that only b and c held start over, because this node has no replica of them.
    expect(lastHits(limited).sort()).toEqual([1, 2])
    expect(limited.reports).toEqual(['rate-limit-local'])
  })
})
