import { parseAssignment, parseTypedAssignment } from '../../../src/tools/cli/command.js'

test.each(['1234567890123456789', '-9007199254740993', '12e45', '12e4567', '[1e999]'])(
  'parseAssignment keeps %s as a string',
  (text) => {
    expect(parseAssignment(`id=${text}`).value).toBe(text)
  },
)

test.each(['9007199254740991', '-0.5', '1e3', '{"bytes":1e20}', '{"":1e20}', '[1e20]'])(
  'parseAssignment parses %s as JSON',
  (text) => {
    expect(parseAssignment(`id=${text}`).value).toEqual(JSON.parse(text))
  },
)

test.each([
  ['beta = false', false],
  ['\uFEFFbeta=on\r', 'on'],
  [' beta =\ta = b', 'a = b'],
  ['beta=" on "', ' on '],
  ['beta=0.50', 0.5],
])('parseAssignment reads %j like its clean form', (text, value) => {
  expect(parseAssignment(text)).toEqual({ key: 'beta', value })
})

test.each(['beta', ' =1'])('parseAssignment refuses %j', (text) => {
  expect(() => parseAssignment(text)).toThrow('expected KEY=VALUE')
})

test('a typed number that would lose a trailing zero is refused, with both ways to write it', () => {
  expect(() => parseTypedAssignment('v=1.10')).toThrow(`write v=1.1 for the number, or 'v="1.10"' for the text`)
  const values = ['v=1.1', 'v="1.10"', 'v=10', 'v=1.10.0', 'v=a=1.10'].map((text) => parseTypedAssignment(text).value)
  expect(values).toEqual([1.1, '1.10', 10, '1.10.0', 'a=1.10'])
})

test.each(['False', 'NULL', '.5', '{a:1}', '{"a":1', '[a,b]', "'on'"])('the typed value %s is refused', (text) => {
  expect(() => parseTypedAssignment(`v=${text}`)).toThrow(`or write 'v=${JSON.stringify(text)}' for the text`)
  expect(parseTypedAssignment(`v=${JSON.stringify(text)}`).value).toBe(text)
})

test.each(['[::1]:7820', "it's", 'falsehood', '007', 'a,b', '', './a'])('the typed value %j is text', (text) => {
  expect(parseTypedAssignment(`v=${text}`).value).toBe(text)
})

test.each(['{"id":1234567890123456789}', '["a\\"",-9007199254740993]'])(
  'parseAssignment refuses to round %s',
  (text) => {
    expect(() => parseAssignment(`v=${text}`)).toThrow('put it in quotes')
  },
)

test.each([
  '{"id":"1234567890123456789"}',
  '["\\" 1234567890123456789"]',
  '[0.12345678901234567890]',
  '[9007199254740992,18446744073709551616,12345678901234567000]',
])('parseAssignment accepts the long digits in %s', (text) => {
  expect(parseAssignment(`v=${text}`).value).toEqual(JSON.parse(text))
})
