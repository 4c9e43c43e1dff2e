import { EMPTY, type Observable, Subject, switchMap, timer } from 'rxjs'
import { entriesPerTurn } from '../../gossip/for-features.js'
import type { Namespace } from '../../gossip/index.js'
import { SortedMap } from '../../lib/sorted-map.js'
import type { MapEntry } from './entries.js'

/** Timers use the monotonic clock. So the next expiry is checked this often, in case the wall clock has jumped. */
const maxDelayMs = 10_000

/** A string that sorts entries by their expiry. */
const sortKeyOf = ({ visibleUntil, key }: MapEntry): string => String(visibleUntil).padStart(16, '0') + key

/** The entries whose `expired` event is still to be emitted, with one timer for all of them. Each has a `visibleUntil`. */
export class Expiries {
  /** Emits when it is time to call `emitDue`. */
  readonly due$: Observable<unknown>
  #entries = SortedMap.empty<MapEntry>()
  readonly #restarts = new Subject<void>()

  constructor(private readonly namespace: Pick<Namespace, 'clock' | 'scheduler'>) {
    this.due$ = this.#restarts.pipe(switchMap(() => this.#timer$()))
  }

  has(entry: MapEntry): boolean {
    return this.#entries.has(sortKeyOf(entry))
  }

  add(entry: MapEntry): void {
    this.#entries = this.#entries.with(sortKeyOf(entry), entry)
    if (this.#first === entry) this.#restarts.next()
  }

  /** Leaves the timer running, which is harmless. */
  delete(entry: MapEntry): void {
    this.#entries = this.#entries.without(sortKeyOf(entry))
  }

  /** Whether the wall clock has passed the expiry of an entry, even if its event has not been emitted yet. */
  hasExpired({ visibleUntil }: MapEntry): boolean {
    return visibleUntil !== undefined && visibleUntil <= this.namespace.clock().wallMs
  }

  /** Removes the expired entries one by one, as many as fit into one turn. `expired` may add and delete entries. */
  emitDue(expired: (entry: MapEntry) => void): void {
    for (let count = 0; count < entriesPerTurn; count++) {
      const first = this.#first
      if (first === undefined || !this.hasExpired(first)) break
      this.delete(first)
      expired(first)
    }
    this.#restarts.next()
  }

  get #first(): MapEntry | undefined {
    const [first] = this.#entries.values()
    return first
  }

  #timer$(): Observable<unknown> {
    const visibleUntil = this.#first?.visibleUntil
    if (visibleUntil === undefined) return EMPTY
    return timer(Math.min(visibleUntil - this.namespace.clock().wallMs, maxDelayMs), this.namespace.scheduler)
  }
}
