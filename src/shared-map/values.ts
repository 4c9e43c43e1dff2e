import {
  distinctUntilChanged,
  EMPTY,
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
  tap,
  timer,
} from 'rxjs'
import { anyValue, isCodec, type ValueCodec, valueCodecOf } from '../api/schema.js'
import { jsonEqual } from '../core/lib/json.js'
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import { entriesPerTurn } from '../core/state/tuning.js'
import { type Json, type Schema, UnknownKeyError } from '../index.js'
import { inEmptyContext } from '../lib/async-context.js'
import { inOrder } from '../lib/in-order.js'
import { messageOf, show } from '../lib/show.js'
import { slices$ } from '../lib/slices.js'
import { SortedMap } from '../lib/sorted-map.js'
import { type Entry, valueAt } from './entry.js'
import type { Replica } from './replica.js'
import type { SharedMapChange, SharedMapOptions } from './types.js'

/** Timers use the monotonic clock. So the next expiry is checked this often, in case the wall clock has jumped. */
const maxExpiryDelayMs = 10_000

/** Assertions and `JSON.stringify` see only own properties. Without one, `node:assert` would call any two sorted maps equal. */
const comparable = (entries: SortedMap<Json>): SortedMap<Json> =>
  Object.defineProperty(entries, 'items', { enumerable: true, configurable: true, get: () => [...entries] })

/** Sorts entries by their expiry. */
const slotOf = ({ expiresAt, key }: Entry): string => String(expiresAt).padStart(16, '0') + key

/** The application's view of the entries: the values that pass validation and have not expired, and their changes. */
export class Values {
  isReady = false
  readonly #codecs: ValueCodec | Map<string, ValueCodec>
  /** The values that differ from their JSON. `undefined` hides an entry. */
  readonly #decoded = new WeakMap<Entry, Json | undefined>()
  /** The entries whose expiry is still to be announced. */
  #expiring = SortedMap.empty<Entry>()
  readonly #firstExpiries = new Subject<void>()
  readonly #changes = new Subject<SharedMapChange>()
  readonly #byKey = new KeyedSubject<Json | undefined>()
  readonly #ready$: Observable<unknown>

  readonly changes$ = this.#changes.pipe(inOrder(), share())
  readonly entries$: Observable<ReadonlyMap<string, Json>>

