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
import { comparable, SortedMap } from '../lib/sorted-map.js'
import type { Replica } from './replica.js'
import type { Entry } from './store.js'
import type { SharedMap, SharedMapChange, SharedMapOptions } from './types.js'

/** Timers use the monotonic clock. So the next expiry is checked this often, in case the wall clock has jumped. */
const maxExpiryDelayMs = 10_000

/** Sorts entries by their expiry. */
const slotOf = ({ expiresAt, key }: Entry): string => String(expiresAt).padStart(16, '0') + key

/** Gives the codec of a key. That throws an `UnknownKeyError` unless the key may be used. */
export const codecsOf = (name: string, schema: SharedMapOptions['schema']): ((key: string) => ValueCodec) => {
  const codecs = isSchemaByKey(schema)
    ? new Map(Object.entries(schema).map(([key, entry]) => [key, valueCodecOf(entry)]))
    : schema && valueCodecOf(schema)
  return (key) => {
    if (typeof key !== 'string') throw new UnknownKeyError(`a key must be a string, not ${show(key)}`)
    if (!(codecs instanceof Map)) return codecs ?? anyValue
    const codec = codecs.get(key)
    if (codec !== undefined) return codec
    const known = [...codecs.keys()].map(show).join(', ')
    throw new UnknownKeyError(`the key ${show(key)} is not in the schema of the shared map "${name}" (it has ${known})`)
  }
}

export const isSchemaByKey = (schema: unknown): schema is Schema =>
  typeof schema === 'object' && schema !== null && !isCodec(schema) && Object.values(schema).every(isCodec)

type Values = Omit<SharedMap, 'ready' | 'set' | 'delete' | 'replicated' | 'close' | typeof Symbol.asyncDispose>

/** The application's view of the entries: the values that pass validation and have not expired, and their changes. */
export const valuesOf = (replica: Replica, codecOf: (key: string) => ValueCodec): Values => {
  const { name, space, store } = replica
  /** The values that differ from their JSON. `undefined` hides an entry. */
  const decoded = new WeakMap<Entry, Json | undefined>()
  /** The entries whose expiry is still to be announced. */
  let expiring = SortedMap.empty<Entry>()
  let isReady = false
  const firstExpiries = new Subject<void>()
  const changes = new Subject<SharedMapChange>()
  const changes$ = changes.pipe(inOrder(), share())
  const byKey = new KeyedSubject<Json | undefined>()
  const ready$ = replica.isCurrent$.pipe(filter(Boolean), take(1), shareReplay({ bufferSize: 1, refCount: false }))

  const emit = (change: SharedMapChange): void => (isReady ? inEmptyContext(() => changes.next(change)) : undefined)
  const valueOf = (entry: Entry): Json | undefined => (decoded.has(entry) ? decoded.get(entry) : entry.value)
  const isExpired = ({ expiresAt }: Entry): boolean => expiresAt !== undefined && expiresAt <= space.clock().wallMs
  const orDefault = (key: string, value: Json | undefined): Json | undefined =>
    value === undefined ? (codecOf(key).fallback?.() as Json | undefined) : value

  const get = (key: string): Json | undefined => {
    codecOf(key)
    const entry = store.get(key)
    return orDefault(key, entry === undefined || isExpired(entry) ? undefined : valueOf(entry))
  }

  function* entries(): Generator<[string, Json]> {
    for (const entry of store.entries()) {
      const value = valueOf(entry)
      if (value !== undefined && !isExpired(entry)) yield [entry.key, value]
    }
  }

  const decode = ({ key, value: json }: Entry): Json | undefined => {
    try {
      return json === undefined ? undefined : (codecOf(key).decode(json) as Json)
    } catch (cause) {
      const message = `this node hides ${show(key)} of the shared map "${name}", and keeps it for other nodes: ${messageOf(cause)}`
      space.report({ kind: cause instanceof UnknownKeyError ? 'unknown-key' : 'value-refused', message, key })
      return undefined
    }
  }

  const update = (entry: Entry, replaced: Entry | undefined): void => {
    const { key, value: json } = entry
    const wasShown = replaced !== undefined && (replaced.expiresAt === undefined || expiring.has(slotOf(replaced)))
    const previous = wasShown ? valueOf(replaced) : undefined
    const isSame = previous !== undefined && json !== undefined && jsonEqual(replaced?.value ?? null, json)
    const value = isSame ? previous : decode(entry)
    if (value !== json) decoded.set(entry, value)
    if (replaced?.expiresAt !== undefined) expiring = expiring.without(slotOf(replaced))
    const hasExpired = json !== undefined && isExpired(entry)
    if (value === undefined || hasExpired) {
      if (previous !== undefined) emit({ kind: hasExpired ? 'expired' : 'deleted', key, value: undefined, previous })
      return
    }
    if (entry.expiresAt !== undefined) {
      expiring = expiring.with(slotOf(entry), entry)
      if (expiring.values().next().value === entry) firstExpiries.next()
    }
    if (!isSame) emit({ kind: 'set', key, value, previous })
  }

  const nextExpiry$ = (): Observable<unknown> => {
    const [{ expiresAt } = {}] = expiring.values()
    if (expiresAt === undefined) return EMPTY
    return timer(Math.min(expiresAt - space.clock().wallMs, maxExpiryDelayMs), space.scheduler)
  }

  const expire = (): void => {
    for (let count = 0; count < entriesPerTurn; count++) {
      const [first] = expiring.values()
      if (first === undefined || !isExpired(first)) break
      expiring = expiring.without(slotOf(first))
      emit({ kind: 'expired', key: first.key, value: undefined, previous: valueOf(first) })
    }
    firstExpiries.next()
  }

  /** Builds the first map in slices, and applies the changes of that time to it, too. */
  const snapshots$ = (): Observable<SortedMap<Json>> => {
    let isWhole = false
    const current$ = slices$(entries(), space.scheduler).pipe(tap({ complete: () => (isWhole = true) }), endWith([]))
    return merge(changes$.pipe(map(({ key, value }) => [[key, value] as const])), current$).pipe(
      scan((all, part) => {
        for (const [key, value] of part) all = value === undefined ? all.without(key) : all.with(key, value)
        return all
      }, SortedMap.empty<Json>()),
      filter(() => isWhole),
      map(comparable),
    )
  }

  changes$.subscribe({ next: ({ key, value }) => byKey.next(key, value), complete: () => byKey.complete() })
  replica.changes$.subscribe({
    next: ({ entry, previous }) => update(entry, previous),
    complete: () => changes.complete(),
  })
  ready$.subscribe(() => (isReady = true))
  firstExpiries.pipe(switchMap(nextExpiry$), takeUntil(replica.closed$)).subscribe(expire)
  return {
    get isReady() {
      return isReady
    },
    get,
    entries: () => new Map(entries()),
    *keys() {
      for (const [key] of entries()) yield key
    },
    value$: (key) => {
      codecOf(key)
      return ready$.pipe(
        switchMap(() => merge(byKey.of$(key), of(get(key)))),
        map((value) => orDefault(key, value)),
        inOrder(),
        distinctUntilChanged(),
      )
    },
    entries$: ready$.pipe(switchMap(snapshots$), inOrder(), shareReplay({ bufferSize: 1, refCount: true })),
    changes$,
  }
}
