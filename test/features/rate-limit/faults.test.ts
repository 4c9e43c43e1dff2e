import { kinds, LimitedCluster } from './limited-cluster.js'

const keys = Array.from({ length: 20 }, (_, i) => `client-${i}`)
const ten = { limit: 10, windowMs: 600_000 }

/** Each client sends one request to each of the hosts, and then time passes. */
const sendAll = async (limited: LimitedCluster, hosts: string, thenMs: number): Promise<void> => {
  for (const key of keys) await limited.send(hosts, key)
  await limited.send('', '', thenMs)
}

/** The different counts that the last request of each client has got. */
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

  test('delays requests only during the first timeouts of a node that is cut off [slow]', async () => {
    const limited = new LimitedCluster(kind, ten)
    limited.cluster.network.partition(['a'], ['b', 'c'])
    for (let i = 0; i < 300; i++) await limited.send('a', `client-${i}`, 100)
    await limited.send('', '', 2000)
    expect(limited.allowed).toHaveLength(300)
    expect(limited.requests.filter(({ waitedMs }) => waitedMs > 100).length).toBeLessThanOrEqual(30)
    expect(new Set(limited.reports)).toEqual(new Set(['rate-limit-local']))
  })

  test('counts locally while the circuit of an owner is open, and reports these hits when it closes', async () => {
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

  test('keeps the counts from 100 ms before a crash [slow]', async () => {
    const limited = new LimitedCluster(kind, ten)
    await sendAll(limited, 'a', 1000)
    await sendAll(limited, 'a', 120)
    limited.cluster.crash('c')
    await limited.send('', '', 10_000)
    await sendAll(limited, 'b', 1000)
    expect(lastHits(limited)).toEqual([3])
  })

  test('keeps the counts of the larger side when a partition heals [slow]', async () => {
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

  test('adds up the counts of both sides when a partition heals [slow]', async () => {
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

  test.each([0, 2500])('reports an owner that answers alone %i ms after its isolation [slow]', async (afterMs) => {
    const limited = new LimitedCluster(kind, ten)
    await sendAll(limited, 'a', 1000)
    await sendAll(limited, 'a', 1000)
    // Only the node's own counters need no round trip, so no request for this key times out.
    const { key } = limited.requests.find(({ waitedMs }) => waitedMs < 5)!
    limited.cluster.network.partition(['a'], ['b', 'c'])
    await limited.send('', '', afterMs)
    await limited.send('a', key, 3500)
    expect(limited.reports).toEqual(['rate-limit-local'])
  })

  test('does not answer from the old count of an owner that was replaced during its pause [slow]', async () => {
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

  test('goes on at once, and reports it, when the majority has failed [slow]', async () => {
    const limited = new LimitedCluster(kind, ten)
    await sendAll(limited, 'a', 1000)
    limited.cluster.crash('b')
    limited.cluster.crash('c')
    await limited.send('', '', 15_000)
    await sendAll(limited, 'a', 1500)
    expect(Math.max(...limited.requests.slice(keys.length).map(({ waitedMs }) => waitedMs))).toBeLessThan(100)
    // The node has no replica of the counters that b and c shared.
    expect(lastHits(limited).sort()).toEqual([1, 2])
    expect(limited.reports).toEqual(['rate-limit-local'])
  })
})
