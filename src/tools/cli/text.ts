import type { MembershipEvent, UnknownValues, Update } from '../../gossip/index.js'
import { printable } from '../../lib/printable.js'

/** Formats rows as lines with aligned columns. `rightAligned` lists the indexes of the columns that hold numbers. */
export const columns = (
  rows: readonly (readonly string[])[],
  { rightAligned = [], separator = '  ' }: { rightAligned?: readonly number[]; separator?: string } = {},
): string[] => {
  const widths = rows.reduce<number[]>((max, row) => row.map((cell, i) => Math.max(max[i] ?? 0, cell.length)), [])
  const pad = (cell: string, i: number): string =>
    rightAligned.includes(i) ? cell.padStart(widths[i] ?? 0) : cell.padEnd(widths[i] ?? 0)
  return rows.map((row) => row.map(pad).join(separator).trimEnd())
}

/** Maps each column heading to a function that formats its cells. */
export type TextTable<Row> = Readonly<Record<string, (row: Row) => string | undefined>>

/** Formats a table with a header line, omitting empty columns. */
export const tableOf = <Row>(rows: readonly Row[], table: TextTable<Row>): string[] => {
  const shown = Object.entries(table).filter(([, cellOf], i) => i === 0 || rows.some(cellOf))
  return columns([
    shown.map(([heading]) => heading),
    ...rows.map((row) => shown.map(([, cellOf]) => cellOf(row) ?? '')),
  ])
}

/** Formats a peer's value as JSON with control characters escaped, so it's safe to print. */
export const valueText = (value: unknown): string => printable(JSON.stringify(value))

/** Escapes control characters in a key. */
export const keyText = (key: string): string => valueText(key).slice(1, -1)

export const jsonText = (value: unknown): string => JSON.stringify(value, null, 2).split('\n').map(printable).join('\n')

export const lineOf = (event: Update<UnknownValues> | MembershipEvent): string => {
  const start = `${new Date().toTimeString().slice(0, 8)}  ${event.peer} ${event.kind}`
  if (!('key' in event)) return start
  return `${start} ${keyText(event.key)}${event.kind === 'set' ? ` = ${valueText(event.value)}` : ''}`
}
