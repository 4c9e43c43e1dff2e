import {
  defer,
  interval,
  type Observable,
  of,
  retry,
  type SchedulerLike,
  Subject,
  take,
  takeLast,
  takeUntil,
  tap,
  throwError,
} from 'rxjs'
import type { Change, Item, Source, State, Stream } from './source.js'

export const laws = {
  fold: 'the changes add up to the reads',
  previous: 'each change continues from the one before',
  order: 'a stream of state begins at the reads and never goes back',
  latest: 'a stream of state ends at the reads',
  refused: 'no stream or read shows a refused value',
  immutable: 'changing a value that you got changes no read',
  agreement: 'all copies agree after the faults',
  completion: 'a stream completes when its source ends, and not before',
  retry: 'a pipe that subscribes again misses no change that no read has shown',
} as const

export type Law = (typeof laws)[keyof typeof laws]

/** An error that the application deliberately throws inside a pipe. */
export class PipeError extends Error {}

/** Resubscribes immediately after a `PipeError`. Any other error is a real failure and is rethrown. */
export const retryPipeErrors = <T>() =>
  retry<T>({ delay: (error: Error) => (error instanceof PipeError ? of('at once') : throwError(() => error)) })

/** What a `Follower` needs from its application. */
export interface FollowerContext {
  readonly source: Pick<Source, 'isReady' | 'isStrict'>
  readonly time: SchedulerLike
  /** Whether the source has started shutting down. */
  readonly isEnding: () => boolean
  readonly violate: (law: Law, detail: string) => void
  /**
   * The application's subscriber. It's called with each emission's items after they've been checked, and may throw a
   * `PipeError`.
   */
  readonly onEmission: (items: readonly Item[]) => void
}

/** Maps each key to its item's id. We don't keep the items themselves, because the application tries to mutate them. */
type Ids = ReadonlyMap<string, string>

/**
 * How far a stream may lag behind a read. Reads reflect an expiry immediately, but streams wait for a timer whose delay
 * is rounded up to a whole millisecond.
 */
const deliveryMs = 2

/**
 * Subscribes to a stream and checks each emission against the source's reads. After a `PipeError`, it resubscribes and
 * starts over.
 */
export class Follower {
  readonly #unsubscribed = new Subject<void>()
  #hasCompleted = false
  /** The last state that the stream emitted, or the result of applying all its changes. */
  #shown = new Map<string, string>()
  #emissions = 0
  /** Whether the current subscription has received a state. */
  #hasState = false
  /** For a state stream, the sequence of distinct read results since subscribing. */
  #reads: Ids[] = []
  /** For each key, the index of the earliest read that future states may match. */
  readonly #earliestRead = new Map<string, number>()

  constructor(
    private readonly stream: Stream,
    private readonly context: FollowerContext,
  ) {}

  subscribe(): void {
    const { stream } = this
    if ('states$' in stream) this.#follow(stream.states$, (state) => this.#takeState(state))
    else this.#follow(stream.changes$, (change) => this.#takeChange(change))
  }

  /** Unsubscribes. This works even during the first emission, before `subscribe` has returned. */
  unsubscribe(): void {
    this.#unsubscribed.next()
  }

  /**
   * Records the current read. Call this before and after every write, because a state stream may emit a state that the
   * reads have already moved past.
   */
  noteRead(): void {
    if (!('states$' in this.stream)) return
    const ids = this.#read()
    const last = this.#reads.at(-1)
    if (last === undefined || differences(last, ids).length > 0) this.#reads.push(ids)
  }

