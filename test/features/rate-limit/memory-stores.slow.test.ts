// Makes the same random calls, at the same times, to each of our stores and to its library's own memory store.
import { ThrottlerStorageService } from '@nestjs/throttler/dist/throttler.service.js'
import { MemoryStore, type Options, type Store } from 'express-rate-limit'
import * as fc from 'fast-check'
import { createRateLimitStore, createThrottlerStorage } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'

// Jest can't load NestJS 12, and the memory storage only needs this one decorator from it.
jest.mock('@nestjs/common', () => ({ Injectable: () => () => undefined }))

/** Starts a single node, whose commands take no virtual time, and makes `Date.now` follow its clock. */
const startNode = () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a')
  jest.spyOn(Date, 'now').mockImplementation(() => cluster.time('a').clock().wallMs)
  const settle = async <T>(result: T | Promise<T>): Promise<T> => {
    await cluster.advanceByAsync(0)
    return result
  }
  return { cluster, gossip, settle }
}

afterEach(() => jest.restoreAllMocks())

const pausesMs = fc.constantFrom(0, 0, 1, 499, 500, 1000, 2000)
let runs = 0

test("the express-rate-limit store gives the same results as the library's MemoryStore", async () => {
  const { cluster, gossip, settle } = startNode()
  const store: Store = createRateLimitStore(gossip, 'api')
  const memory: Store = new MemoryStore()
  for (const one of [store, memory]) await one.init?.({ windowMs: 2000 } as Options)
  cluster.advanceBy(5000)
  const methods = fc.constantFrom('increment', 'increment', 'increment', 'decrement', 'get', 'resetKey')
  const calls = fc.array(fc.tuple(pausesMs, methods, fc.constantFrom('a', 'b')), { minLength: 10, maxLength: 20 })
  const property = fc.property(calls, async (calls) => {
    runs += 1
    for (const [pauseMs, method, client] of calls) {
      const key = `${runs} ${client}`
      cluster.advanceBy(pauseMs)
      // The middleware only decrements during an open window.
      if (method === 'decrement' && (await memory.get!(key)) === undefined) continue
      const expected = await memory[method]!(key)
      expect(await settle(store[method]!(key))).toEqual(expected)
    }
  })
  await fc.assert(property, { numRuns: 25 })
  await memory.shutdown?.()
})

describe('the @nestjs/throttler storage', () => {
  test("gives the same results as the library's memory storage", async () => {
    const { cluster, gossip, settle } = startNode()
    const storage = createThrottlerStorage(gossip, 'api')
    const memory = new ThrottlerStorageService()
    cluster.advanceBy(5000)
    const pauses = fc.array(pausesMs, { minLength: 15, maxLength: 20 })
    const limits = fc.constantFrom(-Infinity, 0, 1, 2.5, 3, Infinity)
    const blocksMs = fc.constantFrom(-Infinity, 0, 1000, 2000, 3500, Infinity)
    const ttlsMs = fc.constantFrom(0, 1500.5, 2000, 2000, Infinity)
    const property = fc.property(pauses, limits, blocksMs, ttlsMs, async (pauses, limit, blockMs, ttlMs) => {
      const call = [`client ${++runs}`, ttlMs, limit, blockMs, 'default'] as const
      for (const pauseMs of pauses) {
        cluster.advanceBy(pauseMs)
        const expected = await memory.increment(...call)
        // When the client isn't blocked, the memory storage returns a large negative `timeToBlockExpire`, which the
        // guard ignores.
        const timeToBlockExpire = expected.isBlocked ? expected.timeToBlockExpire : 0
        expect(await settle(storage.increment(...call))).toEqual({ ...expected, timeToBlockExpire })
      }
    })
    await fc.assert(property, { numRuns: 120 })
    memory.onApplicationShutdown()
  })

  test('expires hits at most 1% of the window late when the limit is high', async () => {
    const { cluster, gossip, settle } = startNode()
    const storage = createThrottlerStorage(gossip, 'api')
    cluster.advanceBy(5000)
    const hits: number[] = []
    for (let i = 0; i < 600; i++) {
      hits.push((await settle(storage.increment('client', 300, 1000, 0, 'default'))).totalHits)
      cluster.advanceBy(1)
    }
    expect(hits.slice(0, 300)).toEqual(Array.from({ length: 300 }, (_, i) => i + 1))
    expect([Math.min(...hits.slice(300)), Math.max(...hits)]).toEqual([300, 302])
  })
})
