// Runs one node with a shared map and jobs stored in PostgreSQL, for processes.slow.test.ts. The arguments are the
// node's port, the seed's port and the connection string.
import { createGossip, type GossipError } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { postgresStore } from 'grapevine-rx/storage'
import { poolOfGuide } from '../../support/postgres-pools.js'

/** A command from the test: write the key `name` and wait for the commit, or run the job `name` once. */
export interface Order {
  readonly id: number
  readonly action: 'write' | 'run'
  readonly name: string
  /** How long a write waits for its commit. Ignored for jobs. */
  readonly timeoutMs?: number | undefined
}

export type Notice =
  | { readonly kind: 'ready'; readonly keys: readonly string[] }
  /** `outcome` is either "confirmed" or an error code. */
  | { readonly kind: 'outcome'; readonly order: Order; readonly outcome: string }
  | { readonly kind: 'started'; readonly name: string; readonly attempt: number }
  | { readonly kind: 'store-failed'; readonly message: string }

const [port, seedPort, connectionString] = process.argv.slice(2)
const tell = (notice: Notice): unknown => process.send?.(notice)

const gossip = createGossip({
  cluster: 'shop',
  host: '127.0.0.1',
  port: Number(port),
  seeds: [`127.0.0.1:${seedPort}`],
})
const store = postgresStore(poolOfGuide('pg', connectionString!))
const map = createSharedMap(gossip, 'orders', { store })
const jobs = createJobs(gossip, { store })

const actions = {
  write: ({ name, timeoutMs = 60_000 }: Order): Promise<unknown> => {
    map.set(name, true)
    return map.replicated({ timeoutMs })
  },
  run: ({ name }: Order) => jobs.once(name, ({ attempt }) => tell({ kind: 'started', name, attempt })),
}

gossip.diagnostics$.subscribe(({ kind, message }) => kind === 'store-failed' && tell({ kind, message }))
process.on('disconnect', () => process.exit())
process.on('message', (order: Order) => {
  void actions[order.action](order)
    .then(
      () => 'confirmed',
      (error: unknown) => (error as GossipError).code,
    )
    .then((outcome) => tell({ kind: 'outcome', order, outcome }))
})

await gossip.start()
await gossip.ready()
tell({ kind: 'ready', keys: [...map.keys()] })
