import {
  combineLatest,
  distinctUntilChanged,
  filter,
  map,
  merge,
  type Observable,
  of,
  repeat,
  share,
  shareReplay,
  startWith,
  Subject,
  switchMap,
  take,
  takeLast,
  takeUntil,
  tap,
} from 'rxjs'
import { jsonEqual } from '../../lib/pure/json.js'
import { KeyedSubject } from '../../lib/pure/keyed-subject.js'
import { type Json, UnknownKeyError } from '../../gossip/index.js'
import { inEmptyContext } from '../../lib/async-context.js'
import { inOrder } from '../../lib/in-order.js'
import { messageOf, show } from '../../lib/show.js'
import { entriesPerTurn } from '../../gossip/for-features.js'
import { slices$ } from '../common/slices.js'
import { comparable, SortedMap } from '../../lib/sorted-map.js'
import { Alarms } from './alarms.js'
import type { Codecs } from './codecs.js'
import type { MapEntry } from './entries.js'
import type { MapReplica } from './replica.js'
import type { MapEntryChange } from './entry-table.js'
import type { SharedMapChange } from './types.js'

/** A key with the value that the application sees. `undefined` means that it sees none. */
interface KeyValue<V = Json | undefined> {
  readonly key: string
  readonly value: V
}

/**
 * The application's view of the entries: the values that pass validation and have not expired, and their changes. It only reads the
 * table. `SharedMap` documents the public members.
 */
export class Values {
  isReady = false
  readonly changes$: Observable<SharedMapChange>
  readonly entries$: Observable<ReadonlyMap<string, Json>>
  /** The values that differ from their JSON: the schema has transformed them, or they fail validation and are `undefined`. */
  readonly #decoded = new WeakMap<MapEntry, Json | undefined>()
  /** The values whose `expired` event is still to be emitted, by key. Each has an alarm. */
  readonly #expiring = new Map<string, Json>()
  readonly #alarms: Alarms
  readonly #changes = new Subject<SharedMapChange>()
  readonly #changesByKey = new KeyedSubject<Json | undefined>()
  readonly #ready$: Observable<unknown>

  constructor(
    private readonly replica: MapReplica,
    private readonly codecs: Codecs,
  ) {
    this.#alarms = new Alarms(replica.namespace)
    this.#ready$ = replica.isCurrent$.pipe(filter(Boolean), take(1), shareReplay({ bufferSize: 1, refCount: false }))
    this.changes$ = this.#changes.pipe(inOrder(), share())
    this.entries$ = this.#ready$.pipe(
      switchMap(() => this.#snapshots$()),
      inOrder(),
      shareReplay({ bufferSize: 1, refCount: true }),
    )

    this.changes$.subscribe({
      next: ({ key, value }) => this.#changesByKey.next(key, value),
      complete: () => this.#changesByKey.complete(),
    })
    replica.changes$.subscribe({ next: (change) => this.#apply(change), complete: () => this.#changes.complete() })
    this.#ready$.subscribe(() => {
      this.isReady = true
    })
    const due$ = this.#alarms.next$().pipe(repeat())
    due$.pipe(takeUntil(replica.closed$)).subscribe(() => this.#emitExpiries())
  }

  get(key: string): Json | undefined {
    this.codecs.checkKey(key)
    const entry = this.replica.table.get(key)
    return this.codecs.orDefault(key, entry === undefined ? undefined : this.#visibleValueOf(entry))
  }

  /** The keys that have a value, read on demand. */
  *visible(): Generator<KeyValue<Json>> {
    for (const entry of this.replica.table.entries()) {
      const value = this.#visibleValueOf(entry)
      if (value !== undefined) yield { key: entry.key, value }
    }
  }

  value$(key: string): Observable<Json | undefined> {
    this.codecs.checkKey(key)
    return this.#ready$.pipe(
      switchMap(() => merge(this.#changesByKey.of$(key), of(this.get(key)))),
      map((value) => this.codecs.orDefault(key, value)),
      inOrder(),
      distinctUntilChanged(),
    )
  }

  /** Decodes the new entry of a key, follows its expiry, and tells the subscribers if they now see something else. */
  #apply({ entry, previous: replaced }: MapEntryChange): void {
    const { key } = entry
    // Subscribers see a value until its `expired` event, which comes shortly after the expiry.
    const previous = replaced?.visibleUntil === undefined ? replaced && this.#valueOf(replaced) : this.#endExpiry(key)
    // An equal value keeps its identity, and the schema does not run again.
    const isEqual = previous !== undefined && haveEqualJson(entry, replaced)
    const value = isEqual ? previous : this.#decode(entry)
    if (value !== entry.value) this.#decoded.set(entry, value)

    const arrivesExpired = this.#hasExpired(entry)
    if (value !== undefined && !arrivesExpired) {
      if (entry.visibleUntil !== undefined) {
        this.#expiring.set(key, value)
        this.#alarms.set(key, entry.visibleUntil)
      }
      if (!isEqual) this.#emit({ kind: 'set', key, value, previous })
    } else if (previous !== undefined) {
      this.#emit({ kind: arrivesExpired ? 'expired' : 'deleted', key, value: undefined, previous })
    }
  }

  #emitExpiries(): void {
    for (let count = 0; count < entriesPerTurn; count++) {
      const key = this.#alarms.takeDue()
      if (key === undefined) return
      this.#emit({ kind: 'expired', key, value: undefined, previous: this.#endExpiry(key) })
    }
  }

  /** Returns the value that was still to expire, if there was one. */
  #endExpiry(key: string): Json | undefined {
    const value = this.#expiring.get(key)
    this.#expiring.delete(key)
    this.#alarms.set(key, Infinity)
    return value
  }

