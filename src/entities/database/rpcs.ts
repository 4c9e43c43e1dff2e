/** The RPCs of the database backend. docs/internals/how-a-store-commits.md explains them. */
import type { StateUpdate } from '../runtime/patches.js'
import type { Process } from '../cluster/replica-set.js'

/**
 * A batch of one caller's commands for one entity. The caller retries it until it has the results, and only then sends
 * the next.
 */
export interface Submission {
  readonly id: string
  readonly caller: Process
  /** Rises with each batch of the caller, and is at least its wall clock in microseconds. */
  readonly number: number
  /** Each is an encoded `Call`. */
  readonly calls: readonly string[]
  /** Whether an earlier attempt may have been applied, or still may be. */
  readonly isRetry: boolean
  /** Whether the caller could serve the batch itself. */
  readonly canServe: boolean
  /** Whether the store has failed for this entity. Such a batch shares neither its request nor its save with others. */
  readonly isSuspect: boolean
}

/** The store has failed, and has not written the batch unless `isInDoubt`. */
export interface StoreFailure {
  readonly kind: 'store-failed'
  readonly reason: string
  readonly isInDoubt: boolean
  /** Whether this row may have caused the failure. That is false for a timeout in the queue, and for a conflict. */
  readonly isSuspect: boolean
}

export type SubmitResponse =
  /** The JSON of a `Result[]`, for the first commands of the batch. The others have not been applied. */
  | { readonly kind: 'results'; readonly results: string }
  /** The row no longer knows whether it has applied a batch with a number up to `watermark`. This attempt has not been applied. */
  | { readonly kind: 'too-old'; readonly watermark: number }
  /** The receiver's release lacks a command of the batch. Nothing was applied, and the caller should run the batch itself. */
  | { readonly kind: 'unknown-command' }
  /** The store has failed for this entity before. The caller must send the batch again, with `isSuspect`. */
  | { readonly kind: 'suspect' }
  | StoreFailure

/** The RPCs that `RpcBatcher` sends. */
export interface DatabaseRpcs {
  submit: { request: Submission; response: SubmitResponse }
  /** Asks for a turn of the entity with this id, whose row the sender has found due. */
  wake: { request: string; response: { readonly wasDue: boolean } }
}

export interface DatabaseTopics {
  /** A stream of the committed states of the entity with this id. The first one is whole. It ends after a failure. */
  follow: { request: string; response: { readonly kind: 'state'; readonly update: StateUpdate } | StoreFailure }
}
