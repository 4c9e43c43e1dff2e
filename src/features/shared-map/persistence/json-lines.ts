import { sliceBytes } from '../table/entries.js'
import { call, type FileWork } from './disk.js'

export interface Line {
  /** `undefined` if the line isn't valid JSON in UTF-8. */
  readonly json: unknown
  /** The line's size, including its newline and any blank lines before it. */
  readonly bytes: number
  /** Only the file's last line can lack its newline. */
  readonly hasNewline: boolean
}

/**
 * Reads one slice's worth of lines starting at `position`, or more if the first line is longer than that.
 * Returns an empty array only at the end of the file.
 */
export function* readLines(path: string, position: number, maxBytes = sliceBytes): FileWork<Line[]> {
  const data = yield* readAt(path, position, maxBytes)
  const lines = completeLinesOf(data)
  if (lines.length > 0) return lines
  if (data.length === maxBytes) return yield* readLines(path, position, 2 * maxBytes)
  return isBlank(data) ? [] : [{ json: jsonOf(data), bytes: data.length, hasNewline: false }]
}

function* readAt(path: string, position: number, maxBytes: number): FileWork<Buffer> {
  const buffer = Buffer.allocUnsafe(maxBytes)
  const file = yield* call('open', path, 'r')
  try {
    const bytes = yield* call('read', file, buffer, { position })
    return buffer.subarray(0, bytes)
  } finally {
    yield* call('close', file)
  }
}

const completeLinesOf = (data: Buffer): Line[] => {
  const lines: Line[] = []
  let start = 0
  for (let end = data.indexOf('\n'); end >= 0; end = data.indexOf('\n', end + 1)) {
    if (isBlank(data.subarray(data.subarray(0, end).lastIndexOf('\n') + 1, end))) continue
    lines.push({ json: jsonOf(data.subarray(start, end)), bytes: end + 1 - start, hasNewline: true })
    start = end + 1
  }
  return lines
}

const whiteSpace = Buffer.from(' \t\r\n')

const isBlank = (data: Buffer): boolean => data.every((byte) => whiteSpace.includes(byte))

/** Skips a byte order mark, which some editors add. */
const utf8 = new TextDecoder('utf-8', { fatal: true })

const jsonOf = (line: Buffer): unknown => {
  try {
    return JSON.parse(utf8.decode(line))
  } catch {
    return undefined
  }
}
