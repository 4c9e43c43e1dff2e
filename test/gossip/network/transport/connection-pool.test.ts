import { ConnectionPool, type Pooled } from '../../../../src/gossip/network/transport/connections/connection-pool.js'
import { nssocketDefaults } from '../../../../src/gossip/network/transport/tcp/options.js'
import type { Route } from '../../../../src/gossip/network/transport/transport.js'

const make = (maxOutboundConnections = 256) => {
  const pool = new ConnectionPool({ ...nssocketDefaults, maxOutboundConnections })
  const destroyed: Pooled[] = []
  const dial = (address: string, route: Route, nowMs: number, isDrained = false) => {
    const connection: Pooled = { address, route, isDrained: () => isDrained, destroy: () => destroyed.push(connection) }
    return { connection, ...pool.add(connection, nowMs) }
  }
  /** Adds a connection that is established but hasn't been answered yet. */
  const queued = (address: string, route: Route, nowMs = 0, isDrained = false): Pooled => {
    const { connection } = dial(address, route, nowMs, isDrained)
    pool.established(connection, nowMs)
    return connection
  }
  const answered = (address: string, route: Route, nowMs = 0): Pooled => {
    const connection = queued(address, route, nowMs, true)
    pool.answered(connection)
    return connection
  }
  return { pool, destroyed, dial, queued, answered }
}

describe('an answered connection in the pool', () => {
  test('stays open while idle, unless it was opened for the "new" route', () => {
    const { pool, answered } = make()
    expect(pool.isKept(answered('a', 'any'), false, 1_000_000)).toBe(true)
    expect(pool.isKept(answered('a', 'new'), false, 6000)).toBe(false)
  })

  test('is closed if a later message gets no answer', () => {
    const { pool, answered } = make()
    expect(pool.isKept(answered('a', 'any'), true, 6000)).toBe(false)
  })

  test("is watched for disconnects for 6 s after its last use, or while it's among the eight most recently used", () => {
    const { pool, answered } = make()
    const connections = Array.from({ length: 10 }, (_, i) => answered(`peer-${i}`, 'any'))
    const unwatchedAt = (nowMs: number) =>
      connections.filter((connection) => !pool.isWatched(connection, nowMs)).map(({ address }) => address)
    expect(unwatchedAt(5999)).toEqual([])
    expect(unwatchedAt(6000)).toEqual(['peer-0', 'peer-1'])
    pool.use('peer-0', 'any', 7000)
    expect(unwatchedAt(100_000)).toEqual(['peer-1', 'peer-2'])
  })
})

describe('a pooled connection that has never been answered', () => {
  test.each(['any', 'new'] as const)('is kept for 120 s (route "%s")', (route) => {
    const { pool, queued } = make()
    const connection = queued('a', route, 1000)
    expect([pool.isKept(connection, true, 120_999), pool.isKept(connection, true, 121_000)]).toEqual([true, false])
  })

  test('is dropped early only if a newer connection to the same address is answered', () => {
    const { pool, queued } = make()
    const elsewhere = queued('b', 'any')
    const earlier = queued('a', 'any')
    const middle = queued('a', 'new')
    const later = queued('a', 'new')
    pool.answered(middle)
    pool.answered(middle)
    expect([elsewhere, earlier, later].map((one) => pool.isKept(one, true, 6000))).toEqual([true, false, true])
  })
})

describe('when messages on the "new" route go to an unresponsive address, the pool', () => {
  test('redials after 0, 1, 4 and then every 10 s, and reuses the oldest connection in between', () => {
    const { pool, queued } = make()
    queued('a', 'any')
    const oldest = queued('a', 'new')
    const openedMs = []
    for (let nowMs = 0; nowMs <= 30_000; nowMs += 100) {
      const shared = pool.use('a', 'new', nowMs)
      if (shared === undefined) queued('a', 'new', nowMs)
      if (shared !== oldest) openedMs.push(nowMs)
    }
    expect(openedMs).toEqual([0, 1000, 5000, 15_000, 25_000])
  })

  test("doesn't delay dials to other addresses, or to that address once it answers", () => {
    const { pool, queued } = make()
    queued('a', 'new')
    const last = queued('a', 'new')
    expect(pool.use('b', 'new', 1)).toBeUndefined()
    pool.answered(last)
    expect(pool.use('a', 'new', 1)).toBeUndefined()
  })
})

describe('a full connection pool', () => {
  test('evicts closing connections first, then idle ones, then those on the "new" route, then overdue ones', () => {
    const { pool, destroyed, dial, queued, answered } = make(5)
    const first = queued('hung-1', 'any')
    const second = queued('hung-2', 'any')
    const probe = answered('a', 'new')
    const idle = answered('b', 'any')
    const closing = answered('c', 'any')
    pool.retire(closing)
    for (let i = 0; i < 5; i++) dial(`peer-${i}`, 'any', 6000)
    expect(destroyed).toEqual([closing, idle, probe, second, first])
  })

  test("doesn't evict a connection whose messages aren't overdue yet", () => {
    const { dial, queued } = make(1)
    queued('busy', 'any')
    expect(dial('a', 'any', 5999).refusal).toContain('all 1 connections are in use')
  })
})
