import {
  base,
  codeOf,
  digitAt,
  gapCode,
  textOf,
} from '../../../../src/core/anti-entropy/positional/heartbeat-encoding.js'

const digits = Array.from({ length: base }, (_, digit) => digit)

describe('digits', () => {
  it('are a printable character each, that JSON does not escape', () => {
    const text = textOf(Buffer.from([gapCode, ...digits.map(codeOf)]))
    expect(new Set(text).size).toBe(base + 1)
    expect(text).toMatch(/^[!-~]+$/)
    expect(JSON.stringify(text)).toHaveLength(base + 3)
  })

  it('are read as they were written, and gapCode as none', () => {
    const text = textOf(Buffer.from([...digits.map(codeOf), gapCode]))
    expect(digits.map((digit) => digitAt(text, digit))).toEqual(digits)
    expect(digitAt(text, base)).toBeLessThan(0)
  })
})
