/** How the processes of an entity type call each other. docs/internals/how-a-store-commits.md explains the calls. */
import * as t from 'io-ts'
import { StateUpdate } from './patches.js'
import { Process } from './process.js'

/**
 * A batch is full when its strings reach this length, in characters. Requests that grew with the backlog would delay
 * all other requests, and so make the backlog grow further.
 */
export const fullBatchLength = 64 * 1024

/** Payloads are plain JSON, so the guard of an io-ts codec is enough. It costs less CPU than `decode`. */
interface Guard<T> {
  readonly is: (json: unknown) => json is T
}

/** A kind of request, stream or RPC. Each side checks the payloads that it receives. */
export interface Topic<Request = unknown, Response = unknown> {
  readonly name: string
  readonly request: Guard<Request>
  readonly response: Guard<Response>
}

export type RequestOf<T> = T extends Topic<infer Request> ? Request : never
export type ResponseOf<T> = T extends Topic<unknown, infer Response> ? Response : never

/** The outcome of an RPC. */
export type Answer<T> =
  | { readonly kind: 'done'; readonly response: T }
  /** The RPC has had no effect, and never will. */
  | { readonly kind: 'refused' }
  /** The RPC may have had an effect. */
  | { readonly kind: 'inDoubt' }
  /** Like `inDoubt`, and the receiver ended or became unreachable while it handled the RPC. */
  | { readonly kind: 'gone' }

export const refused: Answer<never> = { kind: 'refused' }
export const inDoubt: Answer<never> = { kind: 'inDoubt' }

/** The codec of a read-only object with required and optional properties. */
// eslint-disable-next-line @typescript-eslint/no-generated-empty-object-type -- by default, no property is optional
export const struct = <Required extends t.Props, Optional extends t.Props = Record<never, never>>(
  required: Required,
  optional?: Optional,
) => {
  const codec: unknown = optional ? t.intersection([t.type(required), t.partial(optional)]) : t.type(required)
  return codec as t.Type<
    { readonly [K in keyof Required]: t.TypeOf<Required[K]> } & {
      readonly [K in keyof Optional]?: t.TypeOf<Optional[K]> | undefined
    }
  >
}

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
  isFailingRow: t.boolean,
  /** If the batch waits longer than this for a turn, its commands would probably time out during the save. */
  maxWaitMs: t.number,
})
export type Submission = t.TypeOf<typeof Submission>

/** The store has failed, and has not written the batch unless `isInDoubt`. */
const StoreFailure = struct({
  kind: t.literal('store-failed'),
  reason: t.string,
  isInDoubt: t.boolean,
  /** Whether this row may have caused the failure. That is false for a timeout in the queue, and for a conflict. */
  isFailingRow: t.boolean,
  /** Whether the database refuses the contents of this very row, so that a retry is useless. */
  isPermanent: t.boolean,
})
export type StoreFailure = t.TypeOf<typeof StoreFailure>

const SubmitResponse = t.union([
  /** The JSON of a `Result[]`, for the first commands of the batch. The others have not been applied. */
  struct({ kind: t.literal('results'), results: t.string }),
  /** The row no longer knows whether it has applied a batch with a number up to `watermark`. This attempt has not been applied. */
  struct({ kind: t.literal('too-old'), watermark: t.number }),
  /** The receiver's release lacks a command of the batch. Nothing was applied, and the caller should run the batch itself. */
  struct({ kind: t.literal('unknown-command') }),
  /** The store has failed for this entity before. The caller must send the batch again, with `isFailingRow`. */
  struct({ kind: t.literal('failing-row') }),
  /** The store works, but the batch has waited too long for a turn. It was not applied. */
  struct({ kind: t.literal('busy') }),
  StoreFailure,
])
export type SubmitResponse = t.TypeOf<typeof SubmitResponse>

export const submitRpc = { name: 'submit', request: Submission, response: SubmitResponse } satisfies Topic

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
} satisfies Topic

/** A stream of the committed states of the entity with this id. The first state is never a patch. The stream ends after a failure. */
export const followTopic = {
  name: 'follow',
  request: t.string,
  response: t.union([struct({ kind: t.literal('state'), update: StateUpdate }), StoreFailure]),
} satisfies Topic
