import { type SchedulerLike, Subscription } from 'rxjs'
import type { History } from '../../history.js'
import { seconds } from '../../report.js'
import { Follower, type FollowerContext, PipeError } from './laws.js'
import { type Item, type Key, keys, type Source, type Stream } from './source.js'

/** Where a `User` runs: a process, an observer or a browser. */
export interface Place {
  readonly id: string
  readonly time: SchedulerLike
  /** Whether its sources have started shutting down. */
  readonly isEnding: () => boolean
  /** Pauses the process for the given time. Omitted if it can't be paused. */
  readonly pause?: ((durationMs: number) => void) | undefined
}

/** The TTLs to choose from. The shortest expires between two actions, and the longest outlasts a restart. */
const ttlsMs = [200, 200, 1000, 8000]

/**
 * The length of a pause that spans an expiry. It lets the user's timers run after the value expires but before the
 * library's timer fires.
 */
const shortPauseMs = 20

/** The maximum number of temporary subscriptions, in addition to the permanent ones. */
const maxFollowers = 4

/**
 * Simulates application code that uses one source at random, including from inside subscribers and just as values
 * expire.
 */
export class User {
  /** The permanent subscriptions, one per stream. */
  readonly #lasting: Follower[] = []
  readonly #passing: Follower[] = []
  readonly #timers = new Subscription()
  readonly #context: FollowerContext
  /**
   * How many more times a subscriber may act. Each write reaches many subscribers, so without a limit the writes would
   * snowball.
   */
  #reactions = 0
  #writes = 0
  #readAtMs = -Infinity

  constructor(
    private readonly history: History,
    readonly place: Place,
    readonly source: Source,
  ) {
    this.#context = {
      source,
      time: place.time,
      isEnding: place.isEnding,
      violate: (law, detail) => history.violate(`${source.name}: ${law}`, `${this.#where()} ${detail}`),
      onEmission: (items) => this.#onEmission(items),
    }
    for (const stream of source.streams) if (this.#canFollow(stream)) this.#follow(stream, this.#lasting, this.#context)
  }

  act(): void {
    this.#compare()
    this.#reactions = 1
    this.#actOn(this.history.dice.one(keys))
  }

  /** Performs several random actions on one key. Called from inside a subscriber. */
  react(key: Key): void {
    if (!this.#isActive) return
    this.history.count(`${this.source.name}: subscribers that act`)
    this.#noteReads()
    for (let count = this.history.dice.between(1, 4); count > 0; count--) this.#actOn(key)
  }

  /**
   * Records a read for every follower if time has advanced. Once any read finds a value expired, every stream may emit
   * that state, so all followers need to know about it.
   */
  noteExpiries(): void {
    if (this.#readAtMs < this.history.nowMs) this.#noteReads()
  }

  /** Compares every stream with the reads. Call this after the cluster has settled. */
  compareAtRest(): void {
    for (const follower of this.#followers) follower.compareAtRest()
  }

  /** Checks that every stream has completed, and unsubscribes. Call this after the source has stopped. */
  end(): void {
    this.#timers.unsubscribe()
    for (const follower of this.#followers) {
      follower.expectCompletion()
      follower.unsubscribe()
    }
  }

  get #followers(): Follower[] {
    return [...this.#lasting, ...this.#passing]
  }

  get #isActive(): boolean {
    return this.history.quietMs === Infinity && !this.place.isEnding()
  }

  #actOn(key: Key): void {
    const { dice } = this.history
    const action = dice.one(['set', 'set', 'set', 'delete', 'subscribe', 'subscribe', 'unsubscribe'] as const)
    if (!this.#isActive) return
    if (action === 'set') this.#set(key)
    else if (action === 'delete') this.#write(key, undefined)
    else if (action === 'subscribe') this.#subscribe()
    else this.#unsubscribe()
  }

  #onEmission(items: readonly Item[]): void {
    const { history } = this
    history.count(`${this.source.name}: emissions`)
    this.noteExpiries()
    if (history.dice.chance(0.02)) items.forEach(tryToChange)
    if (this.#reactions === 0 || !history.dice.chance(0.2)) return
    this.#reactions -= 1
    this.react(history.dice.one(keys))
  }

  #set(key: Key): void {
    if (this.source.write === undefined) return
    const { dice } = this.history
    this.#writes += 1
    const item: Item = {
      id: `${this.place.id}/${this.source.name}/${this.#writes}`,
      tags: [],
      ...(dice.chance(0.5) && { ttlMs: dice.one(ttlsMs) }),
      ...(!this.source.isStrict() && dice.chance(0.15) && { isDraft: true }),
    }
    if (item.ttlMs !== undefined && dice.chance(0.5)) this.#refillAtExpiry(key, item, item.ttlMs)
    this.#write(key, item)
  }

  /** Mimics a cache miss: just as the value expires, it may subscribe and write an equal value. */
  #refillAtExpiry(key: Key, item: Item, ttlMs: number): void {
    const { dice } = this.history
    const { time, pause } = this.place
    const refill = (): void => {
      if (!this.#isActive) return
      this.history.count(`${this.source.name}: equal values at an expiry`)
      if (dice.chance(0.7)) this.#subscribe()
      if (dice.chance(0.7)) this.#write(key, item)
      this.#compare()
    }
    const pauses = pause !== undefined && dice.chance(0.5)
    if (pauses) this.#timers.add(time.schedule(() => pause(shortPauseMs), ttlMs - shortPauseMs / 2))
    this.#timers.add(time.schedule(refill, pauses ? ttlMs - shortPauseMs / 4 : ttlMs))
  }

  #write(key: Key, item: Item | undefined): void {
    if (this.source.write === undefined) return
    this.#trace(item === undefined ? `deletes ${key}` : `sets ${key} to ${JSON.stringify(item)}`)
    this.source.write(key, item && { ...item, tags: [] })
    this.#noteReads()
  }

