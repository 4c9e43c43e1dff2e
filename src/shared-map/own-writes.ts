import {
  auditTime,
  defer,
  exhaustMap,
  type Observable,
  repeat,
  type SchedulerLike,
  share,
  startWith,
  Subject,
  takeWhile,
  tap,
} from 'rxjs'
import { type Entry, takeSlice } from './entry.js'
import type { Holder } from './holders.js'
import type { Store } from './store.js'

/** The log keeps the keys of at least this many writes. */
const logLength = 10_000

/**
 * Numbers the writes of this node, and brings them to each holder at its own pace. A holder gets the writes that it has not confirmed,
 * one slice at a time. If the log does not reach back so far, the holder fetches them by a comparison.
 */
export class OwnWrites {
  /** The number of the last write. */
  count = 0
  #log: string[] = []
  #unconfirmedUpTo = 0
  readonly #confirmed = new WeakMap<Holder, number>()
  readonly #added = new Subject<void>()
  readonly #due$: Observable<void>

  /** @param send$ Sends entries to a holder. Without entries, it asks the holder to fetch all that it lacks. */
  constructor(
    private readonly store: Store,
    private readonly send$: (holder: Holder, entries?: readonly Entry[]) => Observable<unknown>,
    scheduler: SchedulerLike,
  ) {
    this.#due$ = this.#added.pipe(auditTime(0, scheduler), share())
  }

  /** Whether no holder has confirmed the last write. */
  get isUnconfirmed(): boolean {
    return this.#unconfirmedUpTo > 0
  }

  isConfirmedBy(holder: Holder, count: number): boolean {
    return (this.#confirmed.get(holder) ?? 0) >= count
  }

  add(key: string): void {
    if (this.#log.push(key) > 2 * logLength) this.#log.splice(0, logLength)
    this.#unconfirmedUpTo = ++this.count
    this.#added.next()
  }

  /** Counts the whole store as one write, and returns its number. Only this node may have the entries of another writer. */
  addAll(): number {
    this.#log = []
    this.#added.next()
    return ++this.count
  }

  /** Keeps a holder up to date. Emits after each of its confirmations. */
  deliver$(holder: Holder): Observable<unknown> {
    const isBehind = (): boolean => !this.isConfirmedBy(holder, this.count)
    const steps$ = defer(() => (isBehind() ? this.#step$(holder) : [0])).pipe(repeat(), takeWhile(isBehind, true))
    if (!isBehind()) this.#confirmed.set(holder, this.count)
    return this.#due$.pipe(
      startWith(0),
      exhaustMap(() => steps$),
    )
  }

  #step$(holder: Holder): Observable<unknown> {
    const { count } = this
    // A new holder copies the entries anyway, so it does not get the log, too.
    const missing = count - (this.#confirmed.get(holder) ?? -Infinity)
    if (missing > this.#log.length) return this.send$(holder).pipe(tap(() => this.#confirm(holder, count)))
    const keys = this.#log.slice(-missing)
    const entries = [...new Set(keys)].flatMap((key) => this.store.get(key) ?? [])
    const slice = takeSlice(entries.values())
    const next = entries[slice.length]
    const sent = next === undefined ? count : count - missing + keys.indexOf(next.key)
    return this.send$(holder, slice).pipe(tap(() => this.#confirm(holder, sent)))
  }

  #confirm(holder: Holder, count: number): void {
    this.#confirmed.set(holder, count)
    if (count >= this.#unconfirmedUpTo) this.#unconfirmedUpTo = 0
  }
}
