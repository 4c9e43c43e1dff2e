import type { DueRow, Store, StoreRow, StoreWrite, UnchangedRow } from '../../features/storage/store.js'

/**
 * A store for tests, which keeps its rows in this process. Give the same store to all nodes of a simulated cluster.
 *
 * @see docs/guides/database.md
 * @experimental
 */
export const memoryStore = (): Store => {
  const tables = new Map<string, Table>()
  const tableOf = (type: string): Table => {
    const table = tables.get(type) ?? new Table(type)
    tables.set(type, table)
    return table
  }
  return {
    load: (type, ids, knownVersions) => tableOf(type).load(ids, knownVersions),
    save: (type, writes) => tableOf(type).save(writes),
    due: (types, nowMs, limit) => types.flatMap((type) => tableOf(type).due(nowMs, limit)),
    list: (type, afterId, limit) => tableOf(type).list(afterId, limit),
  }
}

/** The rows of one type. */
class Table {
  readonly #rows = new Map<string, StoreRow>()
  /** The queues of due work, by `eventKind` and then by id. */
  readonly #queues = new Map<DueRow['eventKind'], Map<string, DueRow>>()
  /** Rows are never removed, so this lacks an id only if it is shorter than `#rows`. */
  #sortedIds: readonly string[] = []

  constructor(private readonly type: string) {}

  load(ids: readonly string[], knownVersions?: ReadonlyMap<string, number>): (StoreRow | UnchangedRow)[] {
    const rows = ids.flatMap((id) => this.#rows.get(id) ?? [])
    return rows.map((row) => (row.version === knownVersions?.get(row.id) ? { id: row.id, isUnchanged: true } : row))
  }

  save(writes: readonly StoreWrite[]): string[] {
    const saved: string[] = []
    for (const { expectedVersion, ...row } of writes) {
      if ((this.#rows.get(row.id)?.version ?? 0) !== expectedVersion) continue
      this.#put(row)
      saved.push(row.id)
    }
    return saved
  }

  due(nowMs: number, limit: number): DueRow[] {
    return [...this.#queues.values()].flatMap((queue) => {
      const due = [...queue.values()].filter(({ dueMs }) => dueMs <= nowMs)
      return due.sort((a, b) => a.dueMs - b.dueMs).slice(0, limit)
    })
  }

  list(afterId: string, limit: number): string[] {
    if (this.#sortedIds.length < this.#rows.size) this.#sortedIds = [...this.#rows.keys()].sort()
    const ids = this.#sortedIds
    const page: string[] = []
    const start = ids.findLastIndex((id) => id <= afterId) + 1
    for (let i = start; i < ids.length && page.length < limit; i++) {
      const id = ids[i] as string
      if (this.#rows.get(id)?.state !== null) page.push(id)
    }
    return page
  }

  #put(row: StoreRow): void {
    const { type } = this
    const { id, dueMs, eventKind, eventDueMs } = row
    this.#rows.set(id, row)
    for (const queue of this.#queues.values()) queue.delete(id)
    if (dueMs !== null) this.#enqueue({ type, id, eventKind: null, dueMs })
    if (eventDueMs !== null) this.#enqueue({ type, id, eventKind, dueMs: eventDueMs })
  }

  #enqueue(row: DueRow): void {
    const queue = this.#queues.get(row.eventKind) ?? new Map<string, DueRow>()
    this.#queues.set(row.eventKind, queue.set(row.id, row))
  }
}
