import type { EntitiesContext } from '../context.js'
import { Outbox } from '../runtime/outbox.js'
import { eventsAfter } from '../runtime/record.js'
import { deliveryMs, type Transaction } from './transaction.js'
import type { Row } from './row.js'
import type { CacheEntry } from './cache-entry.js'

/** Decides which events of the committed rows this process delivers. A row keeps each event until a turn after its delivery. */
export class Deliveries {
  readonly #outbox: Outbox
  /** The entities whose events this process delivers, or has yet to remove from their rows. */
  readonly #entries = new Map<string, CacheEntry>()

  constructor(private readonly context: EntitiesContext) {
    this.#outbox = new Outbox(context, (id, key) => {
      const entry = this.#entries.get(id) as CacheEntry
      entry.deliveredKey = key
      entry.usedMs = context.scheduler.now()
    })
  }

  /** The entities whose rows still have events that this process has delivered. */
  get unsaved(): readonly CacheEntry[] {
    return [...this.#entries.values()].filter(({ deliveredKey }) => deliveredKey !== undefined)
  }

  /** Whether this process has events in hand whose rows are not due yet. If it ended now, they would be late or repeated. */
  get hasRecentEvents(): boolean {
    const sinceMs = this.context.clock().wallMs - deliveryMs
    return [...this.#entries.values()].some(({ row }) => (row?.record.events.at(-1)?.atMs ?? -Infinity) > sinceMs)
  }

  has(id: string): boolean {
    return this.#entries.has(id)
  }

  /** Follows a committed row. */
  take(entry: CacheEntry, { record: { events } }: Row, { hasEffect, wasDue }: Transaction): void {
    const { id, deliveredKey } = entry
    if (events.length === 0) return this.drop(entry)
    const undelivered = deliveredKey === undefined ? events : eventsAfter(events, deliveredKey)
    if (undelivered.length === events.length) entry.deliveredKey = undefined
    // If the first one differs, another process has delivered it.
    if (this.#outbox.waiting(id)[0]?.key !== undelivered[0]?.key) this.#outbox.drop(id)
    // A process that merely reads a row leaves its events to the process that has written them.
    if (hasEffect || wasDue) this.#outbox.add(id, undelivered.slice(this.#outbox.waiting(id).length))
    if (this.#outbox.waiting(id).length > 0 || entry.deliveredKey !== undefined) this.#entries.set(id, entry)
    else this.#entries.delete(id)
  }

  /** Leaves the events of an entity to the process that next finds its row due. */
  drop(entry: CacheEntry): void {
    this.#outbox.drop(entry.id)
    this.#entries.delete(entry.id)
    entry.deliveredKey = undefined
  }

  close(): void {
    for (const entry of this.#entries.values()) this.drop(entry)
  }
}
