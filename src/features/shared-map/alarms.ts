import { EMPTY, type Observable, startWith, Subject, switchMap, take, timer } from 'rxjs'
import { LazyDeletionHeap } from '../../lib/pure/heap.js'
import type { Namespace } from '../../gossip/index.js'

interface Alarm {
  readonly id: string
  /** In Unix ms. */
  readonly dueMs: number
}

/** How often to recheck the wall clock during a long wait, in case it has jumped. */
const maxWaitMs = 10_000

/** A priority queue of wall-clock deadlines, at most one per ID, all served by a single timer. */
export class Alarms {
  readonly #byId = new Map<string, Alarm>()
  readonly #heap = new LazyDeletionHeap<Alarm>(
    (a, b) => (a.dueMs === b.dueMs ? a.id < b.id : a.dueMs < b.dueMs),
    (alarm) => this.#byId.get(alarm.id) === alarm,
  )
  readonly #becameEarlier = new Subject<void>()

  constructor(private readonly context: Pick<Namespace, 'clock' | 'scheduler'>) {}

  /** Sets or replaces an alarm. Pass `Infinity` to remove it. */
  set(id: string, dueMs: number): void {
    if (dueMs === (this.#byId.get(id)?.dueMs ?? Infinity)) return
    this.#byId.delete(id)
    if (dueMs === Infinity) return
    const alarm = { id, dueMs }
    this.#byId.set(id, alarm)
    this.#heap.push(alarm)
    if (this.#heap.firstCurrent() === alarm) this.#becameEarlier.next()
  }

  /** Removes the most overdue alarm, if any, and returns its ID. */
  takeDue(): string | undefined {
    const first = this.#heap.firstCurrent()
    if (first === undefined || first.dueMs > this.context.clock().wallMs) return undefined
    this.#byId.delete(first.id)
    return first.id
  }

  /** Emits once, when an alarm may be due. */
  next$(): Observable<unknown> {
    const { clock, scheduler } = this.context
    const wait$ = (): Observable<unknown> => {
      const first = this.#heap.firstCurrent()
      if (first === undefined) return EMPTY
      return timer(Math.max(0, Math.min(maxWaitMs, Math.ceil(first.dueMs - clock().wallMs))), scheduler)
    }
    return this.#becameEarlier.pipe(startWith(undefined), switchMap(wait$), take(1))
  }
}
