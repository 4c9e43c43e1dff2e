import { join } from 'node:path'
import { ConfigError, type Diagnostic, type Gossip, LifecycleError } from 'grapevine-rx'
import { createRateLimitStore, createThrottlerStorage, type RateLimitOptions } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { sourceFlags } from '../../support/node-flags.js'
import { runNode } from '../../support/processes.js'

type IsAllowed = (client: string) => Promise<boolean>

/** One factory per library. Each creates a limiter that allows 10 requests per window. */
const limiters: Record<string, (gossip: Gossip, windowMs: number, options: RateLimitOptions) => IsAllowed> = {
  'express-rate-limit': (gossip, windowMs, options) => {
    const store = createRateLimitStore(gossip, 'api', options)
    store.init({ windowMs })
    return async (client) => (await store.increment(client)).totalHits <= 10
  },
  '@nestjs/throttler': (gossip, windowMs, options) => {
    const storage = createThrottlerStorage(gossip, 'api', options)
    return async (client) => !(await storage.increment(client, windowMs, 10, windowMs, 'default')).isBlocked
  },
}

const clients = Array.from({ length: 30 }, (_, i) => `client-${i}`)

describe.each(Object.entries(limiters))('the %s store', (_, limiterOn) => {
  const startThree = (options: RateLimitOptions = {}, windowMs = 3_600_000) => {
    const cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
    const nodes = new Map<string, IsAllowed>()
    const reports: Diagnostic[] = []
    const allowed = new Map<string, number>()
    const waitsMs: number[] = []
    const start = (host: string): void => {
      const gossip = cluster.start(host, { seeds: cluster.names })
      gossip.diagnostics$.subscribe((report) => report.kind === 'rate-limit-local' && reports.push(report))
      nodes.set(host, limiterOn(gossip, windowMs, options))
    }
    /** Sends one request from each client to each host, then advances time by `forMs`. */
    const ask = async (hosts: Iterable<string>, forMs: number, from = clients): Promise<void> => {
      const startMs = cluster.scheduler.now()
      for (const host of hosts) {
        for (const client of from) {
          void nodes.get(host)!(client).then((isAllowed) => {
            allowed.set(client, (allowed.get(client) ?? 0) + Number(isAllowed))
            waitsMs.push(cluster.scheduler.now() - startMs)
          })
        }
      }
      await cluster.advanceByAsync(forMs)
    }
    for (const host of 'abc') start(host)
    cluster.advanceBy(5000)
    return { cluster, start, ask, reports, allowed, waitsMs, counts: () => [...new Set(allowed.values())].sort() }
  }

  test('allows exactly 10 requests during a rolling deploy', async () => {
    const { cluster, start, ask, reports, counts } = startThree()
    for (const [old, next, other] of ['adb', 'bec', 'cfd']) {
      start(next!)
      await ask(old!, 20)
      await ask(other!, 1000)
      cluster.leave(old!)
      await ask(next!, 1000)
    }
    await ask('def', 1000)
    expect([cluster.names, counts(), reports]).toEqual([['d', 'e', 'f'], [10], []])
  })

  test('allows exactly 10 requests while a new process is unresponsive for half a second', async () => {
    const { cluster, start, ask, reports, counts } = startThree()
    await ask('abcabcab', 100)
    start('d')
    await ask('', 2000)
    cluster.pause('d')
    cluster.leave('c')
    await ask('abab', 500)
    cluster.resume('d')
    await ask('', 1000)
    expect([counts(), reports]).toEqual([[10], []])
  })

  test('falls back to local counting while a machine lost during a deploy is unreachable', async () => {
    const { cluster, start, ask, reports, allowed, waitsMs, counts } = startThree({ timeoutMs: 250 })
    await ask('aaaaaaaa', 100)
    start('d')
    await ask('', 2000)
    cluster.leave('b')
    cluster.network.partition(['c'], ['a', 'b', 'd'])
    for (let i = 0; i < 5; i++) await ask('a', 400)
    // The node continues from the last counts it saw.
    expect([counts(), waitsMs.length]).toEqual([[10], 13 * clients.length])
    expect(Math.max(...waitsMs)).toBeLessThanOrEqual(300)
    // Two warnings: a's requests time out waiting for c, and so does d when it claims b's counters.
    expect(reports).toMatchObject(Array(2).fill({ key: 'api', severity: 'warning' }))
    for (const { message } of reports) expect(message).toMatch(/too many: .* did not (respond|hand over)/)

    cluster.crash('c')
    await ask('', 30_000)
    allowed.clear()
    reports.length = 0
    await ask(
      'ad'.repeat(6),
      1000,
      clients.map((client) => `new ${client}`),
    )
    expect([counts(), reports]).toEqual([[10], []])
  })

  test("doesn't block clients that are under the limit after an owner pauses", async () => {
    const { cluster, ask, counts } = startThree({ timeoutMs: 250 }, 1000)
    const askSteadily = async (times: number): Promise<void> => {
      for (let i = 0; i < times; i++) await ask('a', 125, clients.slice(0, 10))
    }
    await askSteadily(4)
    cluster.pause('c')
    await askSteadily(24)
    cluster.resume('c')
    await askSteadily(12)
    expect(counts()).toEqual([40])
  })
})

test('creating a store throws for a missing name, a duplicate name or an invalid option', () => {
  const gossip = new SimulatedCluster().start('a')
  createRateLimitStore(gossip, 'api')
  expect(() => createRateLimitStore(gossip, 'api')).toThrow(LifecycleError)
  expect(() => createThrottlerStorage(gossip, undefined as never)).toThrow('the name of a rate limit must be')
  expect(() => createThrottlerStorage(gossip, 'api', { timeout: 1 } as never)).toThrow('did you mean "timeoutMs"?')
  expect(() => createThrottlerStorage(gossip, 'api', { timeoutMs: 0 })).toThrow(ConfigError)
})

test('real Express servers with two limiters allow exactly 10 requests while one server replaces another', async () => {
  const program = join(__dirname, 'express-servers.ts')
  const { stdout, stderr } = await runNode([...sourceFlags, program])
  // express-rate-limit logs any problems that it finds with a store, so stderr must be empty.
  expect([JSON.parse(stdout), stderr]).toEqual([{ allowed: 10, refused: 14, retryAfterMinutes: 10 }, ''])
})
