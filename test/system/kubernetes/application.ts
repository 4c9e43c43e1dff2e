/** What the chaos test adds to the server of the Docker guide: requests between pods, a rate limit, two shared maps and a job. */
import type { RequestListener } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import type { Gossip } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { createMessages } from 'grapevine-rx/messages'
import { createRateLimitStore } from 'grapevine-rx/rate-limit'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { postgresStore } from 'grapevine-rx/storage'
import pg from 'pg'
import { firstValueFrom } from 'rxjs'
import type { Host } from '../../../src/gossip/for-features.js'

// A slow start, as when an image is pulled or much code is loaded. The server has neither a node nor a signal handler yet.
await delay(Number(process.env['START_MS'] ?? 0))

// PostgreSQL runs beside the control plane, at the `controlIp` of machines.ts. This file is packed alone, so it cannot import that.
const pool = new pg.Pool({
  host: '10.77.0.1',
  user: 'postgres',
  max: 4,
  connectionTimeoutMillis: 5000,
  query_timeout: 10_000,
})
const store = postgresStore(pool)

/**
 * The log of a node omits the repeats of a warning for a minute, but the chaos test needs the time of each. A subscription to
 * `diagnostics$` would switch that log off, so this reads the stream that the metrics use.
 */
const printEachLocalCount = (gossip: Gossip): void => {
  const { featureHost } = gossip as Gossip & { readonly featureHost: Host }
  featureHost.monitoredDiagnostics$.subscribe(({ kind }) => {
    if (kind === 'rate-limit-local') console.log(kind)
  })
}

/** Serves `/ROUTE/KEY`. The response is JSON, or status 500 with the error. */
export const createHandler = (gossip: Gossip): RequestListener => {
  const messages = createMessages(gossip)
  messages.answer('order', (id: string) => delay(20, id))
  const orders = createSharedMap(gossip, 'orders')
  gossip.delayReady('orders', orders.ready())
  const invoices = createSharedMap(gossip, 'invoices', { store })
  const limit = createRateLimitStore(gossip, 'api')
  limit.init({ windowMs: 60_000 })
  printEachLocalCount(gossip)
  // A node has only one set of jobs, so the events about machines run the job with the store, and all others without it.
  const jobs = createJobs(gossip, { store: process.env['JOB_STORE'] === undefined ? undefined : store })
  // Scheduled earlier, the job would make up for each second of the first start, and rightly report those runs as late.
  void gossip.joined().then(
    () =>
      jobs.schedule('tick', '* * * * * *', async ({ scheduledAt, attempt }) => {
        console.log(`job ${scheduledAt.getTime()} attempt ${attempt}`)
        await delay(200)
      }),
    () => undefined,
  )

  const routes: Readonly<Record<string, (key: string) => Promise<unknown>>> = {
    owner: (key) => firstValueFrom(messages.request(gossip.owner(key), 'order', key)),
    any: (key) => firstValueFrom(messages.requestAny('order', key)),
    write: (key) => {
      orders.set(key, true)
      return orders.replicated()
    },
    save: (key) => {
      invoices.set(key, true)
      return invoices.replicated({ peers: 0 })
    },
    hit: async (key) => (await limit.increment(key)).totalHits,
    written: () => Promise.resolve([...orders.keys()]),
    saved: () => Promise.resolve([...invoices.keys()]),
  }
  const serve = async (url = ''): Promise<string> => {
    const [, route = '', key = ''] = url.split('/')
    return JSON.stringify(await routes[route]!(key))
  }
  return ({ url }, response) =>
    void serve(url).then(
      (body) => response.end(body),
      (error: unknown) => response.writeHead(500).end(String(error)),
    )
}

/** The server listens only after this. The variable `DATABASE` makes a broken release. */
export const connectToDatabase = async (): Promise<void> => {
  const database = process.env['DATABASE']
  if (database === undefined) return
  await delay(database === 'silent' ? 3_600_000 : 5000, undefined, { ref: false })
  throw new Error('the database is down')
}
