// Sends a branded id, a union and a date between two nodes without losing their types.
//
// Prints both outcomes of a request wrapped in a `TaskEither`, then two values from the depot: one that the shop
// accepts, and one that its older schema rejects.
import * as E from 'fp-ts/lib/Either.js'
import { pipe } from 'fp-ts/lib/function.js'
import * as TE from 'fp-ts/lib/TaskEither.js'
import { createGossip } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import * as t from 'io-ts'
import { filter, firstValueFrom, take } from 'rxjs'

interface OrderIdBrand {
  readonly OrderId: unique symbol
}
const OrderId = t.brand(t.string, (id): id is t.Branded<string, OrderIdBrand> => /^order-\d+$/.test(id), 'OrderId')

/** Encodes a `Date` as Unix milliseconds on the wire. */
const DateFromMs = new t.Type<Date, number>(
  'DateFromMs',
  (value) => value instanceof Date,
  (ms, context) => (typeof ms === 'number' ? t.success(new Date(ms)) : t.failure(ms, context)),
  (date) => date.getTime(),
)

const Parcel = t.union([
  t.type({ state: t.literal('packed'), order: OrderId }),
  t.type({ state: t.literal('shipped'), order: OrderId, at: DateFromMs }),
])
const describe = (parcel: t.TypeOf<typeof Parcel>): string =>
  parcel.state === 'packed' ? `${parcel.order} is packed` : `${parcel.order} was shipped at ${parcel.at.toISOString()}`

const topics = { ship: { request: OrderId, response: DateFromMs } }

// The depot runs a newer release, which adds a third state.
const NewParcel = t.union([Parcel, t.type({ state: t.literal('lost') })])
await using depot = createGossip({ cluster: 'parcels', name: 'depot', schema: { parcel: NewParcel } })
createMessages(depot, { schema: topics }).answer('ship', (order) => {
  const at = new Date()
  depot.set('parcel', { state: 'shipped', order, at }) // `set` takes the Date, and the codec encodes it
  return at
})
await depot.start()

const seeds = [`127.0.0.1:${depot.address.port}`]
await using shop = createGossip({ cluster: 'parcels', name: 'shop', seeds, schema: { parcel: Parcel } })
const messages = createMessages(shop, { schema: topics })
await shop.start()

// Like a `TaskEither`, a request is lazy and can fail. Passing a plain string as the id wouldn't compile.
const ship = (order: t.TypeOf<typeof OrderId>): TE.TaskEither<Error, Date> =>
  // eslint-disable-next-line rxjs-x/no-ignored-default-value -- a request always emits or errors
  TE.tryCatch(() => firstValueFrom(messages.requestAny('ship', order)), E.toError)

for (const input of ['order-7', 'seven']) {
  const task = pipe(
    TE.fromEither(OrderId.decode(input)),
    TE.mapLeft(() => new Error(`"${input}" is not a valid order id`)),
    TE.flatMap(ship),
    TE.match(
      (error) => `left: ${error.message}`,
      (at) => `right: ${at.toISOString()}`,
    ),
  )
  console.log(await task())
}

const parcels$ = shop.updates$.pipe(filter((update) => update.kind === 'set'))
await parcels$.pipe(take(1)).forEach(({ peer, value }) => console.log(`${peer}: ${describe(value)}`))

const refusals$ = shop.diagnostics$.pipe(filter(({ kind }) => kind === 'value-refused'))
const refused = refusals$.pipe(take(1)).forEach(({ message }) => console.log(`rejected: ${message}`))
depot.set('parcel', { state: 'lost' })
await refused