  #emit(change: SharedMapChange): void {
    if (this.isReady) inEmptyContext(() => this.#changes.next(change))
  }

  /** `undefined` for a deletion, and for a value that fails validation, which it reports. */
  #decode({ key, value: json }: MapEntry): Json | undefined {
    if (json === undefined) return undefined
    try {
      return this.codecs.decode(key, json)
    } catch (cause) {
      const { name, namespace } = this.replica
      const message = `this node hides ${show(key)} of the shared map "${name}", and keeps it for other nodes: ${messageOf(cause)}`
      namespace.report({ kind: cause instanceof UnknownKeyError ? 'unknown-key' : 'value-refused', message, key })
      return undefined
    }
  }

  /** The decoded value, also if it has expired. */
  #valueOf(entry: MapEntry): Json | undefined {
    return this.#decoded.has(entry) ? this.#decoded.get(entry) : entry.value
  }

  /** The value for a read, which ends exactly at its expiry. */
  #visibleValueOf(entry: MapEntry): Json | undefined {
    return this.#hasExpired(entry) ? undefined : this.#valueOf(entry)
  }

  #hasExpired({ visibleUntil }: MapEntry): boolean {
    return visibleUntil !== undefined && visibleUntil <= this.replica.namespace.clock().wallMs
  }

  /** Builds the first snapshot in slices, and also applies the changes that happen meanwhile. Subscribe once. */
  #snapshots$(): Observable<SortedMap<Json>> {
    let all = SortedMap.empty<Json>()
    const apply = ({ key, value }: KeyValue): void => {
      all = value === undefined ? all.without(key) : all.with(key, value)
    }
    const changed$ = this.changes$.pipe(tap(apply), startWith('now'))
    const built$ = slices$(this.visible(), this.replica.namespace.scheduler).pipe(
      tap((slice) => slice.forEach(apply)),
      takeLast(1),
    )
    return combineLatest([changed$, built$]).pipe(map(() => comparable(all)))
  }
}

const haveEqualJson = (a: MapEntry, b: MapEntry | undefined): boolean =>
  a.value !== undefined && b?.value !== undefined && jsonEqual(a.value, b.value)
