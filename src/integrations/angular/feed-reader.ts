import { BehaviorSubject } from 'rxjs'
import type { ClusterFeedMessage } from '../../gossip/feed/message.js'
import { deepFreeze, type Json } from '../../lib/pure/json.js'
import { applyMessage, type Decode, emptyState, type FeedState } from './feed-state.js'

/**
 * Turns feed messages into states to render. Never expires values itself, since only the server knows whether they were
 * renewed.
 */
export class FeedReader {
  readonly #shown = new BehaviorSubject(emptyState)
  readonly state$ = this.#shown.asObservable()
  /** The intermediate state during a multi-part message. Never rendered. */
  #unfinished: FeedState | undefined
  #isOutdated = false

  constructor(private readonly decode?: Decode) {}

  /** Applies a message, freezing it because all components share its values, members and events. */
  receive(message: ClusterFeedMessage, nowMs: number): void {
    deepFreeze(message as unknown as Json)
    const beforeSnapshot = this.#isOutdated ? emptyState : undefined
    const unfinished = message.kind === 'all' ? beforeSnapshot : this.#unfinished
    const state = applyMessage(this.#shown.value, message, nowMs, unfinished, this.decode)
    this.#unfinished = message.hasMore === true ? state : undefined
    if (this.#unfinished !== undefined) return
    this.#isOutdated = false
    this.#shown.next(state)
  }

  /** Whether `markOutdated` was called since the last complete message. */
  get isOutdated(): boolean {
    return this.#isOutdated
  }

  /** Keeps showing the current state, but won't use it to fill in the next snapshot's incomplete maps and lists. */
  markOutdated(): void {
    this.#isOutdated = true
  }

  clear(): void {
    this.#isOutdated = false
    this.#shown.next(emptyState)
  }

  close(): void {
    this.#shown.complete()
  }
}
