// The lines that follow a map file's header.
import { entriesOf, type MapEntry, storageEpochMs, stringifyEntries, takeSlice } from '../table/entries.js'
import { type MarkList, markListCodec } from '../table/writer-marks.js'

export interface LineContent extends MarkList {
  readonly entries: readonly MapEntry[]
}

const noMarks: MarkList = { marks: [], exemptUntilMs: 0 }

/**
 * Returns a line of marks. The file format only has lists of entries, so the line is a deletion from 1970, followed by
 * an entry that loses to it and has the marks in extra fields.
 */
const marksLineOf = (position: number, { marks, exemptUntilMs }: MarkList): string =>
  JSON.stringify([
    ['', 1, 0],
    ['', 0, 0, null, 0, 0, position, marks, exemptUntilMs],
  ])

/**
 * Yields the lines for some entries, followed by a line for the marks, if any. They must be written at `position`.
 *
 * Each chunk costs a write that waits for the disk, so the marks share the last one. If a crash tears that write, the
 * marks can't outlive their entries, because loading stops at the first invalid line.
 */
export function* linesOf(entries: Iterator<MapEntry, unknown>, list: MarkList, position: number): Generator<string> {
  let end = position
  let slice = takeSlice(entries)
  do {
    let chunk = slice.length > 0 ? `${stringifyEntries(slice, storageEpochMs)}\n` : ''
    end += Buffer.byteLength(chunk)
    slice = takeSlice(entries)
    if (slice.length === 0 && list.marks.length > 0) chunk += `${marksLineOf(end, list)}\n`
    if (chunk !== '') yield chunk
  } while (slice.length > 0)
}

/**
 * Decodes the line at `position`, or returns `undefined` if it's invalid. Marks that have moved are ignored, because
 * someone may have removed an earlier line, and its values would then count as deleted.
 */
export const contentOf = (json: unknown, position: number): LineContent | undefined => {
  const second: unknown = Array.isArray(json) ? json[1] : undefined
  const [key, stamp, , , , , writtenAt, marks, exemptUntilMs] = Array.isArray(second) ? (second as unknown[]) : []
  const list = { marks, exemptUntilMs }
  if (key === '' && stamp === 0 && markListCodec.is(list))
    return { entries: [], ...(writtenAt === position ? list : noMarks) }
  const entries = entriesOf(json, storageEpochMs)
  return entries && { entries, ...noMarks }
}
