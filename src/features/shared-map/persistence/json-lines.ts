import { closeSync, openSync, readSync } from 'node:fs'
import { parseJson } from '../../../lib/pure/json.js'
import { sliceBytes } from '../table/entries.js'

export interface Line {
  /** `undefined` if the line isn't valid JSON. */
  readonly json: unknown
  /** The line's size, including the newline. */
  readonly bytes: number
  /** Only the file's last line can lack its newline. */
  readonly hasNewline: boolean
}

/**
 * Reads one slice's worth of lines starting at `position`, or more if the first line is longer than that.
 * Returns an empty array only at the end of the file.
 */
export const readLines = (path: string, position: number, maxBytes = sliceBytes): Line[] => {
  const data = readAt(path, position, maxBytes)
  const lines = completeLinesOf(data)
  if (lines.length > 0 || data.length === 0) return lines
  if (data.length === maxBytes) return readLines(path, position, 2 * maxBytes)
  return [{ json: parseJson(data.toString()), bytes: data.length, hasNewline: false }]
}

const readAt = (path: string, position: number, maxBytes: number): Buffer => {
  const buffer = Buffer.allocUnsafe(maxBytes)
  const file = openSync(path, 'r')
  try {
    const bytes = readSync(file, buffer, { position })
    return buffer.subarray(0, bytes)
  } finally {
    closeSync(file)
  }
}

const completeLinesOf = (data: Buffer): Line[] => {
  const lines: Line[] = []
  let start = 0
  for (let end = data.indexOf('\n'); end >= 0; end = data.indexOf('\n', start)) {
    lines.push({ json: parseJson(data.toString('utf8', start, end)), bytes: end + 1 - start, hasNewline: true })
    start = end + 1
  }
  return lines
}
