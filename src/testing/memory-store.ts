import type { StoreRow, Store, StoreWrite } from '../storage/store.js'

/**
 * A store for tests, which keeps its rows in this process. Give the same store to all nodes of a simulated cluster.
 *
 * @see docs/guides/entity-stores.md
 */
export const memoryStore = (): Store => {
  const tables = new Map<string, Table>()
  const tableOf = (type: string): Table => {
    const table = tables.get(type) ?? new Table()
    tables.set(type, table)
    return table
  }
  return {
    load: (type, ids) => tableOf(type).load(ids),
    save: (type, writes) => tableOf(type).save(writes),
    due: (type, nowMs, limit) => tableOf(type).due(nowMs, limit),
    list: (type, afterId, limit) => tableOf(type).list(afterId, limit),
  }
}

/** The rows of one type of entities. */
class Table {
  readonly #rows = new Map<string, StoreRow>()
  readonly #dueMsById = new Map<string, number>()
  /** Rows are never removed, so this lacks an id only if it is shorter than `#rows`. */
  #sortedIds: readonly string[] = []

  load(ids: readonly string[]): StoreRow[] {
    return ids.flatMap((id) => this.#rows.get(id) ?? [])
  }

  save(writes: readonly StoreWrite[]): string[] {
    const accepted = writes.filter(({ id, expectedVersion }) => (this.#rows.get(id)?.version ?? 0) === expectedVersion)
    for (const { id, version, state, dueMs, meta } of accepted) {
      this.#rows.set(id, { id, version, state, dueMs, meta })
      if (dueMs === null) this.#dueMsById.delete(id)
      else this.#dueMsById.set(id, dueMs)
    }
    return accepted.map(({ id }) => id)
  }

  due(nowMs: number, limit: number): string[] {
    const due = [...this.#dueMsById].filter(([, dueMs]) => dueMs <= nowMs).sort(([, a], [, b]) => a - b)
    return due.slice(0, limit).map(([id]) => id)
  }

  list(afterId: string, limit: number): string[] {
    if (this.#sortedIds.length < this.#rows.size) this.#sortedIds = [...this.#rows.keys()].sort()
    const ids = this.#sortedIds
    const page: string[] = []
    for (let i = indexAfter(ids, afterId); i < ids.length && page.length < limit; i++) {
      const id = ids[i] as string
      if (this.#rows.get(id)?.state !== null) page.push(id)
    }
    return page
  }
}

const indexAfter = (sorted: readonly string[], id: string): number => {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((sorted[middle] as string) <= id) low = middle + 1
    else high = middle
  }
  return low
}
