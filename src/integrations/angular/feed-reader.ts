import { BehaviorSubject } from 'rxjs'
import type { ClusterFeedMessage } from '../../gossip/feed/message.js'
import { deepFreeze, type Json } from '../../lib/pure/json.js'
import { applyMessage, type Decode, emptyState, type FeedState } from './feed-state.js'

/** Turns the messages of a feed into the states that a page shows. It expires nothing: only the server knows whether a renewal has come. */
export class FeedReader {
  readonly #shown = new BehaviorSubject(emptyState)
  readonly state$ = this.#shown.asObservable()
  /** The state after a message that the next one continues. The page never shows it. */
  #unfinished: FeedState | undefined

  constructor(private readonly decode?: Decode) {}

  /** Freezes the message, because all components of the page share its values, members and events. */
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