  /**
   * Compares the stream with the reads, allowing time for pending emissions. Don't call this from inside a subscriber.
   */
  compare(): void {
    if (this.#lags().length === 0) return
    const emissions = this.#emissions
    // Wait two ticks, because after a pause the first may fire before other overdue work.
    const delivered$ = interval(deliveryMs, this.context.time).pipe(take(2), takeLast(1))
    delivered$.pipe(takeUntil(this.#unsubscribed)).subscribe(() => {
      if (this.#emissions === emissions) this.compareAtRest()
    })
  }

  /** Like `compare`, but checks immediately. Use it when no emission can be pending. */
  compareAtRest(): void {
    for (const lag of this.#lags()) this.#violate('states$' in this.stream ? laws.latest : laws.fold, lag)
  }

  /** Checks that the stream has completed. Call this after the source has stopped. */
  expectCompletion(): void {
    if (!this.#hasCompleted) this.#violate(laws.completion, 'it is still open')
  }

  #follow<T>(stream$: Observable<T>, next: (value: T) => void): void {
    const attempt$ = defer(() => {
      this.#startOver()
      return stream$.pipe(tap({ next, complete: () => this.#complete() }))
    })
    attempt$.pipe(retryPipeErrors(), takeUntil(this.#unsubscribed)).subscribe()
  }

  #startOver(): void {
    const beginsWithRead = 'changes$' in this.stream && this.stream.beginsWith === 'a read'
    this.#shown = beginsWithRead ? this.#read() : new Map<string, string>()
    this.#hasState = false
    this.#reads = []
    this.#earliestRead.clear()
    this.noteRead()
  }

  #lags(): string[] {
    if (this.#hasCompleted || !this.context.source.isReady()) return []
    if ('states$' in this.stream && !this.#hasState) return ['it has emitted nothing']
    const read = this.#read()
    return differences(this.#shown, read).map(
      (key) => `it shows ${this.#shown.get(key)} for ${key}, and a read ${read.get(key)}`,
    )
  }

  #takeState(state: State): void {
    this.noteRead()
    const ids = this.#idsOf(state)
    const keys = this.#hasState ? differences(this.#shown, ids) : [...ids.keys(), ...this.#reads[0]!.keys()]
    for (const key of new Set(keys)) this.#expectLaterRead(key, ids.get(key))
    this.#shown = ids
    this.#hasState = true
    this.#emissions += 1
    this.context.onEmission([...state.values()])
  }

  /** Checks that the values emitted for a key are a subsequence of the values read for it. */
  #expectLaterRead(key: string, id: string | undefined): void {
    const earliest = this.#earliestRead.get(key) ?? 0
    const index = this.#reads.findIndex((read, i) => i >= earliest && read.get(key) === id)
    if (index >= 0) this.#earliestRead.set(key, index)
    else this.#violate(laws.order, `it emits ${id} for ${key}, but a read has ${this.#reads.at(-1)!.get(key)}`)
  }

  #takeChange({ key, value, previous }: Change): void {
    const last = this.#shown.get(key)
    if (previous !== 'not told' && previous?.id !== last)
      this.#violate(laws.previous, `${key} had ${last}, but its change to ${value?.id} follows ${previous?.id}`)
    const items = [value, previous].filter((item) => typeof item === 'object')
    for (const item of items) this.#checkItem(key, item)
    if (value === undefined) this.#shown.delete(key)
    else this.#shown.set(key, value.id)
    this.#emissions += 1
    this.context.onEmission(items)
  }

  #complete(): void {
    this.#hasCompleted = true
    if (!this.context.isEnding()) this.#violate(laws.completion, 'it has completed while its source runs')
  }

  #read(): Map<string, string> {
    return this.#idsOf(this.stream.read())
  }

  #idsOf(state: State): Map<string, string> {
    const ids = new Map<string, string>()
    for (const [key, item] of state) {
      this.#checkItem(key, item)
      ids.set(key, item.id)
    }
    return ids
  }

  #checkItem(key: string, { id, tags, isDraft }: Item): void {
    if (isDraft === true && this.context.source.isStrict()) this.#violate(laws.refused, `${key} has the draft ${id}`)
    if (tags.length > 0) this.#violate(laws.immutable, `${id} under ${key} has the tag of a subscriber`)
  }

  #violate(law: Law, detail: string): void {
    this.context.violate(law, `${this.stream.name}: ${detail}`)
  }
}

/** One source's copy of a `Subject`. */
export interface Copy {
  readonly owner: string
  readonly isStrict: boolean
  readonly state: State
}

/**
 * Describes how the copies differ from the first non-strict one (or the first one, if all are strict). Strict copies
 * are expected to omit drafts.
 */
export const disagreements = (copies: readonly Copy[]): string[] => {
  const model = copies.find(({ isStrict }) => !isStrict) ?? copies[0]
  if (model === undefined) return []
  return copies.flatMap(({ owner, isStrict, state }) => {
    const visible = [...model.state].filter(([, { isDraft }]) => !(isStrict && isDraft === true))
    const expected = new Map(visible.map(([key, { id }]) => [key, id]))
    const ids = new Map([...state].map(([key, { id }]) => [key, id]))
    return differences(expected, ids).map(
      (key) => `${owner} has ${ids.get(key)} for ${key}, and ${model.owner} has ${expected.get(key)}`,
    )
  })
}

/** Returns the keys whose items differ. */
const differences = (one: Ids, other: Ids): string[] => [
  ...[...one.keys()].filter((key) => one.get(key) !== other.get(key)),
  ...[...other.keys()].filter((key) => !one.has(key)),
]
