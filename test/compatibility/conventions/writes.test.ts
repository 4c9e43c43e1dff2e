// A write that a store accepts is one that the writer can read back. Otherwise, the write throws and the old value stays.
import * as fc from 'fast-check'
import { type Gossip, type Json, type Schema, ValueError } from 'grapevine-rx'
import { Gossiper } from 'grapevine-rx/gossiper'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import ts from 'typescript'
import * as v from 'valibot'
import { z } from 'zod'
import { publicApi } from './public-api.js'

type Validator = Schema[string]

/** One key in a store. */
interface Slot {
  write(value: unknown): void
  read(): unknown
}

const nodeWith = (schema?: Schema): Gossip => new SimulatedCluster().start('a', { options: { schema } })

const slotIn = (store: Pick<Gossip, 'set' | 'get'>, key = 'key'): Slot => ({
  write: (value) => store.set(key, value),
  read: () => store.get(key),
})

const presenceSlot = (schema: Validator | undefined, isUpdated: boolean): Slot => {
  const presence = createPresence<unknown>(nodeWith(), { schema })
  let tracked: ReturnType<typeof presence.track> | undefined
  return {
    write: (meta) => {
      if (isUpdated && tracked !== undefined) return tracked.update(meta)
      const previous = tracked
      tracked = presence.track('lobby', 'ada', meta)
      previous?.unsubscribe()
    },
    read: () => presence.list('lobby').get('ada')?.[0],
  }
}

/** A sink reports a write that it drops instead of throwing, so this turns the report into an error. */
const sinkSlot = (gossip: Gossip): Slot => {
  const reports: string[] = []
  gossip.diagnostics$.subscribe(({ message }) => reports.push(message))
  return {
    write: (value) => {
      gossip.sink('key').next(value)
      if (reports.length > 0) throw new ValueError(reports.splice(0).join())
    },
    read: () => gossip.get('key'),
  }
}

const mapSlot = (schema?: Schema | Validator): Slot =>
  slotIn(createSharedMap<Record<string, unknown>>(nodeWith(), 'map', { schema }))

/** Each kind of store that takes a schema, after the name of its method in the API report. */
const validatingStores: [method: string, kind: string, open: (validator?: Validator) => Slot][] = [
  ['Gossip.set', 'a key', (key) => slotIn(nodeWith(key && { key }))],
  ['Gossip.set', 'a key family', (key) => slotIn(nodeWith(key && { 'lease:*': key }), 'lease:report')],
  ['Gossip.sink', 'a key', (key) => sinkSlot(nodeWith(key && { key }))],
  ['SharedMap.set', 'a map with one validator', mapSlot],
  ['SharedMap.set', 'a map with a validator per key', (key) => mapSlot(key && { key })],
  ['Presence.track', 'a new entry', (schema) => presenceSlot(schema, false)],
  ['Tracked.update', 'an existing entry', (schema) => presenceSlot(schema, true)],
]

const gossiperSlot = (): Slot => {
  const gossiper = new Gossiper(7820)
  return { write: (value) => gossiper.setLocalState('key', value), read: () => gossiper.getLocalState('key') }
}

const isPort = (input: unknown): input is number => typeof input === 'number' && input > 0
const port = new t.Type(
  'Port',
  t.number.is,
  (input, context) => (isPort(input) ? t.success(input) : t.failure(input, context)),
  t.identity,
)
const lossyDate = new t.Type<Date, string>(
  'Date',
  (input): input is Date => input instanceof Date,
  (input, context) =>
    typeof input === 'string' && Date.parse(input) >= 0 ? t.success(new Date(input)) : t.failure(input, context),
  String,
)

/** Validators that accept a value but not its JSON, each with a value that survives and one that doesn't. */
const traps: [name: string, validator: Validator, readable: unknown, unreadable: unknown][] = [
  ['an io-ts guard that accepts more than its decoder', port, 80, 0],
  ['an io-ts encoder whose output its decoder rejects', lossyDate, new Date(1e12), new Date(NaN)],
  ['a required Zod property that is undefined', z.object({ error: z.unknown() }), { error: 1 }, { error: undefined }],
  [
    'a required Valibot property that is undefined',
    v.object({ job: v.undefinedable(v.string()) }),
    { job: 'report' },
    { job: undefined },
  ],
]

describe.each(validatingStores)('%s, for %s,', (_method, _kind, open) => {
  test.each(traps)('keeps the old value, given %s', (_, validator, readable, unreadable) => {
    const slot = open(validator)
    slot.write(readable)
    expect(() => slot.write(unreadable)).toThrow(ValueError)
    expect(() => slot.write(unreadable)).toThrow('readers would reject its JSON')
    expect(slot.read()).toEqual(readable)
  })
})

const anyValue = fc.anything({
  withDate: true,
  withMap: true,
  withBigInt: true,
  withSparseArray: true,
  maxDepth: 2,
  maxKeys: 3,
})

describe.each<[string, string, () => Slot]>([
  ...validatingStores,
  ['Namespace.set', 'a namespace', () => slotIn(nodeWith().namespace('app'))],
  ['Gossiper.setLocalState', 'a key', gossiperSlot],
])('%s, for %s without a schema,', (_method, _kind, open) => {
  test('reads back the JSON of any value that it accepts, and otherwise keeps the old value', async () => {
    const slot = open()
    const check = (value: unknown): void => {
      slot.write('old')
      try {
        slot.write(value)
      } catch {
        return expect(slot.read()).toBe('old')
      }
      expect(slot.read()).toEqual(JSON.parse(JSON.stringify(value)) as Json)
    }
    await fc.assert(
      fc.property(
        anyValue.filter((value) => value !== undefined),
        check,
      ),
    )
  })
})

test('the table covers every method in the API report that stores a value', () => {
  const methods = publicApi.statements
    .filter((type) => ts.isInterfaceDeclaration(type) || ts.isClassDeclaration(type))
    .flatMap(({ name, members }) =>
      [...members].filter(takesValue).map((member) => `${name?.text}.${member.name?.getText()}`),
    )
  const covered = [...validatingStores.map(([method]) => method), 'Gossiper.setLocalState']
  const isMessage = (method: string): boolean => method.startsWith('Messages.') || method === 'Sink.next'
  expect(new Set(methods.filter((method) => !isMessage(method)))).toEqual(new Set(covered))
})

const takesValue = (member: ts.Node): boolean =>
  ts.isFunctionLike(member) &&
  (member.parameters.some(({ name }) => /^(value|meta)$/.test(name.getText())) ||
    /^Sink</.test(member.type?.getText() ?? ''))
