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

/** An error that the application throws on purpose inside a pipe. */
export class PipeError extends Error {}

/** Subscribes again at once after a `PipeError`. Any other error is a fault, and passes. */
export const retryPipeErrors = <T>() =>
  retry<T>({ delay: (error: Error) => (error instanceof PipeError ? of('at once') : throwError(() => error)) })

/** What a follower needs from its application. */
export interface FollowerContext {
  readonly source: Pick<Source, 'isReady' | 'isStrict'>
  readonly time: SchedulerLike
  /** Whether the source has begun to shut down. */
  readonly isEnding: () => boolean
  readonly violate: (law: Law, detail: string) => void
  /** The subscriber of the application. It runs after the checks of an emission, and gets its items. It may throw a `PipeError`. */
  readonly onEmission: (items: readonly Item[]) => void
}

/** The id of the item of each key. The follower keeps no item, because the application tries to change them. */
type Ids = ReadonlyMap<string, string>

/** A read shows an expiry at once, and a stream at its timer, whose delay is rounded up to a millisecond. */
const deliveryMs = 2

/** One pipe on a stream, which checks each emission against the reads. After a `PipeError`, it subscribes again and starts over. */
export class Follower {
  readonly #unsubscribed = new Subject<void>()
  #hasCompleted = false
  /** The last state that the stream has emitted, or the fold of its changes. */
  #shown = new Map<string, string>()
  #emissions = 0
  /** Whether the current subscription has got a state. */
  #hasState = false
  /** For a stream of state: the different results of the reads since the subscription. */
  #reads: Ids[] = []
  /** For each key, the index of the earliest read that a later state may show. */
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

  /** It also works inside the first emission, before `subscribe` has returned. */
  unsubscribe(): void {
    this.#unsubscribed.next()
  }

  /** Call it before and after each write, because a stream of state may emit a state after the reads have moved on. */
  noteRead(): void {
    if (!('states$' in this.stream)) return
    const ids = this.#read()
    const last = this.#reads.at(-1)
    if (last === undefined || differences(last, ids).length > 0) this.#reads.push(ids)
  }

  /** Compares the stream with the reads. Call it outside of all subscribers. */
  compare(): void {
    if (this.#lags().length === 0) return
    const emissions = this.#emissions
    // After a pause, the first of the two timers may run before other work that has waited.
    const delivered$ = interval(deliveryMs, this.context.time).pipe(take(2), takeLast(1))
    delivered$.pipe(takeUntil(this.#unsubscribed)).subscribe(() => {
      if (this.#emissions === emissions) this.compareAtRest()
    })
  }

  /** Like `compare`, if no delivery can be due. */
  compareAtRest(): void {
    for (const lag of this.#lags()) this.#violate('states$' in this.stream ? laws.latest : laws.fold, lag)
  }

  /** Call it when the source has ended. */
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

  /** The values that the stream shows for a key must be a subsequence of those that the reads have shown. */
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

/** What one source holds of a subject. */
export interface Copy {
  readonly owner: string
  readonly isStrict: boolean
  readonly state: State
}

/** How the copies differ from the first complete one. A strict copy is complete without the drafts. */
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

/** The keys whose items differ. */
const differences = (one: Ids, other: Ids): string[] => [
  ...[...one.keys()].filter((key) => one.get(key) !== other.get(key)),
  ...[...other.keys()].filter((key) => !one.has(key)),
]
