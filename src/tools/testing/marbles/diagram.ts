import { TestScheduler } from 'rxjs/testing'

export interface Moment {
  /** The time since the start of the diagram. */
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
 * Parses a diagram in `TestScheduler.run` syntax. Spaces are ignored, `-` advances one column, and `1s ` advances a
 * second. `a` emits `values.a` (or the letter itself), `|` completes, `#` errors, and `(ab)` groups simultaneous
 * events.
 *
 * @param columnMs The duration of one column.
 */
export const readDiagram = (
  marbles: string,
  columnMs: number,
  values: Readonly<Record<string, unknown>> = {},
): Diagram => {
  if (/[!^]/.test(marbles))
    throw new SyntaxError(
      `"${marbles}": draw "^" and "!" in a separate subscription diagram: expectStream(stream$, '-^--!')`,
    )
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

/**
 * Returns a parser whose frames last `columnMs`. The frame length is a static property, so we set it on a subclass to
 * avoid affecting other TestSchedulers.
 */
const parserFor = (columnMs: number): typeof TestScheduler =>
  class extends TestScheduler {
    static override frameTimeFactor = columnMs
  }
