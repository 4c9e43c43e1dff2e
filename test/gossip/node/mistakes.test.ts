import * as t from 'io-ts'
import type { Gossip } from '../../../src/gossip/node/contract/types.js'
import { GossipError, LifecycleError, UnknownKeyError, ValueError } from '../../../src/lib/errors.js'
import { record, VirtualCluster } from '../../support/virtual-cluster.js'

let cluster: VirtualCluster
beforeEach(() => {
  cluster = new VirtualCluster()
})
afterEach(() => cluster.stop())

type Untyped = Gossip<Record<string, unknown>>

const cycle: { self?: unknown } = {}
cycle.self = cycle
const deep = (levels: number): unknown => (levels === 0 ? 1 : [deep(levels - 1)])

class Money {
  readonly #cents = 5
  get cents(): number {
    return this.#cents
  }
}

describe('set', () => {
  test.each<[string, unknown, RegExp]>([
    ['NaN', NaN, /the value is NaN, which JSON cannot represent/],
    ['a nested Infinity', { x: [1, -Infinity] }, /the value\.x\[1\] is -Infinity/],
    ['undefined', undefined, /is of type undefined/],
    ['undefined in an array', { x: [undefined] }, /the value\.x\[0\] is of type undefined/],
    ['a sparse array', [1, , 2], /the value\[1\] is of type undefined/], // eslint-disable-line no-sparse-arrays
    ['a function', () => 1, /is of type function/],
    ['a symbol', Symbol('x'), /is of type symbol/],
    ['a BigInt', 10n, /is of type bigint/],
    ['a Date', new Date(0), /is a built-in object.*; values must be JSON, so convert a Date with toISOString/],
    ['a Map', { x: new Map() }, /the value\.x is a built-in object/],
    ['an instance with an accessor', new Money(), /is a built-in object/],
    ['an object with toJSON', { toJSON: () => 1 }, /has a toJSON method/],
    ['a circular reference', cycle, /nests deeper than 32 levels \(or refers to itself\)/],
    ['a value nested too deeply', deep(33), /nests deeper than 32 levels/],
    [
      'an oversized value',
      'x'.repeat(9000),
      /the entry is at least \d+ bytes, more than maxEntryBytes = 8192; store the value elsewhere and publish a reference/,
    ],
  ])('throws a ValueError and keeps the old value when given %s', async (_, value, message) => {
    const a = (await cluster.start('a')) as unknown as Untyped
    a.set('key', 'before')
    expect(() => a.set('key', value)).toThrow(ValueError)
    expect(() => a.set('key', value)).toThrow(message)
    expect(() => a.set('key', value)).toThrow(/"key"/)
    expect(a.get('key')).toBe('before')
  })

  test('rejects invalid values even before start', async () => {
    const a = cluster.make('a') as unknown as Untyped
    for (const value of [NaN, undefined, cycle, deep(33)]) expect(() => a.set('key', value)).toThrow(ValueError)
    expect(a.get('key')).toBeUndefined()
  })

  test('accepts values just within the limits', async () => {
    const { a, b } = await cluster.pair()
    a.set('deep', deep(32) as never)
    a.set('large', 'x'.repeat(8100))
    cluster.run(5000)
    expect(b.entries('a')).toEqual(
      new Map<string, unknown>([
        ['deep', deep(32)],
        ['large', 'x'.repeat(8100)],
      ]),
    )
  })
})

describe('a node', () => {
  test("throws an UnknownKeyError listing the valid keys if a key isn't in the schema", async () => {
    const a = (await cluster.start('a', { schema: { load: t.number, role: t.string } })) as unknown as Untyped
    for (const act of [
      () => a.set('laod', 1),
      () => a.delete('laod'),
      () => a.get('laod'),
      () => a.value('b', 'laod'),
      () => a.values$('laod'),
      () => a.sink('laod'),
      () => a.set('toString', 1),
      () => a.set('__proto__', 1),
    ]) {
      expect(act).toThrow(UnknownKeyError)
      expect(act).toThrow('is not in the schema (it has "load", "role"); add it there or fix the name')
    }
  })

  test("rejects a key that isn't a string", async () => {
    const a = (await cluster.start('a')) as unknown as Untyped
    expect(() => a.set(5 as never, 1)).toThrow('a key must be a string, not number')
    expect(() => a.get(Object.create(null) as never)).toThrow('a key must be a string, not object')
  })

  test('throws a ValueError if a key is too long', async () => {
    const a = (await cluster.start('a')) as unknown as Untyped
    expect(() => a.set('ü'.repeat(257), 1)).toThrow(
      'key is too long (514 bytes, limit 512); shorten it or raise limits.maxKeyBytes',
    )
    expect(() => a.set('ü'.repeat(257), 1)).toThrow(ValueError)
  })

  test('rejects a new key that would exceed maxKeysPerPeer', async () => {
    const a = await cluster.start('a', { limits: { maxKeysPerPeer: 2 } })
    a.set('x', 1)
    a.set('y', 1)
    expect(() => a.set('z', 1)).toThrow(ValueError)
    expect(() => a.set('z', 1)).toThrow('the application has used its share of maxKeysPerPeer = 2')
    a.set('x', 2)
    expect([a.get('x'), a.get('z')]).toEqual([2, undefined])
  })

  test('treats keys such as __proto__ like any other if there is no schema', async () => {
    const { a, b } = await cluster.pair()
    for (const key of ['__proto__', 'constructor', 'hasOwnProperty', '']) a.set(key, key)
    cluster.run(5000)
    expect([...b.entries('a').keys()]).toEqual(['__proto__', 'constructor', 'hasOwnProperty', ''])
  })
})

