import * as fc from 'fast-check'
import { elementAt, EMPTY, first, last } from 'rxjs'
import { List } from '../../../../src/lib/presence-list.js'
import { SortedMap } from '../../../../src/lib/sorted-map.js'
import { compare } from '../../../../src/tools/testing/marbles/compare.js'
import { type Moment, readDiagram } from '../../../../src/tools/testing/marbles/diagram.js'
import { matches } from '../../../../src/tools/testing/marbles/matches.js'

const next = (atMs: number, value: unknown): Moment => ({ atMs, kind: 'next', value })
const drawn = (marbles: string, values?: Record<string, unknown>): readonly Moment[] =>
  readDiagram(marbles, 1000, values).moments

const inSeconds = { label: 'failures of b', mode: 'partial', columnMs: 1000, lengthMs: 0 } as const
const a = { peer: 'a:7000' }
const c = { peer: 'c:7000' }

describe("a marble test's failure message", () => {
  test('shows the expected and received diagrams one above the other, followed by their values', () => {
    const expected = drawn('-----f------g--|', { f: a, g: c })
    const received = [
      next(5000, { ...a, phi: 8.5 }),
      next(8350, { peer: 'x:7000', phi: 9 }),
      next(12_000, { ...c, phi: 9 }),
    ]
    expect(compare({ ...inSeconds, expected, received, withinMs: 999 })).toBe(
      `
failures of b: expected "g" but received { peer: 'x:7000', phi: 9 } at 8.35s

  expected  -----f------g--|
  received  -----f--A---g---
  Each column lasts 1s.

  expected f = { peer: 'a:7000' }
  expected g = { peer: 'c:7000' }
  received f = { peer: 'a:7000', phi: 8.5 }
  received A = { peer: 'x:7000', phi: 9 }
  received g = { peer: 'c:7000', phi: 9 }
`.trim(),
    )
  })

  test('groups simultaneous events', () => {
    const expected = drawn('(fg)', { f: a, g: c })
    const received = [next(0, a), next(0, a), next(40, c)]
    expect(compare({ ...inSeconds, expected, received, withinMs: 0 })).toBe(
      `
failures of b: expected "g" but received { peer: 'a:7000' } at 0s

  expected  (fg)-
  received  (ffg)
  Each column lasts 1s.

  expected f = { peer: 'a:7000' }
  expected g = { peer: 'c:7000' }
  received f = { peer: 'a:7000' }
  received g = { peer: 'c:7000' }
`.trim(),
    )
  })

  const messageFor = (marbles: string, received: readonly Moment[], columnMs: number): string => {
    const { moments: expected, lengthMs } = readDiagram(marbles, columnMs)
    return compare({ ...inSeconds, expected, received, withinMs: 0, columnMs, lengthMs }) ?? ''
  }

  test('abbreviates a long gap between events as a duration', () => {
    expect(messageFor('10s x 5s', [next(10_002, 'x')], 1)).toContain(
      'expected   10s x-- 4998ms\n  received   10s --x 4998ms',
    )
  })

  test("keeps the columns aligned when a group doesn't fit, and suggests a smaller columnMs", () => {
    const message = messageFor('xxx-', [next(0, 'x'), next(900, 'x'), next(2000, 'x')], 1000)
    expect(message).toContain('expected  x   xx-\n  received  (xx)-x-')
    expect(message).toContain('Choose a smaller columnMs')
  })

  test('contains diagrams that parse back to the expected and received events', async () => {
    const diagrams = fc.array(fc.constantFrom('-', '---', 'x', 'y', '(xy)', ' 100s ')).map((parts) => parts.join(''))
    await fc.assert(
      fc.property(diagrams, diagrams, fc.constantFrom(1, 250, 1000), (expected, received, columnMs) => {
        const read = (marbles = '') => readDiagram(marbles, columnMs).moments
        const message = messageFor(`${expected}|`, read(received), columnMs)
        expect(read(/^ {2}expected {2}(.*)/m.exec(message)?.[1])).toEqual(read(`${expected}|`))
        expect(read(/^ {2}received {2}(.*)/m.exec(message)?.[1])).toEqual(read(received))
      }),
    )
  })

  test.each([
    ['a missing event', '-f', [], '"f" at 1s never came'],
    ['an early event', '--f', [next(1999, a)], '"f" was expected at 2s but arrived at 1.999s, too early'],
    ['a late event', '--f', [next(3000, a)], '"f" was expected at 2s or up to 999ms later but arrived at 3s, too late'],
    [
      'an extra event',
      '-f',
      [next(1000, a), next(1200, c)],
      "{ peer: 'c:7000' } arrived at 1.2s but nothing more was expected",
    ],
    [
      'an unexpected completion',
      '-f',
      [next(1000, a), { atMs: 2000, kind: 'complete', value: undefined } as const],
      'the completion arrived at 2s',
    ],
    ['a missing completion', '-f|', [next(1000, a)], 'the completion at 2s never came'],
    [
      'an unexpected error',
      '-f',
      [{ atMs: 1000, kind: 'error', value: 'boom' } as const],
      'expected "f" but received the error \'boom\' at 1s',
    ],
  ])('describes %s', (_, marbles, received, message) => {
    expect(compare({ ...inSeconds, expected: drawn(marbles, { f: a }), received, withinMs: 999 })).toContain(message)
  })

  test('is undefined if the stream matches the diagram', () => {
    const received = [next(1500, { ...a, phi: 9 }), { atMs: 2000, kind: 'complete', value: undefined } as const]
    expect(compare({ ...inSeconds, expected: drawn('-f|', { f: a }), received, withinMs: 999 })).toBeUndefined()
  })
})

