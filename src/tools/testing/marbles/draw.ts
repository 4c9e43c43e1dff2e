import type { Moment } from './diagram.js'

/** The time axis that diagrams share. */
export interface Axis {
  readonly columnMs: number
  /** The minimum duration of the diagrams. */
  readonly lengthMs: number
}

interface Row {
  /** The text of each column that is not a dash. */
  readonly cells: ReadonlyMap<number, string>
  /** Whether a group overlaps the next event, which marble syntax can't express. */
  readonly isCrowded: boolean
}

/** Longer silences are written as a duration, such as `90s`. */
const maxDashes = 80

const crowdedAdvice =
  'A group such as (ab) takes one column per character, so these events are too close together to draw. ' +
  'Choose a smaller columnMs, or filter the stream.'

/** Draws the expected and received streams as aligned diagrams that can be pasted into a test. */
export const drawDiagrams = (expected: readonly Moment[], received: readonly Moment[], axis: Axis): string[] => {
  const above = rowOf(expected, axis.columnMs)
  const below = rowOf(received, axis.columnMs)
  return [
    `  expected  ${drawRow(above, below, axis)}`,
    `  received  ${drawRow(below, above, axis)}`,
    `  Each column lasts ${duration(axis.columnMs)}.`,
    ...(below.isCrowded ? [`  ${crowdedAdvice}`] : []),
  ]
}

const rowOf = (moments: readonly Moment[], columnMs: number): Row => {
  const groups: { readonly column: number; readonly symbols: string[] }[] = []
  for (const { atMs, symbol = '?' } of moments) {
    const column = Math.floor(atMs / columnMs)
    const last = groups.at(-1)
    if (last?.column === column) last.symbols.push(symbol)
    else groups.push({ column, symbols: [symbol] })
  }

  const cells = new Map<number, string>()
  let isCrowded = false
  for (const [index, { column, symbols }] of groups.entries()) {
    const characters = symbols.length > 1 ? ['(', ...symbols, ')'] : symbols
    const nextColumn = groups[index + 1]?.column ?? Infinity
    if (column + characters.length <= nextColumn) {
      characters.forEach((character, offset) => cells.set(column + offset, character))
    } else {
      cells.set(column, characters.join(''))
      isCrowded = true
    }
  }
  return { cells, isCrowded }
}

/** Draws a row, padding it with spaces (which take no time) to line up with the other row. */
const drawRow = (row: Row, other: Row, { columnMs, lengthMs }: Axis): string => {
  const silence = (columns: number): string =>
    columns > maxDashes ? ` ${duration(columns * columnMs)} ` : '-'.repeat(Math.max(columns, 0))
  const usedColumns = [...new Set([...row.cells.keys(), ...other.cells.keys()])].sort((a, b) => a - b)
  let text = ''
  let nextColumn = 0
  for (const column of usedColumns) {
    const cell = row.cells.get(column) ?? '-'
    text += silence(column - nextColumn) + cell.padEnd(other.cells.get(column)?.length ?? 0)
    nextColumn = column + 1
  }
  return (text + silence(Math.ceil(lengthMs / columnMs) - nextColumn)).trimEnd()
}

/**
 * Formats a duration in marble syntax. Anything but whole seconds is written in milliseconds, because RxJS can
 * introduce a rounding error when it parses fractional seconds.
 */
const duration = (ms: number): string => (ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`)
