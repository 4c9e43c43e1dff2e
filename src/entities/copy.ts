import type { Head, Page, Position, Row } from './protocol.js'

/** A row in memory. */
export interface Held {
  readonly version: number
  readonly text: string
  /** When this node last wrote or used it, on the monotonic clock. */
  readonly usedMs: number
}

/** A copy older than this many takeovers counts as contained in the current one. */
const maxLineage = 64
/** A turn of the event loop may handle one page of each shard. */
const [maxPageRows, maxPageLength] = [500, 256 * 1024]

/** The rows of a shard. Each table is in the order of use, so its idle rows come first. */
export class Rows {
  readonly entities = new Map<string, Held>()
  readonly callers = new Map<string, Held>()

  put(rows: readonly Row[], nowMs: number): void {
    for (const [table, key, version, text] of rows) {
      this[table].delete(key)
      if (text !== null) this[table].set(key, { version, text, usedMs: nowMs })
    }
  }

  *all(): Generator<Row & { readonly 3: string }> {
    for (const table of ['callers', 'entities'] as const) {
      for (const [key, { version, text }] of this[table]) yield [table, key, version, text]
    }
  }

  /**
   * Takes in a copy that has confirmed other changes. For each row, the higher version stays.
   *
   * @param conflict Is called for each entity with two different states.
   */
  merge(other: Rows, nowMs: number, conflict: (id: string, kept: string, dropped: string) => void): void {
    for (const row of other.all()) {
      const [table, key, version, text] = row
      const own = this[table].get(key)
      const isNewer = own === undefined || version > own.version
      if (isNewer) this.put([row], nowMs)
      if (table === 'callers' || own === undefined || own.text === text) continue
      if (isNewer) conflict(key, text, own.text)
      else conflict(key, own.text, text)
    }
  }
}

/** One of the two copies of a shard. */
export interface Copy {
  readonly head: Head
  readonly rows: Rows
}

/** Takes the next rows of an iteration. */
export const nextPage = (rows: Iterator<Row>): Page => {
  const page: Row[] = []
  for (let length = 0; page.length < maxPageRows && length < maxPageLength;) {
    const next = rows.next()
    if (next.done === true) return { rows: page, isLast: true }
    length += lengthOf([next.value])
    page.push(next.value)
  }
  return { rows: page, isLast: false }
}

export const lengthOf = (rows: readonly Row[]): number =>
  rows.reduce((sum, [, key, , text]) => sum + key.length + (text?.length ?? 0), 0)

export const newestFirst = (a: Head, b: Head): number => b.epoch - a.epoch || b.version - a.version

export const isAt = (head: Head | undefined, [epoch, version]: Position): boolean =>
  head?.epoch === epoch && head.version === version

/** The lineage of a copy that continues these positions. */
export const lineageOf = (...positions: readonly Position[]): Position[] => positions.slice(-maxLineage)

/** Whether a copy has all that another one knows as confirmed. If not, both have served commands at the same time. */
export const contains = (head: Head, { confirmed: [epoch, version] }: Head): boolean => {
  const ends: readonly Position[] = [...head.lineage, [head.epoch, head.version]]
  const isAncient = head.lineage.length === maxLineage && ends.every((end) => end[0] > epoch)
  return version === 0 || isAncient || ends.some((end) => end[0] === epoch && end[1] >= version)
}
