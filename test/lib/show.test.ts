import { jsonText, valueText } from '../../src/tools/cli/text.js'
import { messageOf, show, showRedacted, stackOf } from '../../src/lib/show.js'
import { remoteErrorOf } from '../../src/features/messages/calls/request-error.js'

const withoutFrames = (cause: unknown): string[] =>
  stackOf(cause)
    .split('\n')
    .filter((line) => !line.startsWith('    at '))

test("stackOf prints an error's message, code, stack frames and causes, but no other properties", () => {
  const headers = { authorization: 'secret' }
  const cause = new AggregateError([{ message: 'refused', code: 7, headers }, { headers }, 'text'], 'all failed')
  const error = Object.assign(new TypeError('no answer', { cause }), { code: 'E_HTTP', headers })
  expect(stackOf(error)).toMatch(/\n {4}at .*show\.test/)
  expect(withoutFrames(error)).toEqual([
    'TypeError: no answer (code "E_HTTP")',
    '    caused by AggregateError: all failed',
    '    caused by refused (code 7)',
    '    caused by an object with the keys ["headers"]',
    '    caused by text',
  ])
})

test("messageOf doesn't reveal the values of a thrown object's other properties", () => {
  const headers = { authorization: 'secret' }
  expect(messageOf({ message: 'refused', headers })).toBe('refused')
  expect(stackOf(remoteErrorOf({ headers }))).not.toContain('secret')
  expect(messageOf({ headers })).toBe('an object with the keys ["headers"]')
})

test('stackOf stops at a cycle of causes, or after ten errors', () => {
  const cyclic = new Error('again')
  cyclic.cause = cyclic
  expect(withoutFrames(cyclic)).toEqual(['Error: again'])
  expect(withoutFrames(new AggregateError(Array(100).keys()))).toHaveLength(10)
})

test("stackOf doesn't let a message forge a stack frame, even if the app has prefixed the message", () => {
  const error = new Error('no user x\n    at FORGED')
  expect(error.stack).toContain('\n    at FORGED')
  error.message = `cannot log in: ${error.message}`
  expect(stackOf(error)).not.toContain('\n    at FORGED')
})

test.each([jsonText, valueText])('%p in the CLI escapes control characters and still prints valid JSON', (print) => {
  const value = { '\u009b': '\n\u001b\u007f\u2028' }
  expect(print(value)).toMatch(/^[\n -~]+$/)
  expect(JSON.parse(print(value))).toEqual(value)
})

test.each([show, showRedacted])('%p shows promises, NaN and Infinity by name instead of as {} or null', (format) => {
  expect(format(Promise.resolve())).toBe('a promise')
  expect(format({ ttlMs: NaN })).toBe('{"ttlMs":"<NaN>"}')
  expect(format([-Infinity, 1, null])).toBe('["<-Infinity>",1,null]')
})
