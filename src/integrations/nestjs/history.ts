import { type Observable, Subscription } from 'rxjs'
import type { MembershipEvent, UnknownValues, Update } from '../../gossip/index.js'

export type ClusterEvent = Update<UnknownValues> | MembershipEvent

/** How many changes a history keeps one by one, at least. A peer's arrival and a key's first value don't count. */
export const maxChanges = 10_000

/**
 * Records a stream of cluster events until someone listens, then passes them on in order.
 *
 * Its size is bounded by the cluster's state: once changes make up most of a long history, we replace it with a summary
 * that leads to the same state.
 */
export class History<E extends ClusterEvent> {
  /** Whether the listener will miss events that it wants. */
  isSummarized = false
  #events: E[] = []
  #changes = 0
  /** The index of the next event to play. */
  #position = 0
  #listener: ((event: E) => void) | undefined
  readonly #recording = new Subscription(() => {
    this.#events = []
  })

  /** @param findWatched Returns a test for the updates that the listener will want. Others are summarized first. */
  constructor(private readonly findWatched: () => (event: E) => boolean = () => () => true) {}

  /** The events that haven't been played. */
  get events(): readonly E[] {
    return this.#events.slice(this.#position)
  }

  record(events$: Observable<E>): void {
    if (!this.#recording.closed) this.#recording.add(events$.subscribe((event) => this.#add(event)))
  }

  /**
   * Plays up to `count` events, and returns whether any remain. From then on, each new event plays one more, so the
   * history can't grow. Once it's empty, new events pass straight through.
   */
  play(listener: (event: E) => void, count: number): boolean {
    this.#listener = listener
    for (let played = 0; played < count && this.#position < this.#events.length; played++) {
      listener(this.#events[this.#position++] as E)
    }
    if (this.#position < this.#events.length) return true
    this.#events = []
    this.#position = 0
    return false
  }

  /** Stops recording and playing, and forgets the events. */
  close(): void {
    this.#recording.unsubscribe()
  }

  #add(event: E): void {
    this.#events.push(event)
    if (this.#listener !== undefined) return void this.play(this.#listener, 1)
    if (isChange(event)) this.#changes += 1
    if (this.#changes > 2 * this.#limit) this.#shorten()
  }

  /** Grows with the history, so that a large state isn't reread too often. */
  get #limit(): number {
    return Math.max(maxChanges, this.#events.length / 4)
  }

  #shorten(): void {
    const isWatched = this.findWatched()
    this.#events = summaryOf(this.#events, (event) => !('key' in event) || isWatched(event))
    this.#changes = this.#events.filter(isChange).length
    if (this.#changes <= this.#limit) return
    this.#events = summaryOf(this.#events, () => false)
    this.#changes = 0
    this.isSummarized = true
  }
}

const isChange = (event: ClusterEvent): boolean =>
  event.kind === 'set' ? event.previous !== undefined : event.kind !== 'joined'

/**
 * Keeps the current value of each key, the last event of each kind for each peer that's still known, and any events that
 * are spared, in order.
 */
const summaryOf = <E extends ClusterEvent>(events: readonly E[], isSpared: (event: E) => boolean): E[] => {
  const seen = new Set<string>()
  const forgotten = new Set<string>()
  const kept: E[] = []
  for (const event of events.toReversed()) {
    if (isSpared(event)) {
      kept.push(event)
      continue
    }
    const subject = JSON.stringify('key' in event ? [event.peer, 'key', event.key] : [event.peer, event.kind])
    if (event.kind === 'forgotten') forgotten.add(event.peer)
    if (forgotten.has(event.peer) || seen.has(subject)) continue
    seen.add(subject)
    if (event.kind === 'set') kept.push({ ...event, previous: undefined })
    else if (!('key' in event)) kept.push(event)
  }
  return kept.reverse()
}
