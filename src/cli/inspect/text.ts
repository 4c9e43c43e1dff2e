import type { AnyValues, Json, MembershipEvent, Update } from '../../index.js'
import { UsageError } from '../simulate/usage-error.js'

/** Rows as aligned columns, without spaces at the end of a line. */
export const columns = (rows: readonly (readonly string[])[]): string[] => {
  const widths = rows.reduce<number[]>((most, row) => row.map((cell, i) => Math.max(most[i] ?? 0, cell.length)), [])
  return rows.map((row) =>
    row
      .map((cell, i) => cell.padEnd(widths[i] ?? 0))
      .join('  ')
      .trimEnd(),
  )
}

/** Values of other processes reach the terminal only as JSON, which has no control characters. */
export const valueText = (value: unknown): string =>
  JSON.stringify(value).replace(/[\u007f-\u009f]/g, (character) => `\\u00${character.charCodeAt(0).toString(16)}`)

/** A key may contain control characters, too. */
export const keyText = (key: string): string => valueText(key).slice(1, -1)

/** One event as a line of text. */
export const lineOf = (event: Update<AnyValues> | MembershipEvent, now: Date): string => {
  const start = `${now.toTimeString().slice(0, 8)}  ${event.peer} ${event.kind}`
  if (!('key' in event)) return start
  return `${start} ${keyText(event.key)}${event.kind === 'set' ? ` = ${valueText(event.value)}` : ''}`
}

const rejectOverflow = (_key: string, value: unknown): unknown => {
  if (typeof value === 'number' && !Number.isFinite(value)) throw new RangeError('the number is too large')
  return value
}

/** Reads `KEY=VALUE`. A value that is not JSON is a text. So is one whose number overflows, such as the commit hash `12e4567`. */
export const parseAssignment = (text: string): [key: string, value: Json] => {
  const end = text.indexOf('=')
  if (end < 1) throw new UsageError(`expected KEY=VALUE, not "${text}"`)
  const [key, value] = [text.slice(0, end), text.slice(end + 1)]
  try {
    return [key, JSON.parse(value, rejectOverflow) as Json]
  } catch {
    return [key, value]
  }
}
