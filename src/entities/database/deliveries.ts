import type { EntitiesContext } from '../context.js'
import { Outbox } from '../runtime/outbox.js'
import { eventsAfter } from '../runtime/record.js'
import { deliveryMs, type Transaction } from './transaction.js'
import type { Row } from './row.js'
import type { CacheEntry } from './cache-entry.js'

/** Decides which events of the confirmed rows this process delivers. A row keeps each event until a turn after its delivery. */
export class Deliveries {
  readonly #outbox: Outbox
  /** The entities whose events this process delivers, or has yet to remove from their rows. */
  readonly #slots = new Map<string, CacheEntry>()

  constructor(private readonly context: EntitiesContext) {
    this.#outbox = new Outbox(context, (id, key) => {
      const slot = this.#slots.get(id) as CacheEntry
      slot.deliveredKey = key
      slot.usedMs = context.scheduler.now()
    })
  }

  /** The entities whose rows still have events that this process has delivered. */
  get unsaved(): readonly CacheEntry[] {
    return [...this.#slots.values()].filter(({ deliveredKey }) => deliveredKey !== undefined)
  }

  /** Whether this process has events in hand whose rows are not due yet. If it ended now, they would be late or repeated. */
  get hasRecentEvents(): boolean {
    const sinceMs = this.context.clock().wallMs - deliveryMs
    return [...this.#slots.values()].some(({ row }) => (row?.events.at(-1)?.atMs ?? -Infinity) > sinceMs)
  }

  has(id: string): boolean {
    return this.#slots.has(id)
  }

  /** Follows a confirmed row. */
  take(slot: CacheEntry, { events }: Row, { hasEffect, wasDue }: Transaction): void {
    const { id, deliveredKey } = slot
    if (events.length === 0) return this.drop(slot)
    const undelivered = deliveredKey === undefined ? events : eventsAfter(events, deliveredKey)
    if (undelivered.length === events.length) slot.deliveredKey = undefined
    // If the first one differs, another process has delivered it.
    if (this.#outbox.waiting(id)[0]?.key !== undelivered[0]?.key) this.#outbox.drop(id)
    // A process that merely reads a row leaves its events to the process that has written them.
    if (hasEffect || wasDue) this.#outbox.add(id, undelivered.slice(this.#outbox.waiting(id).length))
    if (this.#outbox.waiting(id).length > 0 || slot.deliveredKey !== undefined) this.#slots.set(id, slot)
    else this.#slots.delete(id)
  }

  /** Leaves the events of an entity to the process that next finds its row due. */
  drop(slot: CacheEntry): void {
    this.#outbox.drop(slot.id)
    this.#slots.delete(slot.id)
    slot.deliveredKey = undefined
  }

  close(): void {
    for (const slot of this.#slots.values()) this.drop(slot)
  }
}
