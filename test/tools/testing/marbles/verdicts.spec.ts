// Compares `matches` with Vitest's `toEqual` for every pair of sample values, bare and inside each container and
// matcher. Vitest runs this file, when vitest.slow.test.ts starts it.
import { expect, test } from 'vitest'
import * as z from 'zod'
import { List } from '../../../../src/lib/presence-list.js'
import { SortedMap } from '../../../../src/lib/sorted-map.js'
import { matches } from '../../../../src/tools/testing/marbles/matches.js'

class Box {
  constructor(readonly content: unknown) {}
}

class Crate extends Box {}

/** Exposes its content only by iteration. */
class Bag {
  readonly #content: unknown
  constructor(content: unknown) {
    this.#content = content
  }
  *[Symbol.iterator](): Generator {
    yield this.#content
  }
}

class Registry extends Map<unknown, unknown> {}

const tag = Symbol('tag')
const { Temporal } = globalThis as unknown as {
  Temporal: Record<'Duration' | 'PlainDate', new (...parts: number[]) => object>
}

const looped = (holder: object, n: number): object => Object.assign(holder, { n, self: holder })

/** Each kind makes a different value for each number. */
const kinds: Record<string, (n: number) => unknown> = {
  number: (n) => n,
  zero: (n) => (n === 1 ? 0 : -0),
  'NaN or Infinity': (n) => (n === 1 ? NaN : Infinity),
  string: (n) => `${n}`,
  bigint: (n) => BigInt(n),
  boolean: (n) => n === 1,
  nothing: (n) => (n === 1 ? null : undefined),
  symbol: (n) => Symbol.for(`${n}`),
  function: (n) => (n === 1 ? Math.min : Math.max),
  'boxed number': (n): unknown => Object(n),
  object: (n) => ({ n }),
  'object with a symbol key': (n) => ({ [tag]: n }),
  'cyclic object': (n) => looped({}, n),
  array: (n) => [n],
  'array with a property': (n) => Object.assign([1], { extra: n }),
  Map: (n) => new Map([['key', n]]),
  'Map with an object key': (n) => new Map([[{ n }, 1]]),
  'Map subclass': (n) => new Registry([['key', n]]),
  Set: (n) => new Set([n]),
  'Set of objects': (n) => new Set([{ n }, { n: 0 }]),
  Date: (n) => new Date(n),
  RegExp: (n) => new RegExp('a', n === 1 ? 'g' : 'i'),
  URL: (n) => new URL(`http://host/${n}`),
  URLSearchParams: (n) => new URLSearchParams({ n: `${n}` }),
  Headers: (n) => new Headers({ n: `${n}` }),
  Buffer: (n) => Buffer.from([n]),
  Uint8Array: (n) => Uint8Array.of(n),
  Float64Array: (n) => Float64Array.of(n),
  ArrayBuffer: (n) => Uint8Array.of(n).buffer,
  DataView: (n) => new DataView(Uint8Array.of(n).buffer),
  // Some builds of Node, such as conda-forge's, leave out Temporal.
  ...('Temporal' in globalThis && {
    'Temporal.Duration': (n) => new Temporal.Duration(n),
    'Temporal.PlainDate': (n) => new Temporal.PlainDate(2000, 1, n),
  }),
  Error: (n) => new Error(`${n}`),
  TypeError: (n) => new TypeError(`${n}`),
  'error with a code': (n) => Object.assign(new Error('1'), { code: n }),
  'error with a cause': (n) => new Error('caused', { cause: n }),
  AggregateError: (n) => new AggregateError([n], 'several'),
  DOMException: (n) => new DOMException('1', n === 1 ? 'AbortError' : 'TimeoutError'),
  instance: (n) => new Box(n),
  'instance of a subclass': (n) => new Crate(n),
  'cyclic instance': (n) => looped(new Box(0), n),
  iterable: (n) => new Bag(n),
  iterator: (n) => [n].values(),
}

expect.extend({
  toHold(received: Box, content: unknown) {
    return { pass: this.equals(received.content, content, this.customTesters), message: () => 'different content' }
  },
})
const { toHold } = expect as unknown as { toHold: (content: unknown) => unknown }

type Wrap = (value: unknown) => unknown

const inObject: Wrap = (value) => ({ value })
const inArray: Wrap = (value) => [value]
const inMap: Wrap = (value) => new Map([['key', value]])
const inSet: Wrap = (value) => new Set([value])
const inBox: Wrap = (value) => new Box(value)
const containing: Wrap = (value): unknown => expect.objectContaining({ value })

/** How each place wraps the expected value, and the received one if that differs. */
const places: Record<string, readonly [Wrap, Wrap?]> = {
  bare: [(value) => value],
  object: [inObject],
  array: [inArray],
  Map: [inMap],
  'Map key': [(value) => new Map([[value, 1]])],
  Set: [inSet],
  instance: [inBox],
  cause: [(value) => new Error('failed', { cause: [value] })],
  objectContaining: [containing, inObject],
  'not.objectContaining': [(value): unknown => expect.not.objectContaining({ value }), inObject],
  arrayContaining: [(value): unknown => expect.arrayContaining([value]), inArray],
  'not.arrayContaining': [(value): unknown => expect.not.arrayContaining([value]), inArray],
  toBeOneOf: [(value): unknown => expect.toBeOneOf([inObject(value)]), inObject],
  'custom matcher': [toHold, inBox],
  'nested matchers': [(value) => containing(inMap(containing(value))), (value) => inObject(inMap(inObject(value)))],
}

