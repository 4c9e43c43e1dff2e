import { inspect } from 'node:util'
import type { Moment } from './diagram.js'
import { type Axis, drawDiagrams } from './draw.js'
import { matches, type MatchMode } from './matches.js'

interface Comparison extends Axis {
  readonly expected: readonly Moment[]
  readonly received: readonly Moment[]
  readonly label: string
  /** How late an event may be. */
  readonly withinMs: number
  readonly mode: MatchMode
}

/** Describes the first mismatch, with both diagrams and their values. Returns `undefined` if all events match. */
export const compare = (comparison: Comparison): string | undefined => {
  const wrong = firstWrong(comparison)
  return wrong === undefined ? undefined : `${comparison.label}: ${wrong}\n\n${drawBoth(comparison)}`
}

const firstWrong = ({ expected, received, withinMs, mode }: Comparison): string | undefined => {
  for (const [i, drawn] of expected.entries()) {
    const came = received[i]
    if (came === undefined) return `${name(drawn)} at ${time(drawn.atMs)} never came`
    if (!isSame(drawn, came, mode)) return `expected ${name(drawn)} but received ${name(came)} at ${time(came.atMs)}`
    const expectation = `${name(drawn)} was expected at ${time(drawn.atMs)}`
    if (came.atMs < drawn.atMs) return `${expectation} but arrived at ${time(came.atMs)}, too early`
    const until = withinMs >= 1 ? ` or up to ${time(Math.round(withinMs))} later` : ''
    if (came.atMs - drawn.atMs > withinMs) return `${expectation}${until} but arrived at ${time(came.atMs)}, too late`
  }
  const extra = received[expected.length]
  return extra && `${name(extra)} arrived at ${time(extra.atMs)} but nothing more was expected`
}

/** Whether two events match, ignoring their times. An error without a value matches any error. */
const isSame = ({ kind, value }: Moment, received: Moment, mode: MatchMode): boolean =>
  kind === received.kind && ((kind === 'error' && value === undefined) || matches(value, received.value, mode))

/** Formats a time, such as 350ms, 5s or 8.35s. */
const time = (ms: number): string => (ms < 1000 && ms > 0 ? `${ms}ms` : `${ms / 1000}s`)

const name = ({ kind, symbol, value }: Moment): string => {
  if (kind === 'complete') return 'the completion'
  if (kind === 'error') return symbol === undefined ? `the error ${brief(value)}` : 'an error'
  return symbol === undefined ? brief(value) : `"${symbol}"`
}

const brief = (value: unknown): string => {
  const whole = inspect(value, { breakLength: Infinity, depth: 2 })
  return whole.length > 60 ? `${whole.slice(0, 59)}…` : whole
}

const drawBoth = (comparison: Comparison): string => {
  const { expected } = comparison
  const received = withLetters(comparison)
  const diagrams = drawDiagrams(expected, received, comparison)
  return [...diagrams, '', ...legend('expected', expected), ...legend('received', received)].join('\n').trimEnd()
}

/**
 * Labels each received value with the letter of a matching expected value, or with a new letter if nothing matches. A
 * value that is itself an unused letter becomes its own label.
 */
const withLetters = ({ expected, received, mode }: Comparison): Moment[] => {
  const taken = new Set(expected.map(({ symbol }) => symbol))
  const free = Array.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz').filter((letter) => !taken.has(letter))
  const takeLetterFor = (value: unknown): string => {
    const ownIndex = free.findIndex((letter) => letter === value)
    return free.splice(Math.max(ownIndex, 0), 1)[0] ?? '?'
  }
  const known = [...expected]
  return received.map((moment, i) => {
    if (moment.kind !== 'next') return { ...moment, symbol: moment.kind === 'complete' ? '|' : '#' }
    // prefer the expected value at the same position, because several may match
    const like = [expected[i], ...known].find((each) => each !== undefined && isSame(each, moment, mode))
    const lettered = { ...moment, symbol: like?.symbol ?? takeLetterFor(moment.value) }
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
