import type { Gossip } from 'grapevine-rx'
import { createRateLimitStore, createThrottlerStorage, type RateLimitOptions } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'

export interface Limit extends RateLimitOptions {
  readonly limit: number
  readonly windowMs: number
}

interface Answer {
  readonly isAllowed: boolean
  readonly hits: number
}

type Limiter = (key: string) => Promise<Answer>

const limiters = {
  express: (gossip: Gossip, { limit, windowMs, ...options }: Limit): Limiter => {
    const store = createRateLimitStore(gossip, 'api', options)
    store.init({ windowMs, limit })
    return async (key) => {
      const { totalHits } = await store.increment(key)
      return { isAllowed: totalHits <= limit, hits: totalHits }
    }
  },
  throttler: (gossip: Gossip, { limit, windowMs, ...options }: Limit): Limiter => {
    const storage = createThrottlerStorage(gossip, 'api', options)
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

/** The processes a, b and c with one store each, and the requests that they have answered. */
export class LimitedCluster {
  readonly cluster: SimulatedCluster
  readonly requests: Request[] = []
  /** The kinds of the diagnostics of rate limits and entities. */
  readonly reports: string[] = []
  readonly #limiters = new Map<string, Limiter>()

  constructor(kind: (typeof kinds)[number], limit: Limit, latencyMs = 5) {
    this.cluster = new SimulatedCluster({ link: { latencyMs } })
    for (const name of 'abc') {
      const gossip = this.cluster.start(name, { seeds: this.cluster.names })
      gossip.diagnostics$.subscribe((report) => {
        if (/^(rate-limit|entities)/.test(report.kind)) this.reports.push(report.kind)
      })
      this.#limiters.set(name, limiters[kind](gossip, limit))
    }
    this.cluster.advanceBy(5000)
  }

  get allowed(): readonly Request[] {
    return this.requests.filter(({ isAllowed }) => isAllowed)
  }

  /** Sends one request to each of the hosts, which are single letters, and then lets time pass. */
  async send(hosts: string, key: string, thenMs = 0): Promise<void> {
    const { scheduler } = this.cluster
    const sentMs = scheduler.now()
    for (const host of hosts) {
      void this.#limiters.get(host)!(key).then((answer) => {
        this.requests.push({ ...answer, key, sentMs, waitedMs: scheduler.now() - sentMs })
      })
    }
    await this.cluster.advanceByAsync(thenMs)
  }
}
