import { filter, Observable, type Subscriber, type Subscription } from 'rxjs'
import { wallTimeOf } from '../core/lib/clock.js'
import type { Entry } from '../core/state/maps/entry.js'
import { entriesPerTurn } from '../core/state/tuning.js'
import type { Driver } from './driver.js'
import type { NodeParts } from './lifecycle.js'
import type { Loss } from './streams.js'
import type { UnknownValues, Update } from './types.js'

type AnyUpdate = Update<UnknownValues>

/** `undefined` stands for an entry that the subscriber does not see. It counts towards the slice. */
type Batch = Iterator<AnyUpdate | undefined>

/** The updates of some keys, complete for each subscriber: the current values, their changes, and the end of each. */
export const completeUpdates$ = (includes: (key: string) => boolean, parts: NodeParts): Observable<AnyUpdate> =>
  new Observable<AnyUpdate>((subscriber) => {
    const { driver, streams } = parts
    const backlog = new Backlog(subscriber, driver)
    // The state already has the result of a step that is still being emitted.
    const { steps } = driver
    const isNew = (): boolean => driver.steps > steps
    driver.queue.runNow(() => {
      backlog.addAll(currentValues(includes, parts))
      const losses$ = streams.losses$.pipe(filter(isNew))
      subscriber.add(losses$.subscribe((loss) => backlog.addAll(endsOf(loss, includes, parts))))
      const updates$ = streams.updates$.pipe(filter(({ key }) => isNew() && includes(key)))
      subscriber.add(updates$.subscribe({ next: (update) => backlog.add(update), complete: () => backlog.complete() }))
    })
  })

/** Lists the entries at once, and decodes them on demand. One that is overdue counts, because its `expired` is still to come. */
const currentValues = (includes: (key: string) => boolean, { driver, values }: NodeParts): Batch => {
  const now = driver.environment.clock()
  const lists: [string, Entry[]][] = []
  for (const { name, announced, entries } of driver.node?.peers.all() ?? []) {
    const list: Entry[] = []
    if (announced) for (const entry of entries) if (entry.kind === 'set' && includes(entry.key)) list.push(entry)
    lists.push([name, list])
  }
  return (function* () {
    for (const [peer, list] of lists) {
      for (const { key, version, value: json, deadlineMs } of list) {
        const reading = values.read(peer, key, json)
        const expiresAt = deadlineMs === Infinity ? undefined : wallTimeOf(deadlineMs, now)
        const { value } = reading
        yield 'value' in reading
          ? { peer, key, kind: 'set', value, previous: undefined, version, expiresAt, isInitial: true }
          : undefined
      }
    }
  })()
}

function* endsOf({ peer, reason, entries }: Loss, includes: (key: string) => boolean, { values }: NodeParts): Batch {
  for (const { key, version, value } of entries) {
    const previous = includes(key) ? values.read(peer, key, value).value : undefined
    yield previous === undefined
      ? undefined
      : { peer, key, kind: 'expired', value: undefined, previous, version, expiresAt: undefined, reason }
  }
}

/** Gives one subscriber a slice of a large batch in each turn of the event loop. Its later updates wait for the batch. */
class Backlog {
  /** The updates that wait behind a batch share one list. An iterator of an array also sees the items that are pushed later. */
  readonly #batches: Batch[] = []
  #lastList: AnyUpdate[] | undefined
  #timer: Subscription | undefined

  constructor(
    private readonly subscriber: Subscriber<AnyUpdate>,
    private readonly driver: Driver,
  ) {
    subscriber.add(() => this.#timer?.unsubscribe())
  }

  add(update: AnyUpdate): void {
    if (this.#batches.length === 0) return this.subscriber.next(update)
    if (this.#lastList === undefined) this.#batches.push((this.#lastList = []).values())
    this.#lastList.push(update)
    // One out for each one in, so that a fast writer cannot make the backlog grow.
    this.#emit(1)
  }

  addAll(batch: Batch): void {
    this.#lastList = undefined
    if (this.#batches.push(batch) === 1) this.#emit(entriesPerTurn)
  }

  complete(): void {
    this.#emit(Infinity)
    this.subscriber.complete()
  }

  #emit(maxCount: number): void {
    const { subscriber, driver } = this
    for (let count = 0; count < maxCount && this.#batches[0] !== undefined && !subscriber.closed;) {
      const next = this.#batches[0].next()
      if (next.done === true) this.#batches.shift()
      else count += 1
      if (next.done !== true && next.value !== undefined) subscriber.next(next.value)
    }
    if (this.#batches.length === 0 || subscriber.closed) return void (this.#lastList = undefined)
    this.#timer ??= driver.environment.scheduler.schedule(() => {
      this.#timer = undefined
      driver.queue.run(() => this.#emit(entriesPerTurn))
    }, 1)
  }
}