describe('set with an invalid expiry', () => {
  test.each([
    ['NaN', NaN],
    ['infinite', Infinity],
    ['out of range', 1e300],
  ])('throws a ValueError listing the valid forms if the time is %s', async (_, inMs) => {
    const a = await cluster.start('a')
    const act = () => a.set('lease', 'me', cluster.nowMs + inMs)
    expect(act).toThrow(ValueError)
    expect(act).toThrow(/the expiry .* is not a valid time; pass \{ ttlMs: 10_000 \}/)
    expect(a.get('lease')).toBeUndefined()
  })

  test.each<[string, (nowMs: number) => unknown]>([
    ['a BigInt', (nowMs) => BigInt(nowMs + 10_000)],
    ['a string', (nowMs) => String(nowMs + 10_000)],
    ['a symbol', () => Symbol('later')],
    ['null', () => null],
    ['an invalid Date', () => new Date(NaN)],
    ['{ ttl } instead of { ttlMs }', () => ({ ttl: 10 })],
  ])('throws a ValueError when given %s', async (_, at) => {
    const a = await cluster.start('a')
    const act = () => a.set('lease', 'me', at(cluster.nowMs) as number)
    expect(act).toThrow(ValueError)
    expect(act).toThrow(/the expiry .* is not a valid time/)
    expect(a.get('lease')).toBeUndefined()
  })
})

describe('set with a schema', () => {
  const schema = { load: t.number, role: t.union([t.literal('api'), t.literal('worker')], 'Role') }

  test.each<[string, string, unknown, string]>([
    ['the wrong type', 'load', '0.5', 'cannot publish "load": the schema expects number, not "0.5"'],
    ['a string outside the union', 'role', 'db', 'cannot publish "role": the schema expects Role, not "db"'],
    ['an object containing a BigInt', 'load', { x: 1n }, 'the schema expects number, not an unprintable object'],
    [
      'an object whose toJSON returns undefined',
      'load',
      { toJSON: () => undefined },
      'the schema expects number, not ',
    ],
    ['undefined', 'load', undefined, 'the schema expects number, not undefined'],
    ['NaN, which io-ts accepts as a number', 'load', NaN, 'the value is NaN'],
  ])('throws a ValueError describing the value when given %s', async (_, key, value, message) => {
    const a = (await cluster.start('a', { schema })) as unknown as Untyped
    expect(() => a.set(key, value)).toThrow(ValueError)
    expect(() => a.set(key, value)).toThrow(message)
    expect(a.get(key)).toBeUndefined()
  })
})

test('a rejected write never reaches a peer', async () => {
  const { a, b } = await cluster.pair()
  const untyped = a as unknown as Untyped
  const updates = record(b.updates$)
  const mistakes = [NaN, undefined, cycle, deep(40), 'x'.repeat(10_000)].map((value) => () => untyped.set('x', value))
  for (const mistake of [...mistakes, () => a.set('x', 1, 5)]) expect(mistake).toThrow(ValueError)
  cluster.run(10_000)
  expect(updates).toEqual([])
  a.set('x', 1)
  cluster.run(10_000)
  expect(updates).toMatchObject([{ key: 'x', value: 1, version: 1 }])
})

test('ValueError, UnknownKeyError and LifecycleError are GossipErrors with stable names and codes', () => {
  const errors = [new ValueError('x'), new UnknownKeyError('x'), new LifecycleError('x')]
  expect(errors.map(({ name, code }) => [name, code])).toEqual([
    ['ValueError', 'VALUE'],
    ['UnknownKeyError', 'UNKNOWN_KEY'],
    ['LifecycleError', 'LIFECYCLE'],
  ])
  expect(errors.every((error) => error instanceof GossipError && error instanceof Error)).toBe(true)
})
