import { closeSync, openSync, readSync } from 'node:fs'
import { parseJson } from '../../../lib/pure/json.js'
import { sliceBytes } from '../table/entries.js'

export interface Line {
  /** `undefined` if the line isn't valid JSON. */
  readonly json: unknown
  /** The line's size, including the newline. */
  readonly bytes: number
}

/**
 * Reads one slice's worth of complete lines starting at `position`, or more if the first line is longer than that.
 * Returns an empty array only at the end of the file, ignoring any partial line left by a crash.
 */
export const readLines = (path: string, position: number, maxBytes = sliceBytes): Line[] => {
  const data = readAt(path, position, maxBytes)
  const lines = completeLinesOf(data)
  return lines.length === 0 && data.length === maxBytes ? readLines(path, position, 2 * maxBytes) : lines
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
    lines.push({ json: parseJson(data.toString('utf8', start, end)), bytes: end + 1 - start })
    start = end + 1
  }
  return lines
}
