import * as E from 'fp-ts/lib/Either.js'
import { countCodec } from '../../../src/network/wire/codecs/count.js'
import type { Read } from '../../../src/network/wire/codecs/fault.js'
import { type Parsed, Properties } from '../../../src/network/wire/codecs/properties.js'

const place = countCodec('a place')

const point = (input: Parsed): Read<{ x: number; y: number }> => {
  const properties = new Properties()
  const x = properties.take('x', input.x, place)
  const y = properties.take('y', input.y, place)
  return properties.make({ x, y })
}

test('reads valid properties, and ignores unknown ones', () => {
  expect(point({ x: 1, y: 2, z: 'none of ours' })).toEqual(E.right({ x: 1, y: 2 }))
})

test('names the first invalid property', () => {
  const read = point({ x: -1, y: 'north' })
  expect(read).toEqual(E.left({ kind: 'out-of-bounds', path: ['x'], detail: 'expected a place, got -1' }))
})

test('a missing property is invalid', () => {
  expect(point({ x: 1 })).toEqual(E.left({ kind: 'wrong-shape', path: ['y'], detail: 'expected a place, got nothing' }))
})

test('stops reading after an invalid property', () => {
  const properties = new Properties()
  const length = properties.take('length', 'long', place)
  const read = jest.fn((input: unknown): Read<string> => E.right((input as string).padEnd(length)))
  properties.take('text', 'abc', { read })
  expect(read).not.toHaveBeenCalled()
  expect(E.isLeft(properties.make({}))).toBe(true)
})
