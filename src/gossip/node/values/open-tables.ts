/** The tables that subscriptions keep up to date, by query. Within a step, some may not have caught up yet. */
export class OpenTables<Table extends { readonly isCurrent: boolean }> {
  readonly #byId = new Map<string, Set<Table>>()

  current(id: string): Table | undefined {
    return this.#byId
      .get(id)
      ?.values()
      .find(({ isCurrent }) => isCurrent)
  }

  add(id: string, table: Table): void {
    this.#byId.getOrInsertComputed(id, () => new Set()).add(table)
  }

  delete(id: string, table: Table): void {
    const tables = this.#byId.get(id)
    if (tables?.delete(table) === true && tables.size === 0) this.#byId.delete(id)
  }
}
