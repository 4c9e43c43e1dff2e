// The application from docs/guides/deploys.md#vms-and-paas, with jobs and a shared map. It's configured
// entirely by environment variables.
import { createServer } from 'node:http'
import { createGossip, shutDownOnSignal } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { postgresStore, storeSeeds } from 'grapevine-rx/storage'
import { poolOfGuide } from '../../support/postgres-pools.js'

const store = postgresStore(poolOfGuide('pg', process.env.DATABASE_URL!))
const gossip = createGossip({
  cluster: 'shop',
  host: '0.0.0.0',
  port: 7820,
  encryptionKeys: [process.env.GOSSIP_KEY],
  seeds: storeSeeds(store),
})

const flags = createSharedMap(gossip, 'flags', { store })
const jobs = createJobs(gossip, { store })
jobs.schedule('report', '*/10 * * * * *', ({ scheduledAt }) => console.log(`ran ${scheduledAt.getTime()}`), {
  catchUpMs: 3_600_000,
})
jobs.statuses$.subscribe(({ name, lastRun }) => {
  if (name === 'report' && lastRun?.state === 'completed') console.log(`recorded ${lastRun.scheduledAt?.getTime()}`)
})

const routes: Record<string, (key: string) => unknown> = {
  health: () => ({
    status: gossip.status,
    members: [...gossip.members.values()].filter(({ status }) => status === 'alive').length,
  }),
  order: (id) => jobs.once(`order-${id}`, ({ attempt }) => console.log(`started order ${id}, attempt ${attempt}`)),
  set: (key) => {
    flags.set(key, true)
    return flags.replicated()
  },
  delete: (key) => {
    flags.delete(key)
    return flags.replicated()
  },
  flags: () => [...flags.keys()],
}

const server = createServer((request, response) => {
  const [, route = '', key = ''] = request.url!.split('/')
  Promise.resolve(routes[route]!(key)).then(
    (value) => response.end(JSON.stringify({ value })),
    (error: unknown) => response.end(JSON.stringify({ error: (error as { code: string }).code })),
  )
})

shutDownOnSignal(gossip, { server })

await gossip.start()
await gossip.ready()
server.listen(process.env.PORT ?? 3000)
