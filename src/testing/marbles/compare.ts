import { inspect } from 'node:util'
import { isSame, type Moment, time } from './moment.js'

/** The expected and the received events of a stream. */
export interface Comparison {
  readonly expected: readonly Moment[]
  readonly received: readonly Moment[]
  /** The name of the stream in error messages. */
  readonly label: string
  /** How late an event may be. */
  readonly withinMs: number
}

/** Describes the first mismatch, with both diagrams and their values. Returns `undefined` if all events match. */
export const compare = (comparison: Comparison): string | undefined => {
  const wrong = firstWrong(comparison)
  return wrong === undefined ? undefined : `${comparison.label}: ${wrong}\n\n${drawBoth(comparison)}`
}

const firstWrong = ({ expected, received, withinMs }: Comparison): string | undefined => {
  for (let i = 0; i < Math.max(expected.length, received.length); i++) {
    const drawn = expected[i]
    const came = received[i]
    if (came === undefined) return drawn === undefined ? undefined : `${name(drawn)} at ${time(drawn.atMs)} never came`
    if (drawn === undefined) return `${name(came)} came at ${time(came.atMs)} and nothing more was expected`
    if (!isSame(drawn, came)) {
      return `at ${time(came.atMs)} came ${name(came)} where ${name(drawn)} was expected`
    }
    const lateMs = came.atMs - drawn.atMs
    if (lateMs < 0)
      return `${name(drawn)} was expected at ${time(drawn.atMs)} and came at ${time(came.atMs)}, too early`
    if (lateMs > withinMs) {
      const until = withinMs >= 1 ? ` or up to ${time(Math.round(withinMs))} later` : ''
      return `${name(drawn)} was expected at ${time(drawn.atMs)}${until} and came at ${time(came.atMs)}, too late`
    }
  }
  return undefined
}

const name = ({ kind, symbol, value }: Moment): string => {
  if (kind === 'complete') return 'the completion'
  if (kind === 'error') return symbol === undefined ? `the error ${brief(value)}` : 'an error'
  return symbol === undefined ? brief(value) : `"${symbol}"`
}

const brief = (value: unknown): string => {
  const whole = inspect(value, { breakLength: Infinity, depth: 2 })
  return whole.length > 60 ? `${whole.slice(0, 59)}…` : whole
}

/** Draws both diagrams with aligned columns, the times above them, and a legend below. */
const drawBoth = ({ expected, received }: Comparison): string => {
  const lettered = withLetters(received, expected)
  const times = [...new Set([...expected, ...received].map(({ atMs }) => atMs))].sort((a, b) => a - b)
  const columns = times.map((atMs) => [time(atMs), marblesAt(expected, atMs), marblesAt(lettered, atMs)] as const)
  const row = (index: 0 | 1 | 2, filler: string): string =>
    columns.map((cells) => cells[index].padEnd(Math.max(...cells.map(({ length }) => length)) + 2, filler)).join('')
  return [
    `              ${row(0, ' ')}`.trimEnd(),
    `  expected  --${row(1, '-')}`,
    `  received  --${row(2, '-')}`,
    '',
    ...legend('expected', expected),
    ...legend('received', lettered),
  ].join('\n')
}

const marblesAt = (moments: readonly Moment[], atMs: number): string => {
  const symbols = moments.filter((moment) => moment.atMs === atMs).map(({ symbol = '?' }) => symbol)
  return symbols.length > 1 ? `(${symbols.join('')})` : symbols.join('')
}

/** Gives each received value the letter of a matching expected value, or a new letter. */
const withLetters = (received: readonly Moment[], expected: readonly Moment[]): Moment[] => {
  const taken = new Set(expected.map(({ symbol }) => symbol))
  const free = Array.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz').filter((letter) => !taken.has(letter))
  const known = [...expected]
  return received.map((moment, i) => {
    if (moment.kind !== 'next') return { ...moment, symbol: moment.kind === 'complete' ? '|' : '#' }
    // prefer the expected value at the same position, because several may match
    const like = [expected[i], ...known].find((each) => each !== undefined && isSame(each, moment))
    const lettered = { ...moment, symbol: like?.symbol ?? free.shift() ?? '?' }
    if (like === undefined) known.push(lettered)
    return lettered
  })
}

const legend = (side: string, moments: readonly Moment[]): string[] => {
  const shown = new Map<string, unknown>()
  for (const { symbol = '?', kind, value } of moments) {
    if (kind === 'complete' || shown.has(symbol) || value === symbol) continue
    if (kind === 'next' || value !== undefined) shown.set(symbol, value)
  }
  return [...shown].map(([symbol, value]) => {
    const text = inspect(value, { breakLength: 100, depth: 4 }).replaceAll('\n', '\n    ')
    return `  ${side} ${symbol} = ${text}`
  })
}
