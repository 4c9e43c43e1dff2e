import type { DigestRow, Sender } from '../../../core/protocol/message.js'
import type { WireBounds } from '../bounds.js'
import type { Parsed, Properties } from '../codecs/properties.js'
import { baseCodec, baseOf, readRows, writeRows } from '../codecs/row.js'
import { listText, propertyText } from './envelope.js'

/** Reads the rows of a message, after its sender. */
export const takeRows = (
  properties: Properties,
  input: Parsed,
  sender: Sender,
  { maxNameBytes }: WireBounds,
): readonly DigestRow[] => {
  const base = properties.take('g', input.g, baseCodec)
  return properties.take('rows', input.rows, { read: (rows) => readRows(rows, sender.name, base, maxNameBytes) })
}

/** Writes the rows and their lowest generation as further properties. */
export const rowsText = (rows: readonly DigestRow[], sender: Sender): string => {
  const base = baseOf(rows)
  return propertyText('g', baseCodec.encode(base)) + listText('rows', writeRows(rows, sender.name, base))
}
