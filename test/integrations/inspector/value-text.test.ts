import * as fc from 'fast-check'
import { firstEntries, shortened, textOf } from '../../../src/integrations/inspector/dashboard/value-text.js'

test.each(['2.14.0', 'eu west', 'say "hi"', '<b>bold</b>', 'größe 😀'])('textOf shows %p without quotes', (text) => {
  expect(textOf(text)).toBe(text)
})

test.each(['0.5', '1e3', 'true', 'null', '', ' a', 'a ', 'a  b', 'a\nb', 'a\tb', '"a"', '[1]', '{"a":1}'])(
  'textOf quotes %p',
  (text) => {
    expect(textOf(text)).toBe(JSON.stringify(text))
  },
)

test('textOf never shows a value and its JSON text alike', async () => {
  await fc.assert(fc.property(fc.jsonValue(), (value) => textOf(value) !== textOf(JSON.stringify(value))))
})

test('shortened keeps both ends, and no half of a character', () => {
  expect(shortened('abcdef', 6)).toBe('abcdef')
  expect(shortened('abcdefg', 6)).toBe('abc…efg')
  expect(shortened('😀'.repeat(5), 6)).toBe('😀…😀')
})

test.each(['"a" \\ b', '\\"a\\"'])('firstEntries finds a quoted string by %p', (wanted) => {
  expect(firstEntries(new Map([['key', '"a" \\ b']]), wanted, 1)).toHaveLength(1)
})
