import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import { isPlainEqual } from '../../../src/lib/pure/plain-equal.js'

describe('isPlainEqual', () => {
  test('agrees with isDeepStrictEqual on plain values', async () => {
    // With so few keys and leaves, many pairs are equal or nearly so.
    const { value } = fc.letrec((tie) => ({
      value: fc.oneof(
        { maxDepth: 2 },
        fc.constantFrom(0, -0, NaN, null, undefined),
        fc.array(tie('value'), { maxLength: 2 }),
        fc.dictionary(fc.constantFrom('0', 'toString'), tie('value'), { maxKeys: 2, noNullPrototype: true }),
      ),
    }))
    await fc.assert(
      fc.property(fc.clone(value, 2), value, ([one, copy], other) => {
        expect(isPlainEqual(one, copy)).toBe(true)
        expect(isPlainEqual(one, other)).toBe(isDeepStrictEqual(one, other))
      }),
      { numRuns: 1000 },
    )
  })

  const cycle = (): object => {
    const value: Record<string, unknown> = {}
    return Object.assign(value, { left: value, right: value })
  }

  test.each<[string, unknown, unknown]>([
    ['different dates', new Date(1), new Date(2)],
    ['a map and an empty object', new Map([[1, 2]]), {}],
    ['different keys whose values are undefined', { a: undefined }, { b: undefined }],
    ['two cycles', cycle(), cycle()],
  ])('is false for %s', (_, one, other) => {
    expect([isPlainEqual(one, other), isPlainEqual(other, one)]).toEqual([false, false])
  })
})
