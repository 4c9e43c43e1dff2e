import {
  auditTime,
  EMPTY,
  exhaustMap,
  expand,
  merge,
  type Observable,
  share,
  startWith,
  Subject,
  takeUntil,
  tap,
} from 'rxjs'
import type { Exchange } from './exchange.js'
import type { Holder, Holders, MapContext } from './holders.js'
import { takeSlice } from './store.js'

/** The log keeps the keys of at least this many writes. */
const logLength = 10_000

/**
 * Numbers the writes of this node, and brings them to each holder at its own pace. A holder gets the writes that it has not confirmed,
 * one slice at a time. If the log does not reach back so far, the holder fetches them by a comparison.
 */
export class OwnWrites {
  count = 0
  /** Whether no holder has confirmed the last write. */
  isUnconfirmed = false
  /** Emits now, and whenever a holder has confirmed writes, has come or has gone. */
  readonly progress$: Observable<unknown>
  #log: string[] = []
  /** Unlike `count`, this ignores `addAll`. */
  #lastWrite = 0
  readonly #confirmed = new WeakMap<Holder, number>()
  readonly #added = new Subject<void>()

  constructor(
    private readonly context: MapContext,
    private readonly holders: Holders,
    private readonly exchange: Exchange,
  ) {
    const due$ = this.#added.pipe(auditTime(0, context.space.scheduler), share(), startWith(0))
    const confirmations$ = holders
      .each$((holder) => due$.pipe(exhaustMap(() => this.#step$(holder).pipe(expand(() => this.#step$(holder))))))
      .pipe(takeUntil(context.closed$), share())
    confirmations$.subscribe()
    this.progress$ = merge(confirmations$, holders.changed$)
  }

  /** The live holders that have not confirmed the write with this number. */
  lacking(count: number): Holder[] {
    return [...this.holders.live.values()].filter((holder) => (this.#confirmed.get(holder) ?? 0) < count)
  }

  add(key: string): void {
    if (this.#log.push(key) > 2 * logLength) this.#log.splice(0, logLength)
    this.#lastWrite = ++this.count
    this.isUnconfirmed = true
    this.#added.next()
  }

  /** Counts the whole store as one write, and returns its number. Only this node may have the entries of another writer. */
  addAll(): number {
    this.#log = []
    this.#added.next()
    return ++this.count
  }

  /** Emits when the holder has confirmed its next writes. Empty if it has all. */
  #step$(holder: Holder): Observable<unknown> {
    const { count, exchange, context } = this
    if (count === 0) this.#confirmed.set(holder, 0)
    // A new holder copies the entries anyway, so it does not get the log, too.
    const missing = count - (this.#confirmed.get(holder) ?? -Infinity)
    if (missing === 0) return EMPTY
    if (missing > this.#log.length) return exchange.fetch$(holder).pipe(tap(() => this.#confirm(holder, count)))
    const keys = this.#log.slice(-missing)
    const entries = [...new Set(keys)].flatMap((key) => context.store.get(key) ?? [])
    const slice = takeSlice(entries.values())
    const next = entries[slice.length]
    const sent = next === undefined ? count : count - missing + keys.indexOf(next.key)
    return exchange.push$(holder, slice).pipe(tap(() => this.#confirm(holder, sent)))
  }

  #confirm(holder: Holder, count: number): void {
    this.#confirmed.set(holder, count)
    if (count >= this.#lastWrite) this.isUnconfirmed = false
  }
}
