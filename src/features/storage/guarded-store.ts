import * as t from 'io-ts'
import {
  defaultIfEmpty,
  interval,
  map,
  merge,
  mergeMap,
  type Observable,
  type SchedulerLike,
  skip,
  take,
  throwError,
} from 'rxjs'
import { type Rule, where } from '../../lib/arguments.js'
import { type Awaitable, awaited$ } from '../common/awaited.js'
import { show } from '../../lib/show.js'
import type { DueRow, Store, StoreRow, StoreWrite, UnchangedRow } from './store.js'

/** The result of a load. An id that is in neither part has no row. */
export interface LoadedRows {
  readonly rows: ReadonlyMap<string, StoreRow>
  /** The ids of the rows that still have the version that the caller knows. */
  readonly unchanged: ReadonlySet<string>
}

export interface CallLimits {
  readonly scheduler: SchedulerLike
  readonly timeoutMs: number
  /** Gets the error if the teardown of the store's Observable throws. */
  readonly teardownFailed: (thrown: unknown) => void
}

/**
 * A timeout passes in this many steps, and a step that ends late counts no more than another. So a process that is paused or short of CPU
 * does not blame the store: it gets enough turns of its event loop to connect, and to read the answers to several queries.
 */
const timeoutSteps = 20

/** A store may be user code. Each of these calls is cold, and either emits one valid result within the timeout, or errors. */
export class GuardedStore {
  constructor(
    private readonly store: Store,
    private readonly limits: CallLimits,
  ) {}

  setUp$(): Observable<unknown> {
    return this.#call$(() => this.store.setUp?.())
  }

  release$(): Observable<unknown> {
    return this.#call$(() => this.store.release?.())
  }

  load$(type: string, ids: readonly string[], knownVersions?: ReadonlyMap<string, number>): Observable<LoadedRows> {
    return this.#items$(() => this.store.load(type, ids, knownVersions)).pipe(map(loadedRowsOf))
  }

  save$(type: string, writes: readonly StoreWrite[], timeoutMs?: number): Observable<ReadonlySet<string>> {
    return this.#items$(() => this.store.save(type, writes), timeoutMs).pipe(map(idsOf))
  }

  due$(types: readonly string[], nowMs: number, limit: number): Observable<readonly DueRow[]> {
    return this.#items$(() => this.store.due(types, nowMs, limit)).pipe(map(dueRowsOf))
  }

  list$(type: string, afterId: string, limit: number): Observable<ReadonlySet<string>> {
    return this.#items$(() => this.store.list(type, afterId, limit)).pipe(map(idsOf))
  }

  /** The first value of the source, or an error after the timeout. */
  inTime$<T>(source$: Observable<T>, timeoutMs = this.limits.timeoutMs): Observable<T> {
    const { scheduler } = this.limits
    const tooLate$ = () => throwError(() => new Error(`it has not answered within ${timeoutMs} ms`))
    const timeout$ = interval(timeoutMs / timeoutSteps, scheduler).pipe(skip(timeoutSteps - 1), mergeMap(tooLate$))
    return merge(timeout$, source$).pipe(take(1))
  }

  #call$<T>(call$: () => Awaitable<T>, timeoutMs?: number): Observable<T | undefined> {
    return this.inTime$(awaited$(call$, this.limits.teardownFailed).pipe(take(1), defaultIfEmpty(undefined)), timeoutMs)
  }

  #items$<T>(call$: () => Awaitable<readonly T[]>, timeoutMs?: number): Observable<readonly T[]> {
    return this.#call$(call$, timeoutMs).pipe(
      map((items) => {
        check('its result', items, anArray)
        return items as readonly T[]
      }),
    )
  }
}

const anArray = where('an array', Array.isArray)
const aRow = where('an object', t.UnknownRecord.is)
const aString = where('a string', t.string.is)
const aNumber = where('a number', t.number.is)
const orNull = (rule: Rule): Rule => t.union([rule, t.null], `${rule.name} or null`)

const rowColumns = Object.entries({
  id: aString,
  version: aNumber,
  state: orNull(aString),
  meta: aString,
  dueMs: orNull(aNumber),
  eventKind: orNull(aString),
  eventDueMs: orNull(aNumber),
} satisfies Record<keyof StoreRow, Rule>)

const dueColumns = Object.entries({
  type: aString,
  id: aString,
  eventKind: orNull(aString),
  dueMs: aNumber,
} satisfies Record<keyof DueRow, Rule>)

const mismatch = (subject: string, value: unknown, rule: Rule): Error =>
  new Error(`${subject} must be ${rule.name}, not ${show(value)}`)

const check = (subject: string, value: unknown, rule: Rule): void => {
  if (!rule.is(value)) throw mismatch(subject, value, rule)
}

/** Database clients tend to return a 64-bit number as a string or a bigint, and JSON as an object. */
const checkColumns = (row: object, columns: readonly (readonly [string, Rule])[]): void => {
  for (const [name, rule] of columns) {
    const value: unknown = Reflect.get(row, name)
    if (!rule.is(value)) throw mismatch(`the column "${name}"`, value, rule)
  }
}

const loadedRowsOf = (items: readonly (StoreRow | UnchangedRow)[]): LoadedRows => {
  const rows = new Map<string, StoreRow>()
  const unchanged = new Set<string>()
  for (const item of items) {
    check('each row', item, aRow)
    if (isUnchanged(item)) {
      unchanged.add(item.id)
    } else {
      checkColumns(item, rowColumns)
      rows.set(item.id, item)
    }
  }
  return { rows, unchanged }
}

const isUnchanged = (item: StoreRow | UnchangedRow): item is UnchangedRow => 'isUnchanged' in item && item.isUnchanged

const dueRowsOf = (rows: readonly DueRow[]): readonly DueRow[] => {
  for (const row of rows) {
    check('each row', row, aRow)
    checkColumns(row, dueColumns)
  }
  return rows.toSorted((a, b) => a.dueMs - b.dueMs)
}

const idsOf = (ids: readonly string[]): ReadonlySet<string> => {
  for (const id of ids) check('each id', id, aString)
  return new Set(ids)
}
