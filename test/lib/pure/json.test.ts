import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import { copyJson, isWithinDepth, type Json, jsonEqual } from '../../../src/lib/pure/json.js'

const cycle: Record<string, unknown> = {}
cycle.self = cycle
const hole: unknown[] = [1]
hole[2] = 3

/** Returns the message that `copyJson` throws for a value, or `undefined` if it accepts the value. */
const jsonFault = (value: unknown, maxDepth: number): string | undefined => {
  try {
    copyJson(value, maxDepth)
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}

describe('copyJson', () => {
  it('returns the same result as a JSON round trip, without sharing objects with the original', () => {
    const value = JSON.parse('{"__proto__":{"a":[-0]},"b":[{}]}') as { b: object[] }
    const copy = copyJson({ ...value, dropped: undefined }, 5) as typeof value
    expect(JSON.stringify(copy)).toBe(JSON.stringify(value))
    expect([Object.keys(copy), copy.b[0] === value.b[0], copyJson(-0, 5)]).toEqual([['__proto__', 'b'], false, 0])
  })

  it.each<[string, unknown]>([
    ['null', null],
    ['a nested value', { a: [1, 'x', { b: [] }], c: false }],
    ['an object without a prototype', Object.assign(Object.create(null) as object, { a: 1 })],
    ['objects from another realm', runInNewContext('({ a: [{ b: 1 }] })')],
    ['a key called __proto__', JSON.parse('{"__proto__":1}')],
    ['two equal elements', [cycle.none ?? [], []]],
  ])('accepts %s', (_, value) => {
    expect(jsonFault(value, 5)).toBeUndefined()
  })

  it.each<[string, unknown, string]>([
    ['undefined', undefined, 'the value is of type undefined'],
    ['a function', { f: () => 1 }, 'the value.f is of type function'],
    ['a symbol', [Symbol('s')], 'the value[0] is of type symbol'],
    ['a bigint', 1n, 'of type bigint'],
    ['NaN', { a: [NaN] }, 'the value.a[0] is NaN'],
    ['-Infinity', -Infinity, '-Infinity'],
    ['a date', new Date(0), 'a built-in object'],
    ['a map', { m: new Map() }, 'the value.m is a built-in object'],
    ['a date from another realm', runInNewContext('new Date(0)'), 'a built-in object'],
    ['an error', new RangeError('no'), 'a built-in object'],
    ['a subclass of a built-in', new (class extends Set {})(), 'a built-in object'],
    ['an inherited accessor', runInNewContext('new (class extends class { get a() {} } {})()'), 'has accessors'],
    ['an instance with toJSON', runInNewContext('new (class { toJSON() {} })()'), 'has a toJSON method'],
    ['an object with inherited properties', Object.create({ a: 1 }), 'a built-in object'],
    ['a toJSON method', { toJSON: () => 1 }, 'toJSON'],
    ['an array with a toJSON method', [Object.assign([1], { toJSON: () => 1 })], 'the value[0] has a toJSON method'],
    ['a sparse array', hole, 'the value[1] is of type undefined'],
    ['a cycle', cycle, 'deeper than 5'],
  ])('rejects %s with a descriptive error', (_, value, words) => {
    expect(jsonFault(value, 5)).toContain(words)
  })

  it('accepts nesting up to the maximum depth, and no deeper', () => {
    expect(jsonFault([[1]], 2)).toBeUndefined()
    expect(jsonFault([[[]]], 2)).toContain('deeper than 2')
  })

  it('only accepts values that survive a JSON round trip unchanged', async () => {
    const anything = fc.anything({
      withDate: true,
      withMap: true,
      withBigInt: true,
      withNullPrototype: true,
      maxDepth: 3,
    })
    await fc.assert(
      fc.property(anything, (value) => {
        if (jsonFault(value, 10) !== undefined) return
        // JSON doesn't preserve negative zero or prototypes.
        const plain = (part: unknown): unknown => JSON.parse(JSON.stringify(part)) as unknown
        expect(plain(plain(value))).toEqual(plain(value))
        expect(depthFirst(plain(value))).toEqual(depthFirst(value))
      }),
    )
  })
})

/** Lists every part of a value with its path. Like JSON, it omits undefined properties. */
const depthFirst = (value: unknown, path = ''): string[] =>
  typeof value === 'object' && value !== null
    ? Object.entries(value)
        .filter(([, child]) => child !== undefined)
        .flatMap(([key, child]) => depthFirst(child, `${path}.${key}`))
        .concat(`${path} object`)
    : [`${path} ${typeof value} ${String(value)}`]

describe('isWithinDepth', () => {
  it.each<[unknown, number, boolean]>([
    ['text', 0, true],
    [null, 0, true],
    [[], 0, false],
    [[], 1, true],
    [{ a: { b: 1 } }, 1, false],
    [{ a: { b: 1 } }, 2, true],
    [[1, [2, [3]]], 3, true],
    [[1, [2, [3]]], 2, false],
  ])('given %j and a maximum depth of %i, returns %p', (value, depth, within) => {
    expect(isWithinDepth(value, depth)).toBe(within)
  })

  it('agrees with copyJson', async () => {
    await fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 6 }), fc.nat(6), (value, depth) => {
        expect(isWithinDepth(value, depth)).toBe(jsonFault(value, depth) === undefined)
      }),
    )
  })
})