describe('marble value matching', () => {
  test.each([
    ['accepts an object with extra properties', { peer: 'a' }, { peer: 'a', phi: 9 }, true],
    ['rejects a different property value', { peer: 'a' }, { peer: 'b' }, false],
    ['rejects a missing property', { peer: 'a' }, {}, false],
    ['accepts extra properties in a nested object', { at: { host: 'a' } }, { at: { host: 'a', port: 1 } }, true],
    ['rejects an array with extra elements', [1, 2], [1, 2, 3], false],
    ['rejects an array in place of an object', { length: 2 }, [1, 2], false],
    ['accepts extra properties in an array element', [1, { a: 1 }], [1, { a: 1, b: 2 }], true],
    ['accepts extra properties in a Map value', new Map([['a', { x: 1 }]]), new Map([['a', { x: 1, y: 2 }]]), true],
    ['rejects a Map with extra entries', new Map([['a', 1]]), new Map([['a', 1], ['b', 2]]), false], // prettier-ignore
    ['accepts an equal Set', new Set(['a']), new Set(['a']), true],
    ['accepts a value that passes an asymmetric matcher', { phi: expect.any(Number) as unknown }, { phi: 9 }, true],
    ['rejects a value that fails an asymmetric matcher', { phi: expect.any(Number) as unknown }, { phi: '9' }, false],
    ['rejects a value when undefined is expected', undefined, 1, false],
  ])('in partial mode %s', (_, expected, received, alike) => {
    expect(matches(expected, received, 'partial')).toBe(alike)
  })

  test.each([
    ['an extra property', {}, { a: 1 }],
    ['an extra undefined property', {}, { a: undefined }],
    ['a different undefined property', { a: undefined }, { b: undefined }],
    ['an extra property in an array element', [{}], [{ a: 1 }]],
    ['an extra property in a Map value', new Map([['a', {}]]), SortedMap.empty().with('a', { b: 1 })],
    ['a map in place of an object', {}, new Map([['a', 1]])],
    [
      'an error with a different code',
      Object.assign(new Error(), { code: 1 }),
      Object.assign(new Error(), { code: 2 }),
    ],
    ['an error of a different class', new Error('broken'), new TypeError('broken')],
  ])('accepts %s in partial mode, but not in exact mode', (_, expected, received) => {
    expect(matches(expected, received, 'partial')).toBe(true)
    expect(matches(expected, received, 'exact')).toBe(false)
  })

  test.each(['exact', 'partial'] as const)('tells different RxJS errors apart in %s mode', (mode) => {
    const errors: unknown[] = []
    for (const operator of [first<never>(), last<never>(), elementAt<never>(1)])
      EMPTY.pipe(operator).subscribe({ error: (error: unknown) => errors.push(error) })
    const [empty, alsoEmpty, outOfRange] = errors
    expect(matches(empty, alsoEmpty, mode)).toBe(true)
    expect(matches(empty, outOfRange, mode)).toBe(false)
  })

  describe("with a matcher that uses Jasmine's utilities", () => {
    type Utilities = Record<'equals' | 'contains', (one: unknown, other: unknown) => boolean>
    const matcher = (asymmetricMatch: (received: unknown, utilities: Utilities) => boolean) => ({ asymmetricMatch })
    const sample = { phi: expect.any(Number) as unknown }

    test.each([
      ['equals with the sample first', matcher((received, { equals }) => equals([sample], received))],
      ['equals with the sample last', matcher((received, { equals }) => equals(received, [sample]))],
      ['contains', matcher((received, { contains }) => contains(received, sample))],
    ])('supports %s', (_, expected) => {
      const values = [[{ phi: 9 }], [{ phi: '9' }], [{ phi: 9, peer: 'a' }], [], null]
      expect(values.map((value) => matches(expected, value, 'partial'))).toEqual([true, false, false, false, false])
    })

    test("presents a family's map as a real Map", () => {
      const isMapOfA = matcher((received) => received instanceof Map && received.get('a') === 1)
      expect(matches(isMapOfA, SortedMap.empty().with('a', 1), 'exact')).toBe(true)
    })
  })

  test('treats a letter that has no value as the letter itself', () => {
    expect(compare({ ...inSeconds, expected: drawn('x'), received: [next(0, 'x')], withinMs: 0 })).toBeUndefined()
  })
})

