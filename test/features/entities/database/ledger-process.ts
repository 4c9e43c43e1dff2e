// One node with ledgers in PostgreSQL, for processes.slow.test.ts. Its arguments are its port, the port of its seed, and the database.
import { createGossip } from 'grapevine-rx'
import { createEntities, type EntityError } from 'grapevine-rx/entities'
import { postgresStore } from 'grapevine-rx/storage'
import { poolOfGuide } from '../../../support/postgres-pools.js'

/** Appends a token to a ledger. With `closeAfterMs`, a timer then emits an event. */
export interface Order {
  readonly id: string
  readonly token: number
  readonly closeAfterMs?: number
}

export type Notice =
  | { readonly kind: 'ready' }
  /** `outcome` is the place of the token, counted from 1, or the code of an error. */
  | { readonly kind: 'outcome'; readonly token: number; readonly outcome: number | string }
  | { readonly kind: 'closed'; readonly id: string }
  | { readonly kind: 'diagnostic'; readonly message: string }

const [port, seedPort, connectionString] = process.argv.slice(2)
const tell = (notice: Notice): unknown => process.send?.(notice)

const gossip = createGossip({
  cluster: 'ledgers',
  host: '127.0.0.1',
  port: Number(port),
  seeds: [`127.0.0.1:${seedPort}`],
})
const store = postgresStore(poolOfGuide('pg', connectionString!))
const ledgers = createEntities(gossip, 'ledger', {
  initial: { tokens: [] as number[], closesAtMs: null as number | null },
  commands: {
    append: (ledger, { token, closeAfterMs }: Order, { nowMs }) => ({
      state: {
        tokens: [...ledger.tokens, token],
        closesAtMs: closeAfterMs === undefined ? ledger.closesAtMs : nowMs + closeAfterMs,
      },
      reply: ledger.tokens.length + 1,
    }),
    close: () => ({ delete: true, events: [{ kind: 'closed' }] }),
  },
  timers: { close: ({ closesAtMs }) => closesAtMs },
  onEvent: { closed: (_, { id }) => tell({ kind: 'closed', id }) },
  store,
  timeoutMs: 15_000,
})

gossip.diagnostics$.subscribe(({ kind, message }) => kind === 'store-failed' && tell({ kind: 'diagnostic', message }))
process.on('disconnect', () => process.exit())
process.on('message', (order: Order) => {
  void ledgers
    .dispatch(order.id, 'append', order)
    .catch((error: unknown) => (error as EntityError).code)
    .then((outcome) => tell({ kind: 'outcome', token: order.token, outcome }))
})

await gossip.start()
await ledgers.ready()
tell({ kind: 'ready' })
