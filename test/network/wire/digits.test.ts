import fc from 'fast-check'
import { joinDigits, splitDigits } from '../../../src/network/wire/codecs/digits.js'

const digits = fc.stringMatching(/^[!#-[\]-~]*$/)

test('splitDigits reverses joinDigits', () => {
  fc.assert(
    fc.property(digits, fc.option(digits, { nil: undefined }), (lower, upper) => {
      expect(splitDigits(joinDigits(lower, upper))).toEqual({ lower, upper })
    }),
  )
})

test('lower digits alone are the text itself', () => {
  expect(joinDigits('abc', undefined)).toBe('abc')
})
