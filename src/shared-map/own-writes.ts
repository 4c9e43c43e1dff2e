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
import type { MapContext } from './context.js'
import { takeSlice } from './entries.js'
import type { Exchange } from './exchange.js'
import type { Holder, Holders } from './holders.js'

/** The log keeps the keys of at least this many writes, and of at most twice as many. */
const logLength = 10_000

/**
 * Numbers the writes of this node from 1 on, and brings them to each holder at its own pace. A holder gets the writes that it has not
 * confirmed, one slice at a time. If the log does not reach back so far, the holder fetches them by a comparison.
 */
export class OwnWrites {
  /** The number of the last write. */
  count = 0
  /** Whether no holder has confirmed the last `add`. */
  isUnconfirmed = false
  /** Emits now, and whenever a holder has confirmed writes, has come or has gone. */
  readonly progress$: Observable<unknown>
  /** The keys of the latest writes. The last one is that of the write `count`. */
  #log: string[] = []
  /** The number of the last `add`. Unlike `count`, this ignores `addWholeStore`. */
  #lastAdded = 0
  /** The number up to which each holder has confirmed all writes. A new holder has none. */
  readonly #confirmed = new WeakMap<Holder, number>()
  readonly #added = new Subject<void>()

  constructor(
    private readonly context: MapContext,
    private readonly holders: Holders,
    private readonly exchange: Exchange,
  ) {
    // The writes of one turn travel together.
    const due$ = this.#added.pipe(auditTime(0, context.space.scheduler), share(), startWith('now'))
    const sendAll$ = (holder: Holder) => this.#sendNext$(holder).pipe(expand(() => this.#sendNext$(holder)))
    const confirmations$ = holders
      .each$((holder) => due$.pipe(exhaustMap(() => sendAll$(holder))))
      .pipe(takeUntil(context.closed$), share())
    confirmations$.subscribe()
    this.progress$ = merge(confirmations$, holders.changed$)
  }

  /** The live holders that have not confirmed the write with this number. */
  lacking(write: number): Holder[] {
    return [...this.holders.live.values()].filter((holder) => (this.#confirmed.get(holder) ?? 0) < write)
  }

  /** Notes a write. The holders later get the entry that the store then has for the key. */
  add(key: string): void {
    this.#log.push(key)
    if (this.#log.length > 2 * logLength) this.#log.splice(0, logLength)
    this.count += 1
    this.#lastAdded = this.count
    this.isUnconfirmed = true
    this.#added.next()
  }

  /** Counts the whole store as one write, and returns its number. A handover needs it: this node may be the last with an entry of another. */
  addWholeStore(): number {
    this.#log = []
    this.count += 1
    this.#added.next()
    return this.count
  }

  /** Emits when the holder has confirmed its next writes. Empty if it has all. */
  #sendNext$(holder: Holder): Observable<unknown> {
    if (this.count === 0) this.#confirmed.set(holder, 0)
    const confirmed = this.#confirmed.get(holder)
    if (confirmed === this.count) return EMPTY
    // A new holder copies the entries anyway, so it does not get the log, too.
    const isInLog = confirmed !== undefined && this.count - confirmed <= this.#log.length
    return isInLog ? this.#pushSlice$(holder, confirmed) : this.#letFetch$(holder)
  }

  #pushSlice$(holder: Holder, confirmed: number): Observable<unknown> {
    const keys = this.#log.slice(confirmed - this.count)
    const entries = [...new Set(keys)].flatMap((key) => this.context.store.get(key) ?? [])
    const slice = takeSlice(entries.values())
    const firstUnsent = entries[slice.length]
    const lastSent = firstUnsent === undefined ? this.count : confirmed + keys.indexOf(firstUnsent.key)
    return this.exchange.push$(holder, slice).pipe(tap(() => this.#confirm(holder, lastSent)))
  }

  #letFetch$(holder: Holder): Observable<unknown> {
    const lastSent = this.count
    return this.exchange.fetch$(holder).pipe(tap(() => this.#confirm(holder, lastSent)))
  }

  #confirm(holder: Holder, write: number): void {
    this.#confirmed.set(holder, write)
    if (write >= this.#lastAdded) this.isUnconfirmed = false
  }
}