  constructor(
    private readonly name: string,
    private readonly replica: Replica,
    schema: SharedMapOptions['schema'],
  ) {
    if (schema === undefined) this.#codecs = anyValue
    else if (isValidator(schema)) this.#codecs = valueCodecOf(schema)
    else this.#codecs = new Map(Object.entries(schema).map(([key, entry]) => [key, valueCodecOf(entry)]))
    this.changes$.subscribe({
      next: ({ key, value }) => this.#byKey.next(key, value),
      complete: () => this.#byKey.complete(),
    })
    replica.changes$.subscribe({
      next: ({ entry, previous }) => this.#update(entry, previous),
      complete: () => this.#changes.complete(),
    })
    this.#ready$ = replica.isCurrent$.pipe(filter(Boolean), take(1), shareReplay({ bufferSize: 1, refCount: false }))
    this.#ready$.subscribe(() => (this.isReady = true))
    this.#firstExpiries
      .pipe(
        switchMap(() => this.#nextExpiry$()),
        takeUntil(replica.closed$),
      )
      .subscribe(() => this.#expire())
    this.entries$ = this.#ready$.pipe(
      switchMap(() => this.#snapshots$()),
      map(comparable),
      inOrder(),
      shareReplay({ bufferSize: 1, refCount: true }),
    )
  }

  /** Throws an `UnknownKeyError` unless the key may be used. */
  codecOf(key: string): ValueCodec {
    if (typeof key !== 'string') throw new UnknownKeyError(`a key must be a string, not ${show(key)}`)
    if (!(this.#codecs instanceof Map)) return this.#codecs
    const codec = this.#codecs.get(key)
    if (codec !== undefined) return codec
    const known = [...this.#codecs.keys()].map(show).join(', ')
    throw new UnknownKeyError(
      `the key ${show(key)} is not in the schema of the shared map "${this.name}" (it has ${known})`,
    )
  }

  get(key: string): Json | undefined {
    return this.#orDefault(key, this.#liveValueOf(this.replica.get(key)))
  }

  /** Reads on demand. Defaults are not among the entries. */
  *entries(): Generator<[string, Json]> {
    for (const entry of this.replica.entries()) {
      const value = this.#liveValueOf(entry)
      if (value !== undefined) yield [entry.key, value]
    }
  }

  *keys(): Generator<string> {
    for (const [key] of this.entries()) yield key
  }

  value$(key: string): Observable<Json | undefined> {
    this.codecOf(key)
    return this.#ready$.pipe(
      switchMap(() => merge(this.#byKey.of$(key), of(this.get(key)))),
      map((value) => this.#orDefault(key, value)),
      inOrder(),
      distinctUntilChanged(),
    )
  }

  /** Builds the first map in slices, and applies the changes of that time to it, too. */
  #snapshots$(): Observable<SortedMap<Json>> {
    let isWhole = false
    const current$ = slices$(this.entries(), this.replica.space.scheduler).pipe(
      tap({ complete: () => (isWhole = true) }),
      endWith([]),
    )
    return merge(this.changes$.pipe(map(({ key, value }) => [[key, value] as const])), current$).pipe(
      scan((all, entries) => {
        for (const [key, value] of entries) all = value === undefined ? all.without(key) : all.with(key, value)
        return all
      }, SortedMap.empty<Json>()),
      filter(() => isWhole),
    )
  }

  #orDefault(key: string, value: Json | undefined): Json | undefined {
    const codec = this.codecOf(key)
    return value === undefined ? (codec.fallback?.() as Json | undefined) : value
  }

  #liveValueOf(entry: Entry | undefined): Json | undefined {
    const isExpired = entry?.expiresAt !== undefined && entry.expiresAt <= this.replica.space.clock().wallMs
    return isExpired ? undefined : this.#valueOf(entry)
  }

  #valueOf(entry: Entry | undefined): Json | undefined {
    return entry !== undefined && this.#decoded.has(entry) ? this.#decoded.get(entry) : entry?.value
  }

  #update(entry: Entry, replaced: Entry | undefined): void {
    const { key, value: json } = entry
    const wasShown =
      replaced !== undefined && (replaced.expiresAt === undefined || this.#expiring.has(slotOf(replaced)))
    const previous = wasShown ? this.#valueOf(replaced) : undefined
    const isSame = previous !== undefined && json !== undefined && jsonEqual(replaced?.value ?? null, json)
    const value = isSame ? previous : json === undefined ? undefined : this.#decode(key, json)
    if (value !== json) this.#decoded.set(entry, value)
    if (replaced?.expiresAt !== undefined) this.#expiring = this.#expiring.without(slotOf(replaced))
    const isExpired = valueAt(entry, this.replica.space.clock().wallMs) !== json
    if (value === undefined || isExpired) {
      if (previous !== undefined)
        this.#emit({ kind: isExpired ? 'expired' : 'deleted', key, value: undefined, previous })
      return
    }
    if (entry.expiresAt !== undefined) {
      this.#expiring = this.#expiring.with(slotOf(entry), entry)
      if (this.#expiring.values().next().value === entry) this.#firstExpiries.next()
    }
    if (!isSame) this.#emit({ kind: 'set', key, value, previous })
  }

  #emit(change: SharedMapChange): void {
    if (this.isReady) inEmptyContext(() => this.#changes.next(change))
  }

  #decode(key: string, json: Json): Json | undefined {
    try {
      return this.codecOf(key).decode(json) as Json
    } catch (cause) {
      const message = `this node hides ${show(key)} of the shared map "${this.name}", and keeps it for other nodes: ${messageOf(cause)}`
      this.replica.space.report({
        kind: cause instanceof UnknownKeyError ? 'unknown-key' : 'value-refused',
        message,
        key,
      })
      return undefined
    }
  }

  #nextExpiry$(): Observable<unknown> {
    const { scheduler, clock } = this.replica.space
    const [first] = this.#expiring.values()
    return first === undefined
      ? EMPTY
      : timer(Math.min((first.expiresAt ?? 0) - clock().wallMs, maxExpiryDelayMs), scheduler)
  }

  #expire(): void {
    const { wallMs } = this.replica.space.clock()
    for (let count = 0; count < entriesPerTurn; count++) {
      const [first] = this.#expiring.values()
      if (first === undefined || valueAt(first, wallMs) !== undefined) break
      this.#expiring = this.#expiring.without(slotOf(first))
      this.#emit({ kind: 'expired', key: first.key, value: undefined, previous: this.#valueOf(first) })
    }
    this.#firstExpiries.next()
  }
}

const isValidator = (schema: Schema | Schema[string]): schema is Schema[string] => isCodec(schema)
