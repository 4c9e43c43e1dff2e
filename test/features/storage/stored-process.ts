// One node with a shared map and jobs in PostgreSQL, for processes.slow.test.ts. Its arguments are its port, the port of its seed, and
// the database.
import { createGossip, type GossipError } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { postgresStore } from 'grapevine-rx/storage'
import { poolOfGuide } from '../../support/postgres-pools.js'

/** Writes the key of this name and waits for its commit, or runs the job of this name once. */
export interface Order {
  readonly id: number
  readonly action: 'write' | 'run'
  readonly name: string
  /** For a write. */
  readonly timeoutMs?: number | undefined
}

export type Notice =
  | { readonly kind: 'ready'; readonly keys: readonly string[] }
  /** `outcome` is "confirmed", or the code of an error. */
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