describe('jsonEqual', () => {
  it.each<[string, Json, Json, boolean]>([
    ['objects with reordered keys', { a: 1, b: [2] }, { b: [2], a: 1 }, true],
    ['objects with an extra key', { a: 1 }, { a: 1, b: 2 }, false],
    ['objects with a missing key', { a: 1, b: 2 }, { a: 1 }, false],
    ['objects with different keys', { a: null }, { b: null }, false],
    ['arrays with reordered elements', [1, 2], [2, 1], false],
    ['arrays of different lengths', [1], [1, 2], false],
    ['an array and an object', ['x'], { 0: 'x' }, false],
    ['an empty array and an empty object', [], {}, false],
    ['null and an object', null, {}, false],
    ['a number and a numeric string', 1, '1', false],
    ['zero and negative zero', [0], [-0], true],
    ['an own and an inherited key', { toString: null }, { a: null }, false],
    ['equal valueOf properties', { valueOf: 1 }, { valueOf: 1 }, true],
    ['different valueOf properties', { valueOf: 1 }, { valueOf: 2 }, false],
    ['different toString properties', { toString: 'a' }, { toString: 'b' }, false],
    // eslint-disable-next-line @typescript-eslint/no-base-to-string -- this `constructor` is plain data
    ['equal constructor properties', { constructor: { name: 'x' } }, { constructor: { name: 'x' } }, true],
    ['equal __proto__ keys', JSON.parse('{"__proto__":1}') as Json, JSON.parse('{"__proto__":1}') as Json, true],
    ['different __proto__ values', JSON.parse('{"__proto__":1}') as Json, JSON.parse('{"__proto__":2}') as Json, false],
    [
      'a __proto__ key and an ordinary key',
      JSON.parse('{"__proto__":{}}') as Json,
      JSON.parse('{"a":{}}') as Json,
      false,
    ],
  ])('compares %s', (_, a, b, equal) => {
    expect([jsonEqual(a, b), jsonEqual(b, a)]).toEqual([equal, equal])
    expect(jsonEqual([{ a }], [{ a: b }])).toBe(equal)
  })

  it('treats an object without a prototype like a plain object', () => {
    expect(jsonEqual(Object.assign(Object.create(null) as object, { a: 1 }), { a: 1 })).toBe(true)
  })

  it('agrees with comparing the values as JSON strings with sorted keys', async () => {
    const value = fc.jsonValue({ maxDepth: 2 }) as fc.Arbitrary<Json>
    const sorted = (part: unknown): unknown => {
      if (typeof part !== 'object' || part === null) return part
      if (Array.isArray(part)) return part.map(sorted)
      return Object.entries(part)
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([key, child]) => ({ key, child: sorted(child) }))
        .concat({ key: '', child: 'object' })
    }
    const travelled = (part: Json): string => JSON.stringify(sorted(JSON.parse(JSON.stringify(part))))
    await fc.assert(
      fc.property(value, value, (a, b) => {
        expect(jsonEqual(a, b)).toBe(travelled(a) === travelled(b))
        expect(jsonEqual(a, JSON.parse(JSON.stringify(a)) as Json)).toBe(true)
      }),
    )
  })
})

test('copyJson turns nested class instances into plain objects with their own fields', () => {
  class Item {
    readonly sku = 'lamp'
    describe(): string {
      return this.sku
    }
  }
  class Bundle extends Item {
    readonly items = [new Item()]
  }
  expect(copyJson(new Bundle(), 5)).toStrictEqual({ sku: 'lamp', items: [{ sku: 'lamp' }] })
})
