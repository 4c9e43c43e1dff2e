import * as t from 'io-ts'
import { unhandledDuring } from '../../support/unhandled.js'
import { record, VirtualCluster } from '../../support/virtual-cluster.js'

let cluster: VirtualCluster
beforeEach(() => {
  cluster = new VirtualCluster()
})
afterEach(() => cluster.stop())

const dateFromISO = new t.Type<Date, string>(
  'DateFromISO',
  (u): u is Date => u instanceof Date,
  (u, context) => {
    const date = new Date(typeof u === 'string' ? u : NaN)
    return isNaN(date.getTime()) ? t.failure(u, context) : t.success(date)
  },
  (date) => date.toISOString(),
)

/** Creates a codec that encodes a `T` as an array of strings. */
const listCodec = <T>(
  name: string,
  is: (u: unknown) => u is T,
  make: (parts: string[]) => T,
  list: (value: T) => string[],
) =>
  new t.Type<T, string[]>(
    name,
    is,
    (u, context) => (t.array(t.string).is(u) ? t.success(make(u)) : t.failure(u, context)),
    list,
  )

type Bare = Record<string, string>
const bare = (parts: string[]): Bare => Object.assign(Object.create(null) as Bare, parts)
const isBare = (u: unknown): u is Bare => typeof u === 'object' && u !== null && Object.getPrototypeOf(u) === null

/** A class whose `valueOf` throws, like Temporal's types. */
class Opaque {
  constructor(readonly parts: string[]) {}
  valueOf(): never {
    throw new TypeError('compare by parts')
  }
}

const isSet = (u: unknown): u is Set<string> => u instanceof Set
const setOfText = listCodec(
  'Set',
  isSet,
  (parts) => new Set(parts),
  (set) => [...set],
)
const bareRecord = listCodec('Bare', isBare, bare, Object.values)
const isOpaque = (u: unknown): u is Opaque => u instanceof Opaque
const opaque = listCodec(
  'Opaque',
  isOpaque,
  (parts) => new Opaque(parts),
  ({ parts }) => parts,
)

const numeric = { load: t.number }
const textual = { load: t.string }

/** Starts two nodes with different schemas for `load`: `a` accepts only numbers, while `b` also accepts strings. */
const disagreeing = async () => {
  const a = await cluster.start('a', { schema: numeric })
  const b = await cluster.start('b', { schema: { load: t.union([t.number, t.string]) }, seeds: ['a:9000'] })
  cluster.run(5000)
  return { a, b }
}

describe("a peer's value that fails validation", () => {
  test('appears only as a diagnostic', async () => {
    const { a, b } = await disagreeing()
    const updates = record(a.updates$)
    const diagnostics = record(a.diagnostics$)
    const values = record(a.values$('load'))
    b.set('load', 'high')
    cluster.run(5000)
    const message =
      'ignoring an invalid value for "load" from peer b (expected number); make sure all nodes use compatible schemas'
    expect(diagnostics).toMatchObject([{ kind: 'value-refused', message, peer: 'b', key: 'load' }])
    expect(updates).toEqual([])
    expect(a.value('b', 'load')).toBeUndefined()
    expect(a.entries('b')).toEqual(new Map())
    expect(values.at(-1)).toEqual(new Map())
  })

  test('hides the valid value that it replaces', async () => {
    const { a, b } = await disagreeing()
    const values = record(a.values$('load'))
    b.set('load', 1)
    cluster.run(5000)
    expect(values.at(-1)).toEqual(new Map([['b', 1]]))
    b.set('load', 'high')
    cluster.run(5000)
    expect(a.value('b', 'load')).toBeUndefined()
    expect(values.at(-1)).toEqual(new Map())
  })

  test('appears on updates$ as a deletion of the valid value', async () => {
    const { a, b } = await disagreeing()
    const account = new Map<string, number>()
    a.updates$.subscribe(({ peer, kind, value }) => {
      if (kind === 'set') account.set(peer, value)
      else account.delete(peer)
    })
    b.set('load', 1)
    cluster.run(5000)
    expect(account).toEqual(new Map([['b', 1]]))
    b.set('load', 'high')
    cluster.run(5000)
    b.delete('load')
    cluster.run(5000)
    expect(a.entries('b')).toEqual(new Map())
    expect(account).toEqual(new Map())
  })

  test('causes no "deleted" update when it\'s deleted, and isn\'t the "previous" of a later update', async () => {
    const { a, b } = await disagreeing()
    const updates = record(a.updates$)
    b.set('load', 'high')
    cluster.run(5000)
    b.delete('load')
    cluster.run(5000)
    b.set('load', 'higher')
    cluster.run(5000)
    b.set('load', 2)
    cluster.run(5000)
    expect(updates).toMatchObject([{ kind: 'set', value: 2, previous: undefined, version: 4 }])
  })

  test('is reported as unknown-key if its key is not in the schema', async () => {
    const a = await cluster.start('a', { schema: numeric })
    const b = await cluster.start('b', { seeds: ['a:9000'] })
    cluster.run(5000)
    const updates = record(a.updates$)
    const diagnostics = record(a.diagnostics$)
    b.set('toString', 1)
    b.set('load', 1)
    cluster.run(5000)
    expect(diagnostics).toMatchObject([{ kind: 'unknown-key', peer: 'b', key: 'toString' }])
    expect(updates).toMatchObject([{ key: 'load', value: 1 }])
    expect(a.entries('b')).toEqual(new Map([['load', 1]]))
  })

  test('is still relayed to nodes whose schema accepts it', async () => {
    await cluster.start('a', { schema: numeric })
    const b = await cluster.start('b', { schema: textual, seeds: ['a:9000'] })
    cluster.run(5000)
    b.set('load', 'high')
    cluster.run(5000)
    await b.stop()
    const c = await cluster.start('c', { schema: textual, seeds: ['a:9000'] })
    cluster.run(5000)
    expect(c.value('b', 'load')).toBe('high')
  })

  test('is reported as a diagnostic, not an uncaught error, if the codec throws', async () => {
    const unhandled = await unhandledDuring(async () => {
      const touchy = new t.Type<number>(
        'Touchy',
        t.number.is,
        (u) => t.success((u as { n: { x: number } }).n.x),
        t.identity,
      )
      const a = await cluster.start('a', { schema: { load: touchy } })
      const b = await cluster.start('b', { seeds: ['a:9000'] })
      cluster.run(5000)
      const diagnostics = record(a.diagnostics$)
      b.set('load', 'text without n')
      cluster.run(5000)
      expect(diagnostics).toMatchObject([{ kind: 'value-refused', peer: 'b', key: 'load' }])
      expect(a.value('b', 'load')).toBeUndefined()
    })
    expect(unhandled).toEqual([])
  })
})

