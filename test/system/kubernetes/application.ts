/**
 * What the chaos test adds to the Docker guide's server: requests between pods, a rate limit, two shared maps and a
 * job.
 */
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

// Simulate a slow start, such as an image pull or a lot of code to load. The server has no node or signal handler yet.
await delay(Number(process.env['START_MS'] ?? 0))

// PostgreSQL runs next to the control plane, at `controlIp` in machines.ts. This file is packed on its own, so it can't
// import that.
const pool = new pg.Pool({
  host: '10.77.0.1',
  user: 'postgres',
  max: 4,
  connectionTimeoutMillis: 5000,
  query_timeout: 10_000,
})
const store = postgresStore(pool)

/**
 * Prints every `rate-limit-local` diagnostic. The node's log suppresses repeated warnings for a minute, but the chaos
 * test needs the time of each one. Subscribing to `diagnostics$` would turn that log off, so this reads the stream that
 * the metrics use.
 */
const printEachLocalCount = (gossip: Gossip): void => {
  const { featureHost } = gossip as Gossip & { readonly featureHost: Host }
  featureHost.monitoredDiagnostics$.subscribe(({ kind }) => {
    if (kind === 'rate-limit-local') console.log(kind)
  })
}

/** Returns a handler for `/ROUTE/KEY`. It responds with JSON, or with status 500 and the error. */
export const createHandler = (gossip: Gossip): RequestListener => {
  const messages = createMessages(gossip)
  messages.answer('order', (id: string) => delay(20, id))
  const orders = createSharedMap(gossip, 'orders')
  gossip.delayReady('orders', orders.ready())
  const invoices = createSharedMap(gossip, 'invoices', { store })
  const limit = createRateLimitStore(gossip, 'api')
  limit.init({ windowMs: 60_000 })
  printEachLocalCount(gossip)
  void gossip.joined().then(
    () => console.log(`address ${gossip.address.host}`),
    () => undefined,
  )
  // A node can only have one set of jobs, so the machine events run the job with the store and all other events run it
  // without.
  const jobs = createJobs(gossip, { store: process.env['JOB_STORE'] === undefined ? undefined : store })
  // Wait until we've joined. Otherwise the job would catch up on every second of the first start, and correctly report
  // those runs as late.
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

/** Startup work that the server awaits before listening. Setting the `DATABASE` variable simulates a broken release. */
export const connectToDatabase = async (): Promise<void> => {
  const database = process.env['DATABASE']
  if (database === undefined) return
  await delay(database === 'silent' ? 3_600_000 : 5000, undefined, { ref: false })
  throw new Error('the database is down')
}