  #subscribe(): void {
    const stream = this.history.dice.one(this.source.streams)
    if (!this.#canFollow(stream)) return
    if (this.#passing.length >= maxFollowers) this.#unsubscribe()
    this.noteExpiries()
    this.#trace(`subscribes to ${stream.name}`)
    this.#follow(stream, this.#passing, this.history.dice.chance(0.5) ? this.#failingContext() : this.#context)
  }

  /**
   * Returns a context whose subscriber throws up to three times. Without a limit, a stream with many initial values
   * might never get past them.
   */
  #failingContext(): FollowerContext {
    let errorsLeft = 3
    const onEmission = (items: readonly Item[]): void => {
      this.#onEmission(items)
      if (errorsLeft === 0 || !this.#isActive || !this.history.dice.chance(0.2)) return
      errorsLeft -= 1
      this.history.count(`${this.source.name}: pipes that subscribe again`)
      this.#trace('throws in a pipe, which subscribes again')
      throw new PipeError()
    }
    return { ...this.#context, onEmission }
  }

  #unsubscribe(): void {
    const [follower] = this.#passing.splice(this.history.dice.between(0, this.#passing.length - 1), 1)
    follower?.unsubscribe()
  }

  /**
   * Checks whether a stream can be followed yet. One that continues from a read can't until the source is ready,
   * because reads may change without an event until then.
   */
  #canFollow(stream: Stream): boolean {
    return 'states$' in stream || stream.beginsWith === 'the current values' || this.source.isReady()
  }

  /** Adds a follower to `list` before subscribing it, because its first emission may already trigger writes. */
  #follow(stream: Stream, list: Follower[], context: FollowerContext): void {
    const follower = new Follower(stream, context)
    list.push(follower)
    follower.subscribe()
  }

  #compare(): void {
    this.noteExpiries()
    for (const follower of this.#followers) follower.compare()
  }

  #noteReads(): void {
    this.#readAtMs = this.history.nowMs
    for (const follower of this.#followers) follower.noteRead()
  }

  #trace(text: string): void {
    this.history.trace(this.place, `(${this.source.name}) ${text}`)
  }

  #where(): string {
    return `${this.place.id} at ${seconds(this.history.nowMs)},`
  }
}

/** Tries to mutate an item. A source may protect itself either by freezing its values or by handing out copies. */
const tryToChange = ({ tags }: Item): void => {
  if (!Object.isFrozen(tags)) tags.push('changed')
}
