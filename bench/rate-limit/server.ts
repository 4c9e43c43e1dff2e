// A child process that runs one Express server for the benchmark in main.ts. Its parent calls the commands below.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { MemoryStore, rateLimit, type Store } from 'express-rate-limit'
import { createGossip } from '../../src/gossip/index.js'
import { createRateLimitStore, type RateLimitOptions } from '../../src/features/rate-limit/index.js'
import { serve } from '../lib/commands.js'
import { cpuMs } from '../lib/usage.js'
import { loadClient } from '../messages/broker-clients.js'

export type System = 'redis' | 'exact' | 'tolerant' | 'memory'

type Redis = new (port: number, host: string) => { call(...command: string[]): Promise<unknown> }
type RedisStore = new (options: { sendCommand: (...command: string[]) => Promise<unknown> }) => Store

const host = '127.0.0.1'
const encryptionKeys = [Buffer.alloc(32, 1).toString('base64')]
const body = { sku: 'tea-4711', quantity: 3 }

/** A store, plus any seeds to add for the next process. */
interface OpenStore {
  readonly store: Store
  readonly seeds: readonly string[]
}

const openRedisStore = (port: number): OpenStore => {
  const client = new (loadClient('ioredis') as Redis)(port, host)
  const { RedisStore } = loadClient('rate-limit-redis') as { RedisStore: RedisStore }
  return { store: new RedisStore({ sendCommand: (...command) => client.call(...command) }), seeds: [] }
}

const openClusterStore = async (seeds: readonly string[], options: RateLimitOptions): Promise<OpenStore> => {
  const gossip = createGossip({ cluster: 'bench', host, port: 0, seeds, encryptionKeys })
  // Use a long timeout, because the store would otherwise fall back to counting locally, which is faster and would skew
  // the results.
  const store = createRateLimitStore(gossip, 'api', { ...options, timeoutMs: 60_000 })
  await gossip.start()
  await store.ready()
  return { store, seeds: [`${host}:${gossip.address.port}`] }
}

const commands = {
  /** Starts the server, and resolves to its HTTP port and the seeds for the next process. */
  async start(system: System, seeds: readonly string[], redisPort: number) {
    const opened = await {
      redis: () => openRedisStore(redisPort),
      exact: () => openClusterStore(seeds, {}),
      tolerant: () => openClusterStore(seeds, { tolerance: 0.1 }),
      memory: () => ({ store: new MemoryStore(), seeds: [] }),
    }[system]()
    const limiter = rateLimit({
      limit: 100,
      windowMs: 60_000,
      keyGenerator: (request) => request.get('user')!,
      store: opened.store,
      validate: false,
    })
    const server = express()
      .use(limiter)
      .get('/', (_, response) => response.json(body))
      .listen(0, host)
    server.keepAliveTimeout = 0 // keep client connections open while the other systems take their turns
    await once(server, 'listening')
    return { port: (server.address() as AddressInfo).port, seeds: [...seeds, ...opened.seeds] }
  },
  cpuMs,
}

export type Commands = typeof commands

serve(commands)