describe('readDiagram', () => {
  test("computes a diagram's length from its columns and written-out durations", () => {
    expect(readDiagram('--a-- 5s ', 1000).lengthMs).toBe(10_000)
    expect(readDiagram('--a--|', 1000).lengthMs).toBe(5000)
    expect(readDiagram('1500ms a', 1).moments).toEqual([{ atMs: 1500, kind: 'next', value: 'a', symbol: 'a' }])
    expect(readDiagram('2s', 1000).lengthMs).toBe(2000)
  })
})

describe.each<[string, (content: string) => unknown]>([
  ['URL', (content) => new URL(`http://host/${content}`)],
  ['Buffer', (content) => Buffer.from(content)],
  ['RegExp', (content) => new RegExp(content)],
  ['Date', (content) => new Date(content.length)],
  ['Set', (content) => new Set(content)],
  ['Map with an object as its key', (content) => new Map([[{ content }, 1]])],
  ['Set of objects', (content) => new Set([{ content }])],
  ['entries$ snapshot', (content) => SortedMap.empty().with('key', content)],
  ['presence list', (content) => new List(SortedMap.empty().with('ada', content), (meta) => [meta])],
])('an expected %s', (_, make) => {
  test('matches an equal value, but not one that merely starts the same way', () => {
    expect([matches(make('a'), make('a'), 'exact'), matches(make('a'), make('ab'), 'partial')]).toEqual([true, false])
  })
})

test("an expected Map matches a shared map's entries or a presence list", () => {
  const expected = new Map([['ada', [1]]])
  const received = [
    SortedMap.empty().with('ada', [1]),
    new List(SortedMap.empty<number[]>().with('ada', [1]), (metas) => metas),
  ]
  expect(received.map((each) => matches(expected, each, 'exact'))).toEqual([true, true])
})

test("a matcher in a Set doesn't take the only member that fits another", () => {
  const expected = new Set([expect.anything(), expect.any(Number)])
  expect(matches(expected, new Set([1, 'a']), 'exact')).toBe(true)
  expect(matches(expected, new Set(['a', 'b']), 'exact')).toBe(false)
})

test.each(['exact', 'partial'] as const)("an error's cause is compared in %s mode if one is expected", (mode) => {
  const received = new Error('failed', { cause: 'timeout' })
  const expected = [undefined, 'timeout', 'refused'].map((cause) => new Error('failed', { cause }))
  expect(expected.map((error) => matches(error, received, mode))).toEqual([true, true, false])
})

test("a matcher that can't get its runner's context still gets a tester for maps", () => {
  type Tester = (one: unknown, other: unknown) => boolean | undefined
  const matcher = {
    getMatcherContext: () => {
      throw new Error('no test is running')
    },
    asymmetricMatch: (received: unknown, testers: Tester[]) =>
      testers.some((tester) => tester(new Map([['key', 1]]), received) === true),
  }
  expect([1, 2].map((n) => matches(matcher, new Map([['key', n]]), 'exact'))).toEqual([true, false])
})

test('Map entries with deeply equal keys are matched one-to-one, in any order', () => {
  const mapOf = (...values: number[]) => new Map(values.map((value) => [{ id: 1 }, value]))
  expect(matches(mapOf(1, 2), mapOf(2, 1), 'exact')).toBe(true)
  expect(matches(mapOf(1, 1), mapOf(1, 2), 'exact')).toBe(false)
  expect(matches(mapOf(1, 1), mapOf(1), 'exact')).toBe(false)
})