describe.each<[string, t.Mixed, (...parts: string[]) => unknown]>([
  ['a Set', setOfText, (...parts) => new Set(parts)],
  ['an object without a prototype', bareRecord, (...parts) => bare(parts)],
  ['an object whose valueOf throws', opaque, (...parts) => new Opaque(parts)],
])('with a codec that decodes to %s,', (_, codec, make) => {
  test('values$ emits only when the value changes', async () => {
    const { a, b } = await cluster.pair({ schema: { tags: codec, other: t.number } })
    const values = record(a.values$('tags'), (map) => codec.encode(map.get('b') ?? make('none')) as unknown)
    const steps = [['x'], ['x', 'y'], ['x', 'y'], ['z', 'y']]
    for (const [i, parts] of steps.entries()) {
      b.set('tags', make(...parts))
      b.set('other', i)
      cluster.run(5000)
    }
    expect(values).toEqual([['none'], ['x'], ['x', 'y'], ['z', 'y']])
  })
})

describe('a transforming codec', () => {
  const schema = { since: dateFromISO }
  const y2k = new Date('2000-01-01T00:00:00.000Z')
  const later = new Date('2001-01-01T00:00:00.000Z')

  test('sends the encoded value, which nodes with that codec read decoded', async () => {
    const { a, b } = await cluster.pair({ schema })
    const plain = await cluster.start('c', { seeds: ['a:9000'] })
    const updates = record(a.updates$)
    const values = record(a.values$('since'))
    for (const date of [y2k, later]) {
      b.set('since', date)
      cluster.run(5000)
    }
    expect(updates).toMatchObject([{ value: y2k }, { value: later, previous: y2k }])
    expect(values.at(-1)).toEqual(new Map([['b', later]]))
    expect([a.value('b', 'since'), a.entries('b').get('since'), b.get('since')]).toEqual([later, later, later])
    expect(plain.value('b', 'since')).toBe(later.toISOString())
  })

  test("doesn't cause an update if the encoded value is unchanged", async () => {
    const { a, b } = await cluster.pair({ schema })
    const updates = record(a.updates$)
    b.set('since', y2k)
    b.set('since', new Date(y2k))
    cluster.run(5000)
    expect(updates).toMatchObject([{ value: y2k, version: 1 }])
  })

  test('makes set throw if the encoded value is not JSON', async () => {
    const asDate = new t.Type<number, Date>('AsDate', t.number.is, t.number.validate, (ms) => new Date(ms))
    const a = await cluster.start('a', { schema: { at: asDate } })
    expect(() => a.set('at', 5)).toThrow('the value is a built-in object')
  })
})
