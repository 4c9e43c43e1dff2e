// Sends requests to Express servers while one replaces another, and prints the outcome. This runs in its own process
// because Jest's injected globals break Express.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import { createGossip, type Gossip } from 'grapevine-rx'
import { createRateLimitStore } from 'grapevine-rx/rate-limit'

const serve = async (name: string, seed?: Gossip) => {
  const gossip = createGossip({ cluster: 'express', name, seeds: seed ? [`127.0.0.1:${seed.address.port}`] : [] })
  gossip.diagnostics$.subscribe() // keeps diagnostics off stderr, which should only show express-rate-limit's complaints
  // The long timeout lets the owner answer in time, even on a busy machine.
  const [all, api] = ['all', 'api'].map((name) => createRateLimitStore(gossip, name, { timeoutMs: 20_000 }))
  const server = express()
    .use(rateLimit({ limit: 1000, windowMs: 600_000, store: all!, keyGenerator: () => 7 as never }))
    .use(rateLimit({ limit: 10, windowMs: 600_000, store: api!, standardHeaders: 'draft-8' }))
    .get('/', (_, response) => response.end())
    .listen(0, '127.0.0.1')
  await Promise.all([once(server, 'listening'), gossip.start(), api!.ready()])
  const ask = (): Promise<Response> => fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  return { gossip, ask, close: () => Promise.all([once(server.close(), 'close'), gossip.leave()]) }
}
const a = await serve('a')
const b = await serve('b', a.gossip)
const responses = await Promise.all([a, b, a, b].map(({ ask }) => ask()))
const c = await serve('c', a.gossip)
const closed = a.close()
responses.push(...(await Promise.all(Array.from({ length: 20 }, (_, i) => (i % 2 === 0 ? b : c).ask()))))
await closed
await Promise.all([b.close(), c.close()])
const refused = responses.filter(({ status }) => status === 429)
const retryAfterMinutes = Math.ceil(Number(refused[0]?.headers.get('retry-after')) / 60)
console.log(
  JSON.stringify({ allowed: responses.filter(({ ok }) => ok).length, refused: refused.length, retryAfterMinutes }),
)
