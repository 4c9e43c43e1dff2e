import type { Sender } from './messages/message.js'

/** Whether this process may use its name. `joining/name-claim.ts` has the rules. */
export class NameClaim {
  /** Whether other nodes know this process. */
  isEstablished = false
  /** An earlier process that may still hold the name. We withhold our values until that's settled. */
  incumbent: Sender | undefined
  /** The times we recently raised our generation, on the monotonic clock. */
  raisesMs: readonly number[] = []
  /** Whether we've given up the name to another process. If so, all further input is ignored. */
  hasYielded = false
}
