/** The RPCs of the database backend. docs/internals/how-a-store-commits.md explains them. */
import * as t from 'io-ts'
import { StateUpdate } from '../runtime/patches.js'
import { Process } from '../cluster/replica-set.js'
import { commandDelayMs, type Rpc, struct, type Topic } from '../cluster/rpcs.js'

/**
 * A batch of one caller's commands for one entity. The caller retries it until it has the results, and only then sends
 * the next.
 */
const Submission = struct({
  id: t.string,
  caller: Process,
  /** Rises with each batch of the caller, and is at least its wall clock in microseconds. */
  number: t.number,
  /** Each is an encoded `CommandCall`. */
  calls: t.readonlyArray(t.string),
  /** Whether an earlier attempt may have been applied, or still may be. */
  isRetry: t.boolean,
  /** Whether the caller could serve the batch itself. */
  canServe: t.boolean,
  /** Whether the store has failed for this entity. Such a batch shares neither its request nor its save with others. */
  isSuspect: t.boolean,
})
export type Submission = t.TypeOf<typeof Submission>

/** The store has failed, and has not written the batch unless `isInDoubt`. */
const StoreFailure = struct({
  kind: t.literal('store-failed'),
  reason: t.string,
  isInDoubt: t.boolean,
  /** Whether this row may have caused the failure. That is false for a timeout in the queue, and for a conflict. */
  isSuspect: t.boolean,
})
export type StoreFailure = t.TypeOf<typeof StoreFailure>

const SubmitResponse = t.union([
  /** The JSON of a `Result[]`, for the first commands of the batch. The others have not been applied. */
  struct({ kind: t.literal('results'), results: t.string }),
  /** The row no longer knows whether it has applied a batch with a number up to `watermark`. This attempt has not been applied. */
  struct({ kind: t.literal('too-old'), watermark: t.number }),
  /** The receiver's release lacks a command of the batch. Nothing was applied, and the caller should run the batch itself. */
  struct({ kind: t.literal('unknown-command') }),
  /** The store has failed for this entity before. The caller must send the batch again, with `isSuspect`. */
  struct({ kind: t.literal('suspect') }),
  StoreFailure,
])
export type SubmitResponse = t.TypeOf<typeof SubmitResponse>

export const submitRpc = {
  name: 'submit',
  request: Submission,
  response: SubmitResponse,
  maxDelayMs: commandDelayMs,
} satisfies Rpc

const WakeOutcome = t.keyof({
  /** The row has been written. */
  served: null,
  /** The receiver has the event in its queue, or has no room or no handler for it. */
  queued: null,
  /** A turn has changed nothing, for example because the row is not due by the receiver's clock. */
  stuck: null,
})
export type WakeOutcome = t.TypeOf<typeof WakeOutcome>

/** Asks for a turn of an entity whose row the sender has found due. `eventKind` names the queue, as in a `DueRow`. */
export const wakeRpc = {
  name: 'wake',
  request: struct({ id: t.string, eventKind: t.union([t.string, t.null]) }),
  response: WakeOutcome,
  maxDelayMs: commandDelayMs,
} satisfies Rpc

/** A stream of the committed states of the entity with this id. The first state is never a patch. The stream ends after a failure. */
export const followTopic = {
  name: 'follow',
  request: t.string,
  response: t.union([struct({ kind: t.literal('state'), update: StateUpdate }), StoreFailure]),
} satisfies Topic