const matchers: Record<string, () => unknown> = {
  anything: (): unknown => expect.anything(),
  'any(Number)': (): unknown => expect.any(Number),
  'any(Object)': (): unknown => expect.any(Object),
  'any(Map)': (): unknown => expect.any(Map),
  'any(Error)': (): unknown => expect.any(Error),
  closeTo: (): unknown => expect.closeTo(1.001),
  'not.closeTo': (): unknown => expect.not.closeTo(1.001),
  stringContaining: (): unknown => expect.stringContaining('1'),
  'not.stringContaining': (): unknown => expect.not.stringContaining('1'),
  stringMatching: (): unknown => expect.stringMatching(/1/),
  'not.stringMatching': (): unknown => expect.not.stringMatching(/1/),
  schemaMatching: (): unknown => expect.schemaMatching(z.object({ n: z.literal(1) })),
  toSatisfy: (): unknown => expect.toSatisfy((value) => value === 1),
}

const isEqual = (expected: unknown, received: unknown): boolean => {
  try {
    expect(received).toEqual(expected)
    return true
  } catch {
    return false
  }
}

const samplesOf = (n: number) => Object.entries(kinds).map(([kind, make]) => [`${kind} ${n}`, () => make(n)] as const)

const meantToPass: readonly RegExp[] = [
  // We compare maps by their entries alone, so that a `Map` can stand for the library's read-only maps.
  /^Map( subclass)? 1 vs Map( subclass)? 1$/,
  // Vitest drops an `undefined` property or item before a matcher can see it.
  /^not\.string\w+ vs nothing 2$/,
]

const meantToFail: readonly RegExp[] = [
  // `toEqual` ignores these values' bytes, and an instance's class.
  /^(ArrayBuffer|DataView) 1 vs \1 2$/,
  /^(instance 1 vs instance of a subclass 1|instance of a subclass 1 vs instance 1)$/,
  // We don't consume iterators, so one only matches itself.
  /^iterator 1 vs iterator/,
]

test.each(Object.entries(places))('agrees with toEqual: %s', (_, [wrapExpected, wrapReceived = wrapExpected]) => {
  const wronglyPassed: string[] = []
  const wronglyFailed: string[] = []
  for (const [expectedName, expected] of [...samplesOf(1), ...Object.entries(matchers)]) {
    for (const [receivedName, received] of [...samplesOf(1), ...samplesOf(2)]) {
      const pair = `${expectedName} vs ${receivedName}`
      // Make the values twice, because comparing an iterator consumes it.
      const ours = matches(wrapExpected(expected()), wrapReceived(received()), 'exact')
      const theirs = isEqual(wrapExpected(expected()), wrapReceived(received()))
      if (ours && !theirs && !meantToPass.some((pattern) => pattern.test(pair))) wronglyPassed.push(pair)
      if (!ours && theirs && !meantToFail.some((pattern) => pattern.test(pair))) wronglyFailed.push(pair)
    }
  }
  expect({ wronglyPassed, wronglyFailed }).toEqual({ wronglyPassed: [], wronglyFailed: [] })
})

test("compares the library's maps and presence lists by content inside a matcher", () => {
  const mapOf = (n: number) => SortedMap.empty<number>().with('ada', n)
  const listOf = (n: number) => new List(mapOf(n), (meta) => [meta])
  const verdictsFor = (expected: unknown, make: (n: number) => unknown): boolean[] =>
    [1, 2].map((n) => matches(containing(expected), inObject(make(n)), 'exact'))
  expect(verdictsFor(new Map([['ada', 1]]), mapOf)).toEqual([true, false])
  expect(verdictsFor(mapOf(1), mapOf)).toEqual([true, false])
  expect(verdictsFor([{ id: 'ada', metas: [1] }], listOf)).toEqual([true, false])
  expect(verdictsFor(listOf(1), listOf)).toEqual([true, false])
})

test("compares a Set inside a hand-written matcher that wraps one of Vitest's", () => {
  const inner = containing(inSet(1)) as { asymmetricMatch(...given: unknown[]): boolean }
  const outer = { asymmetricMatch: (...given: unknown[]) => inner.asymmetricMatch(...given) }
  expect([1, 2].map((n) => matches(outer, inObject(inSet(n)), 'exact'))).toEqual([true, false])
})

test("uses the application's equality testers inside a matcher", () => {
  class Sealed {
    readonly #n: number
    constructor(n: number) {
      this.#n = n
    }
    static isEqual = (one: unknown, other: unknown): boolean | undefined =>
      one instanceof Sealed && other instanceof Sealed ? one.#n === other.#n : undefined
  }
  expect.addEqualityTesters([Sealed.isEqual])
  expect([1, 2].map((n) => matches(containing(new Sealed(1)), inObject(new Sealed(n)), 'exact'))).toEqual([true, false])
})
