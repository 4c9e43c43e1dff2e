import type { StoreFailure, Submission, SubmitResponse } from '../cluster/rpcs.js'
import { noRow, type Row } from '../rows/row.js'
import type { SystemCommand } from '../runtime/system-commands.js'

/** The cached row and the request queue of one entity on this process. The row in the store is authoritative. */
export class CacheEntry {
  /** The row as this process has last seen it. Another process may have changed it since. */
  row: Row | undefined
  /** The row as this process has last saved it, or `noRow`. Only that version is known to be durable. */
  savedRow: Pick<Row, 'version' | 'revision'> = noRow
  /** The requests for the next turn. */
  requests: TurnRequest[] = []
  /**
   * The method of the store that has failed for this entity and has not succeeded since. The row may be the cause, so
   * the entity is kept apart from healthy ones.
   */
  failingIn: 'load' | 'save' | undefined
  /** Set while the database refuses the due work of the row. Polls cause no turn before `untilMs`, a time of the scheduler. */
  backoff: { readonly failures: number; readonly untilMs: number } | undefined
  /** Whether the entity has had a command. Only commands profit from the cache, because each read checks the store. */
  hasHadCommand = false
  /** The last committed state, which all subscribers have. */
  publishedState: string | null = null
  /** When the last request arrived, in the time of the scheduler. */
  usedMs = 0

  constructor(readonly id: string) {}
}

/** A request for a turn. Without a command it is a read, which runs the due timers and checks that the row is current. */
export interface TurnRequest {
  readonly batch: Submission | undefined
  /** An idempotent command of this process, in place of a batch. */
  readonly localCommand?: SystemCommand | undefined
  /** Is called once. */
  readonly respond: (response: TurnResponse) => void
  /** When the request arrived, in the time of the scheduler. */
  readonly sinceMs: number
  conflicts: number
  /**
   * Whether a save that has reported a conflict may have written the batch. That happens if a database client resends the
   * save after a lost reply. The next load shows the outcome.
   */
  isInDoubt?: boolean
}

export const failRequest = (request: TurnRequest, failure: StoreFailure): void =>
  request.respond(request.isInDoubt === true ? { ...failure, isInDoubt: true } : failure)

export type TurnResponse = SubmitResponse | ReadResponse

export type ReadResponse = { readonly kind: 'read' } | StoreFailure
