import {
  distinctUntilChanged,
  endWith,
  filter,
  map,
  merge,
  type Observable,
  of,
  scan,
  share,
  shareReplay,
  Subject,
  switchMap,
  take,
  takeUntil,
} from 'rxjs'
import { jsonEqual } from '../../lib/pure/json.js'
import { KeyedSubject } from '../../lib/pure/keyed-subject.js'
import { type Json, UnknownKeyError } from '../../gossip/index.js'
import { inEmptyContext } from '../../lib/async-context.js'
import { inOrder } from '../../lib/in-order.js'
import { messageOf, show } from '../../lib/show.js'
import { slices$ } from '../common/slices.js'
import { comparable, SortedMap } from '../../lib/sorted-map.js'
import type { Codecs } from './codecs.js'
import type { MapEntry } from './entries.js'
import { Expiries } from './expiries.js'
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
  readonly #expiries: Expiries
  readonly #changes = new Subject<SharedMapChange>()
  readonly #changesByKey = new KeyedSubject<Json | undefined>()
  readonly #ready$: Observable<unknown>

  constructor(
    private readonly replica: MapReplica,
    private readonly codecs: Codecs,
  ) {
    this.#expiries = new Expiries(replica.namespace)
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
    this.#expiries.due$.pipe(takeUntil(replica.closed$)).subscribe(() => this.#emitExpiries())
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
    const previous = replaced === undefined ? undefined : this.#emittedValueOf(replaced)
    // An equal value keeps its identity, and the schema does not run again.
    const isEqual = previous !== undefined && haveEqualJson(entry, replaced)
    const value = isEqual ? previous : this.#decode(entry)
    if (value !== entry.value) this.#decoded.set(entry, value)
    if (replaced?.visibleUntil !== undefined) this.#expiries.delete(replaced)

    const arrivesExpired = this.#expiries.hasExpired(entry)
    if (value !== undefined && !arrivesExpired) {
      if (entry.visibleUntil !== undefined) this.#expiries.add(entry)
      if (!isEqual) this.#emit({ kind: 'set', key, value, previous })
    } else if (previous !== undefined) {
      this.#emit({ kind: arrivesExpired ? 'expired' : 'deleted', key, value: undefined, previous })
    }
  }

  #emitExpiries(): void {
    this.#expiries.emitDue((entry) =>
      this.#emit({ kind: 'expired', key: entry.key, value: undefined, previous: this.#valueOf(entry) }),
    )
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
    return this.#expiries.hasExpired(entry) ? undefined : this.#valueOf(entry)
  }

  /** The value that subscribers have seen last. It lasts until the `expired` event, which comes shortly after the expiry. */
  #emittedValueOf(entry: MapEntry): Json | undefined {
    return entry.visibleUntil === undefined || this.#expiries.has(entry) ? this.#valueOf(entry) : undefined
  }

  /** Builds the first snapshot in slices, and also applies the changes that happen meanwhile. */
  #snapshots$(): Observable<SortedMap<Json>> {
    const changed$ = this.changes$.pipe(map((change): SnapshotUpdate => ({ values: [change] })))
    const current$ = slices$(this.visible(), this.replica.namespace.scheduler).pipe(
      map((values): SnapshotUpdate => ({ values })),
      endWith<SnapshotUpdate>({ values: [], endsFirstMap: true }),
    )
    return merge(changed$, current$).pipe(
      scan(applyUpdate, { all: SortedMap.empty<Json>(), isWhole: false }),
      filter(({ isWhole }) => isWhole),
      map(({ all }) => comparable(all)),
    )
  }
}

const haveEqualJson = (a: MapEntry, b: MapEntry | undefined): boolean =>
  a.value !== undefined && b?.value !== undefined && jsonEqual(a.value, b.value)

interface MapSnapshot {
  readonly all: SortedMap<Json>
  /** `false` while slices of the first map are missing. */
  readonly isWhole: boolean
}

interface SnapshotUpdate {
  readonly values: readonly KeyValue[]
  readonly endsFirstMap?: boolean
}

const applyUpdate = (snapshot: MapSnapshot, { values, endsFirstMap = false }: SnapshotUpdate): MapSnapshot => {
  let { all } = snapshot
  for (const { key, value } of values) all = value === undefined ? all.without(key) : all.with(key, value)
  return { all, isWhole: snapshot.isWhole || endsFirstMap }
}
