import type { Gossip } from 'grapevine-rx'
import { createRateLimitStore, createThrottlerStorage, type RateLimitOptions } from 'grapevine-rx/rate-limit'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'

export interface Limit extends RateLimitOptions {
  readonly name?: string
  readonly limit: number
  readonly windowMs: number
}

interface Answer {
  readonly isAllowed: boolean
  readonly hits: number
}

export type Limiter = (key: string) => Promise<Answer>

export const limiters = {
  express: (gossip: Gossip, { name = 'api', limit, windowMs, ...options }: Limit): Limiter => {
    const store = createRateLimitStore(gossip, name, options)
    store.init({ windowMs, limit })
    return async (key) => {
      const { totalHits } = await store.increment(key)
      return { isAllowed: totalHits <= limit, hits: totalHits }
    }
  },
  throttler: (gossip: Gossip, { name = 'api', limit, windowMs, ...options }: Limit): Limiter => {
    const storage = createThrottlerStorage(gossip, name, options)
    return async (key) => {
      const { isBlocked, totalHits } = await storage.increment(key, windowMs, limit, 0, 'default')
      return { isAllowed: !isBlocked, hits: totalHits }
    }
  },
}

export const kinds = ['express', 'throttler'] as const

interface Request extends Answer {
  readonly key: string
  readonly sentMs: number
  readonly waitedMs: number
}

/** Three processes (a, b and c) with one store each. Records the requests that they answer. */
export class LimitedCluster extends SimulatedDeployment<Limiter> {
  readonly requests: Request[] = []

  constructor(kind: (typeof kinds)[number], limit: Limit, latencyMs = 5) {
    super(({ gossip }) => limiters[kind](gossip, limit), {
      link: { latencyMs },
      diagnosticKinds: /^rate-limit/,
    })
    this.startAll('abc', 5000)
  }

  /** The kind of each rate limit diagnostic reported so far. */
  get reports(): string[] {
    return this.diagnostics.map(({ kind }) => kind)
  }

  get allowed(): readonly Request[] {
    return this.requests.filter(({ isAllowed }) => isAllowed)
  }

  /** Sends one request to each host (one letter per host), then advances time by `thenMs`. */
  async send(hosts: string, key: string, thenMs = 0): Promise<void> {
    const sentMs = this.nowMs
    for (const host of hosts) {
      void this.on(host)(key).then((answer) => {
        this.requests.push({ ...answer, key, sentMs, waitedMs: this.nowMs - sentMs })
      })
    }
    await this.cluster.advanceByAsync(thenMs)
  }
}
