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

  constructor(private readonly decode?: Decode) {}

  /** Applies a message, freezing it because all components share its values, members and events. */
  receive(message: ClusterFeedMessage, nowMs: number): void {
    deepFreeze(message as unknown as Json)
    const unfinished = message.kind === 'all' ? undefined : this.#unfinished
    const state = applyMessage(this.#shown.value, message, nowMs, unfinished, this.decode)
    this.#unfinished = message.hasMore === true ? state : undefined
    if (this.#unfinished === undefined) this.#shown.next(state)
  }

  clear(): void {
    this.#shown.next(emptyState)
  }

  close(): void {
    this.#shown.complete()
  }
}
