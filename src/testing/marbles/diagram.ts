import { inspect, isDeepStrictEqual, types } from 'node:util'
import { TestScheduler } from 'rxjs/testing'
import { isPlain } from '../../core/lib/json.js'
import { List } from '../../lib/presence-list.js'
import { SortedMap } from '../../lib/sorted-map.js'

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
  for (const [i, drawn] of expected.entries()) {
    const came = received[i]
    if (came === undefined) return `${name(drawn)} at ${time(drawn.atMs)} never came`
    if (!isSame(drawn, came)) return `at ${time(came.atMs)} came ${name(came)} where ${name(drawn)} was expected`
    const expectation = `${name(drawn)} was expected at ${time(drawn.atMs)}`
    if (came.atMs < drawn.atMs) return `${expectation} and came at ${time(came.atMs)}, too early`
    const until = withinMs >= 1 ? ` or up to ${time(Math.round(withinMs))} later` : ''
    if (came.atMs - drawn.atMs > withinMs) return `${expectation}${until} and came at ${time(came.atMs)}, too late`
  }
  const extra = received[expected.length]
  return extra && `${name(extra)} came at ${time(extra.atMs)} and nothing more was expected`
}

/** Whether two events match, ignoring their times. An error without a value matches any error. */
const isSame = ({ kind, value }: Moment, received: Moment): boolean =>
  kind === received.kind && ((kind === 'error' && value === undefined) || isAlike(value, received.value))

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

const drawBoth = ({ expected, received }: Comparison): string => {
  const lettered = withLetters(received, expected)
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

/**
 * Whether a received value matches the expected one. It may have more properties than an expected plain object. Arrays, maps and
 * sets must match completely, and other instances must be equal. A presence list matches its items, or a map of them. Asymmetric
 * matchers of Jest and Vitest work, too.
 *
 * @example
 * isAlike({ peer: 'a:7000' }, failure) // whatever its phi
 */
export const isAlike = (expected: unknown, received: unknown): boolean => {
  if (Object.is(expected, received)) return true
  if (isMatcher(expected)) return expected.asymmetricMatch(received)
  if (!isObject(expected) || !isObject(received)) return false
  if (expected instanceof List) return isAlike(expected.items, received)
  if (received instanceof List && Array.isArray(expected)) return isAlike(expected, received.items)
  if (Array.isArray(expected)) {
    return Array.isArray(received) && expected.length === received.length && isAlikeIn(expected, received)
  }
  if (isMap(expected)) return (isMap(received) || received instanceof List) && isAlikeMap(expected, received)
  if (types.isNativeError(expected)) return types.isNativeError(received) && expected.message === received.message
  if (isPlain(expected)) return !Array.isArray(received) && isAlikeIn(expected, received)
  // An instance may keep its content in private fields, as a URL does. Then only its JSON shows a difference.
  return isDeepStrictEqual(expected, received) && isDeepStrictEqual(jsonOf(expected), jsonOf(received))
}

const jsonOf = (instance: { readonly toJSON?: () => unknown }): unknown => instance.toJSON?.()

const isMap = (value: object): value is ReadonlyMap<unknown, unknown> =>
  types.isMap(value) || value instanceof SortedMap

const isAlikeIn = (expected: object, received: object): boolean =>
  Object.entries(expected).every(([key, value]) => isAlike(value, Reflect.get(received, key)))

const isAlikeMap = (
  expected: ReadonlyMap<unknown, unknown>,
  received: Pick<ReadonlyMap<unknown, unknown>, 'size' | 'has' | 'get'>,
): boolean =>
  expected.size === received.size &&
  [...expected].every(([key, value]) => received.has(key) && isAlike(value, received.get(key)))

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null

/** A matcher of a test runner, such as `expect.any(Number)`. */
const isMatcher = (value: unknown): value is { readonly asymmetricMatch: (received: unknown) => boolean } =>
  isObject(value) && 'asymmetricMatch' in value && typeof value.asymmetricMatch === 'function'
