import {
  auditTime,
  distinctUntilChanged,
  filter,
  merge,
  type Observable,
  repeat,
  shareReplay,
  Subject,
  switchMap,
  take,
  takeUntil,
} from 'rxjs'
import type { Json } from '../../gossip/index.js'
import { entriesPerTurn } from '../../gossip/for-features.js'
import { Timeline } from '../common/timeline.js'
import { comparable, type SortedMap } from '../../lib/sorted-map.js'
import { Alarms } from './alarms.js'
import type { Codecs } from './codecs.js'
import { DecodedValues } from './decoded-values.js'
import type { MapEntry } from './table/entries.js'
import type { MapReplica } from './replica.js'
import type { MapEntryChange } from './table/entry-table.js'
import { type KeyValue, Snapshot } from './snapshot.js'
import type { SharedMapChange } from './types.js'

interface Step {
  readonly change: SharedMapChange
  /** The snapshot after the change. */
  readonly all: SortedMap<Json>
}

/**
 * The application's view of the entries: the values that pass validation and have not expired, and their changes. It only reads the
 * table. `SharedMap` documents the public members.
 *
 * No code of the application runs in the middle of a change. The schema runs before the table stores an entry. Subscribers and
 * diagnostics follow when the change is recorded.
 */
export class Values {
  isReady = false
  readonly changes$: Observable<SharedMapChange>
  readonly entries$: Observable<ReadonlyMap<string, Json>>
  readonly #decoded: DecodedValues
  /** The valid entries with an expiry that is not yet recorded, by key. Each has an alarm. */
  readonly #expiring = new Map<string, MapEntry>()
  readonly #alarms: Alarms
  readonly #timeline = new Timeline<Step>()
  /** Asks for a delivery in a later turn. A read must not run subscribers, so it only records the expiries that it finds. */
  readonly #deliverLater = new Subject<void>()
  readonly #snapshot = new Snapshot()
  readonly #ready$: Observable<unknown>

  constructor(
    private readonly replica: MapReplica,
    private readonly codecs: Codecs,
  ) {
    const { namespace, table, closed$ } = replica
    this.#decoded = new DecodedValues(replica, codecs)
    this.#alarms = new Alarms(namespace)
    this.#ready$ = replica.isCurrent$.pipe(filter(Boolean), take(1), shareReplay({ bufferSize: 1, refCount: false }))
    this.changes$ = this.#timeline.changes$(({ change }) => change)
    this.entries$ = this.#timeline.state$({
      start$: this.#ready$.pipe(
        switchMap(() => this.#snapshot.keep$(() => this.visible(), namespace.scheduler, closed$)),
        shareReplay({ bufferSize: 1, refCount: true }),
      ),
      current: () => this.#currentSnapshot(),
      after: ({ all }) => comparable(all),
    })

    // These two outlast the replica, because a subscriber may stop the node while the table takes a batch of entries.
    table.arrivals$.subscribe(({ entry, previous }) => this.#decoded.add(entry, this.#shownEntry(entry.key, previous)))
    table.changes$.subscribe((change) => this.#apply(change))
    closed$.subscribe(() => this.#timeline.complete())
    this.#ready$.subscribe(() => {
      this.isReady = true
    })
    merge(this.#alarms.next$().pipe(repeat()), this.#deliverLater.pipe(auditTime(0, namespace.scheduler)))
      .pipe(takeUntil(closed$))
      .subscribe(() => this.#deliverExpiries())
  }

  get(key: string): Json | undefined {
    this.codecs.checkKey(key)
    return this.codecs.orDefault(key, this.#read(key, this.replica.table.get(key)))
  }

  /** The keys that have a value, read on demand. */
  *visible(): Generator<KeyValue<Json>> {
    for (const entry of this.replica.table.entries()) {
      const value = this.#read(entry.key, entry)
      if (value !== undefined) yield { key: entry.key, value }
    }
  }

  value$(key: string): Observable<Json | undefined> {
    this.codecs.checkKey(key)
    const after = ({ change }: Step) => this.codecs.orDefault(key, change.value)
    return this.#timeline
      .state$({ key, start$: this.isReady ? undefined : this.#ready$, current: () => this.get(key), after })
      .pipe(distinctUntilChanged())
  }

  /** The entry that the recorded changes have left under a key, given its entry in the table. */
  #shownEntry(key: string, stored: MapEntry | undefined): MapEntry | undefined {
    return stored !== undefined && stored.visibleUntil === undefined ? stored : this.#expiring.get(key)
  }

  /** A value ends exactly at its expiry, and its alarm comes a little later. So the first read that misses it records the expiry. */
  #read(key: string, stored: MapEntry | undefined): Json | undefined {
    const entry = this.#shownEntry(key, stored)
    if (entry === undefined) return undefined
    if (!this.#hasExpired(entry)) return this.#decoded.of(entry)
    this.#expire(key)
    this.#requestDelivery()
    return undefined
  }

  #currentSnapshot(): ReadonlyMap<string, Json> {
    for (let key = this.#alarms.takeDue(); key !== undefined; key = this.#alarms.takeDue()) this.#expire(key)
    this.#requestDelivery()
    return comparable(this.#snapshot.all)
  }

  /** Follows the expiry of a new entry, and tells the subscribers if they now see something else. */
  #apply({ entry, previous: replaced }: MapEntryChange): void {
    const { key, visibleUntil } = entry
    const shown = this.#shownEntry(key, replaced)
    const previous = shown && this.#decoded.of(shown)
    const arrivesExpired = this.#hasExpired(entry)
    const value = arrivesExpired ? undefined : this.#decoded.of(entry)
    if (value !== undefined && visibleUntil !== undefined) {
      this.#expiring.set(key, entry)
      this.#alarms.set(key, visibleUntil)
    } else {
      this.#cancelExpiry(key)
    }
    if (!Object.is(value, previous)) {
      if (value !== undefined) this.#record({ kind: 'set', key, value, previous })
      else this.#record({ kind: arrivesExpired ? 'expired' : 'deleted', key, value, previous })
      this.#timeline.deliver()
    }
    this.#decoded.reportRefusal(entry)
  }

  /** One at a time, because a pipe that subscribes again, as `retry` does, gets only the changes that are recorded later. */
  #deliverExpiries(): void {
    let count = 0
    while (count < entriesPerTurn) {
      if (!this.#timeline.hasUndelivered) {
        const key = this.#alarms.takeDue()
        if (key === undefined) return
        this.#expire(key)
      }
      // An expiry without a subscriber is work, too.
      count += Math.max(1, this.#timeline.deliver(entriesPerTurn - count))
    }
    this.#requestDelivery()
  }

  #requestDelivery(): void {
    if (this.#timeline.hasUndelivered) this.#deliverLater.next()
  }

  #expire(key: string): void {
    const entry = this.#expiring.get(key)
    this.#cancelExpiry(key)
    this.#record({ kind: 'expired', key, value: undefined, previous: entry && this.#decoded.of(entry) })
  }

  #cancelExpiry(key: string): void {
    if (this.#expiring.delete(key)) this.#alarms.set(key, Infinity)
  }

  #record(change: SharedMapChange): void {
    if (!this.isReady) return
    this.#snapshot.update(change)
    this.#timeline.record(change.key, { change, all: this.#snapshot.all })
  }

  #hasExpired({ visibleUntil }: MapEntry): boolean {
    return visibleUntil !== undefined && visibleUntil <= this.replica.namespace.clock().wallMs
  }
}
