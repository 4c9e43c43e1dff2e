import type { RemoteError } from '../../lib/call-error.js'

/** An event that was given up, or a timer that is quarantined. It stays until you retry or discard it. */
export interface DeadLetter<E = { readonly kind: string }> {
  /** Identifies the dead letter. For an event, it is the `key` that its handler got. */
  readonly key: string
  /** The id of the entity. */
  readonly id: string
  /** Orders the dead letters of an entity. For an event, it is the `sequence` that its handler got. */
  readonly sequence: number
  /** The kind of the event, or the name of the timer. */
  readonly kind: string
  /** The event as its command emitted it. `undefined` for a timer. */
  readonly event: E | undefined
  /**
   * - `refused`: the handler has thrown a `Refusal`.
   * - `failed`: the last attempt that the option `retry` allows has failed.
   * - `quarantined`: several processes were lost while they ran it, so it probably crashes them.
   */
  readonly reason: 'refused' | 'failed' | 'quarantined'
  /** The last error. Its message is cut after 1,000 characters, and `data` is left out unless it is JSON of at most that length. */
  readonly error: RemoteError
  readonly attempts: number
  /** When it was given up, in Unix ms. */
  readonly atMs: number
}

/** The dead-letter queue of an entity type. All nodes see the same queue. Each method fails with an `EntityError`. */
export interface DeadLetters<E = { readonly kind: string }> {
  /**
   * Each dead letter that exists throughout the iteration, once, in the order of `sequence`. It reads all of them before it
   * yields the first.
   *
   * @example for await (const { id, kind, error } of orders.deadLetters.list()) console.log(id, kind, error.message)
   */
  list(): AsyncIterable<DeadLetter<E>>
  /**
   * Puts the event at the end of its entity's outbox, or lets the timer run again, and removes the dead letter. The event
   * keeps its `key` and its `sequence`, and starts again at attempt 1 with `isReplay`. The call does not wait for the handler.
   *
   * @returns `false` if there is no such dead letter, or another call is retrying it.
   */
  retry(key: string): Promise<boolean>
  /**
   * Removes a dead letter. A quarantined timer then stays suspended until a command changes its time.
   *
   * @returns `false` if there is no such dead letter, or another call is retrying it.
   */
  discard(key: string): Promise<boolean>
}
