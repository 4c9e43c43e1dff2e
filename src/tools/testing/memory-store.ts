import type { Store, StoreRow } from '../../features/storage/store.js'

/**
 * Creates an in-memory store for tests. Pass the same store to all nodes in a simulated cluster.
 *
 * @see docs/guides/database.md#test-stores-and-custom-stores
 * @experimental
 */
export const memoryStore = (): Store => {
  const rowsByType = new Map<string, Map<string, StoreRow>>()
  const rowsOf = (type: string): Map<string, StoreRow> => rowsByType.getOrInsertComputed(type, () => new Map())
  return {
    load: (type, ids, knownVersions) => {
      const rows = rowsOf(type)
      return ids
        .flatMap((id) => rows.get(id) ?? [])
        .map((row) => (row.version === knownVersions?.get(row.id) ? { id: row.id, isUnchanged: true } : row))
    },
    save: (type, writes) => {
      const rows = rowsOf(type)
      const saved: string[] = []
      for (const { expectedVersion, ...row } of writes) {
        if ((rows.get(row.id)?.version ?? 0) !== expectedVersion) continue
        rows.set(row.id, row)
        saved.push(row.id)
      }
      return saved
    },
    list: (type) => [...rowsOf(type).keys()],
  }
}
