import type { Row, Table, Topics } from './protocol.js'

/** A row in memory. */
export interface Held {
  readonly version: number
  readonly text: string
  /** When it was last written, by the scheduler of this node. */
  readonly usedMs: number
}

/** A turn of the event loop may handle a page of each shard, so pages are small. */
const [maxPageRows, maxPageLength] = [200, 128 * 1024]

/** One of the two copies of a shard. The entities are in the order of use, so the idle ones come first. */
export class Copy {
  readonly entities = new Map<string, Held>()
  readonly callers = new Map<string, Held>()
  branch = ''
  epoch = 0
  version = 0

  /** The higher version of a row stays, so this also merges two branches. */
  put(rows: readonly Row[], nowMs: number): void {
    for (const [table, key, version, text, idleMs = 0] of rows) {
      if (text !== null && version < (this[table].get(key)?.version ?? 0)) continue
      // Deleting the only row of a table makes V8 allocate a new one. A shard has few callers, so they need no order.
      if (text === null || table === 'entities') this[table].delete(key)
      if (text !== null) this[table].set(key, { version, text, usedMs: nowMs - idleMs })
    }
  }

  *pages(nowMs: number): Generator<Topics['page']['response'], undefined> {
    let [rows, length] = [[] as Row[], 0]
    for (const table of ['callers', 'entities'] satisfies Table[]) {
      for (const [key, { version, text, usedMs }] of this[table]) {
        rows.push([table, key, version, text, Math.floor(nowMs - usedMs)])
        length += key.length + text.length
        if (rows.length < maxPageRows && length < maxPageLength) continue
        yield { rows, isLast: false }
        ;[rows, length] = [[], 0]
      }
    }
    yield { rows, isLast: true }
  }
}
