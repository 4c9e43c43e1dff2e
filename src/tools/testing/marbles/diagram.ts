import { TestScheduler } from 'rxjs/testing'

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
const parserFor = (columnMs: number): typeof TestScheduler =>
  class extends TestScheduler {
    static override frameTimeFactor = columnMs
  }
