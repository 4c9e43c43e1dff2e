import { inspect } from 'node:util'
import { TestScheduler } from 'rxjs/testing'
import { matches, type MatchMode } from './matches.js'

export interface Moment {
  /** Since the beginning of the diagram. */
  readonly atMs: number
  readonly kind: 'next' | 'complete' | 'error'
  /** The emitted value, or the error. */
  readonly value: unknown
  /** The letter in the diagram; `undefined` for a received event. */
  readonly symbol?: string
}

export interface Diagram {
  readonly moments: readonly Moment[]
  /** The duration, including trailing dashes. */
  readonly lengthMs: number
}

/**
 * Reads a diagram in the syntax of `TestScheduler.run`: blanks mean nothing, `-` lets one column pass, `1s ` a second, `a`
 * is a value (of `values`, or else the letter itself), `|` completes, `#` errs, `(ab)` happen at once.
 *
 * @param columnMs How much time one column is.
 */
export const readDiagram = (
  marbles: string,
  columnMs: number,
  values: Readonly<Record<string, unknown>> = {},
): Diagram => {
  if (/[!^]/.test(marbles))
    throw new SyntaxError(`"${marbles}": draw "^" and "!" in a diagram of their own: expectStream(stream$, '-^--!')`)
  const parse = (text: string) => parserFor(columnMs).parseMarbles(text, undefined, undefined, undefined, true)
  const moments = parse(`${marbles} `).map(({ frame, notification }): Moment => {
    if (notification.kind === 'C') return { atMs: frame, kind: 'complete', value: undefined, symbol: '|' }
    if (notification.kind === 'E') return { atMs: frame, kind: 'error', value: values['#'], symbol: '#' }
    const symbol = notification.value as string
    return { atMs: frame, kind: 'next', value: Object.hasOwn(values, symbol) ? values[symbol] : symbol, symbol }
  })
  const end = parse(/[|#]/.test(marbles) ? `${marbles} ` : `${marbles} |`).at(-1)
  return { moments, lengthMs: end?.frame ?? 0 }
}

/** Reads a diagram like `--^---!`. Without `^` the subscription begins at 0, and without `!` it ends at `Infinity`. */
export const readSubscription = (marbles: string, columnMs: number): { fromMs: number; untilMs: number } => {
  const { subscribedFrame, unsubscribedFrame } = parserFor(columnMs).parseMarblesAsSubscriptions(`${marbles} `, true)
  return { fromMs: subscribedFrame === Infinity ? 0 : subscribedFrame, untilMs: unsubscribedFrame }
}

/** Returns a subclass, so that the frame length of other TestSchedulers does not change. */
const parserFor = (columnMs: number): typeof TestScheduler => {
  if (!(columnMs > 0)) throw new RangeError(`columnMs must be positive, not ${columnMs} ms`)
  return class extends TestScheduler {
    static override frameTimeFactor = columnMs
  }
}

interface Comparison {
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
    if (!isSame(drawn, came, mode)) return `at ${time(came.atMs)} came ${name(came)} where ${name(drawn)} was expected`
    const expectation = `${name(drawn)} was expected at ${time(drawn.atMs)}`
    if (came.atMs < drawn.atMs) return `${expectation} and came at ${time(came.atMs)}, too early`
    const until = withinMs >= 1 ? ` or up to ${time(Math.round(withinMs))} later` : ''
    if (came.atMs - drawn.atMs > withinMs) return `${expectation}${until} and came at ${time(came.atMs)}, too late`
  }
  const extra = received[expected.length]
  return extra && `${name(extra)} came at ${time(extra.atMs)} and nothing more was expected`
}

/** Whether two events match, ignoring their times. An error without a value matches any error. */
const isSame = ({ kind, value }: Moment, received: Moment, mode: MatchMode): boolean =>
  kind === received.kind && ((kind === 'error' && value === undefined) || matches(value, received.value, mode))

/** 350ms, 5s, 8.35s. */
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
  const { expected, received } = comparison
  const lettered = withLetters(comparison)
  const times = [...new Set([...expected, ...received].map(({ atMs }) => atMs))].sort((a, b) => a - b)
  const columns = times.map((atMs) => ({
    time: time(atMs),
    expected: marblesAt(expected, atMs),
    received: marblesAt(lettered, atMs),
  }))
  const row = (side: keyof (typeof columns)[number], filler: string): string =>
    columns
      .map((cells) => cells[side].padEnd(Math.max(...Object.values(cells).map(({ length }) => length)) + 2, filler))
      .join('')
  return [
    `              ${row('time', ' ')}`.trimEnd(),
    `  expected  --${row('expected', '-')}`,
    `  received  --${row('received', '-')}`,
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
const withLetters = ({ expected, received, mode }: Comparison): Moment[] => {
  const taken = new Set(expected.map(({ symbol }) => symbol))
  const free = Array.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz').filter((letter) => !taken.has(letter))
  const known = [...expected]
  return received.map((moment, i) => {
    if (moment.kind !== 'next') return { ...moment, symbol: moment.kind === 'complete' ? '|' : '#' }
    // prefer the expected value at the same position, because several may match
    const like = [expected[i], ...known].find((each) => each !== undefined && isSame(each, moment, mode))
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
