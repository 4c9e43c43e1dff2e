import { filter, Observable } from 'rxjs'
import { backoffMs } from '../../../lib/pure/backoff.js'
import type { PendingCommand } from './command-request.js'
import type { EntitiesContext } from '../context.js'
import type { AnswerTo } from '../cluster/rpc-batcher.js'
import type { FailureDetails, Result } from '../runtime/commands.js'
import { type Answer, inDoubt, refused, type StoreFailure, submitRpc } from '../cluster/rpcs.js'
import type { Process } from '../cluster/process.js'
import { answerWithinMsOf } from '../rows/database.js'

/** A batch that the client has sent, and whose results it still needs. */
export interface OpenBatch {
  readonly number: number
  readonly commands: readonly PendingCommand[]
  /** The total length of its commands, in characters. */
  readonly length: number
  /** Whether it had no room for all waiting commands. */
  readonly isFull: boolean
  /** Whether an earlier attempt may have been applied, or still may be. */
  isInDoubt: boolean
  /** The owners that have crashed or become unreachable during an attempt. */
  readonly goneOwners: Process[]
}

/** The results may cover only the first commands of the batch. `failure` is set if the store has been failing for long. */
export type BatchResponse = Answer<readonly Result[]> & { readonly failure?: FailureDetails }

/** Numbers the batches of one caller. A row refuses numbers up to its watermark, which all callers share, so they follow the clock. */
export class BatchNumbers {
  #last = 0

  constructor(private readonly clock: EntitiesContext['clock']) {}

  next(): number {
    this.#last = Math.max(this.#last + 1, Math.floor(this.clock().wallMs) * 1000)
    return this.#last
  }

  skipPast(watermark: number): void {
    this.#last = Math.max(this.#last, watermark)
  }
}

const retryBackoff = { firstMs: 16, maxMs: 1024 }
/**
 * A command fails with `STORE_FAILED` only after the store has been failing for this fraction of `timeoutMs`. Otherwise
 * one failure would end a command that was late for another reason.
 */
const minOutageShare = 1 / 6
/** Behind a slow store, a command stops waiting for a turn when only this fraction of its timeout is left for the save. */
const saveShare = 1 / 6

/** The failures of the store since the last results. The times are those of the scheduler. */
interface Outage {
  readonly firstMs: number
  readonly lastMs: number
  /** The longest time between two consecutive failures. */
  readonly longestGapMs: number
}

const outcomeUnknown: FailureDetails = {
  code: 'OUTCOME_UNKNOWN',
  cause: 'its row no longer knows whether an earlier attempt was applied',
}

const storeFailed = (reason: string): FailureDetails => ({
  code: 'STORE_FAILED',
  cause: `${reason}; it was not applied`,
})

/**
 * Routes this process's commands for one entity. After a failure, the attempts alternate between the owner and a
 * substitute. A slow owner is not replaced, because two processes that write one row cause conflicts.
 */
export class EntityRoute {
  /** The number of consecutive failed attempts. */
  #failures = 0
  /** The process that received the last failed attempt. */
  #failedAt: Process | undefined
  #outage: Outage | undefined
  #isFailingRow = false

  constructor(
    private readonly id: string,
    private readonly numbers: BatchNumbers,
    private readonly context: EntitiesContext,
  ) {}

  /** Emits the process for the next attempt, and completes. */
  nextTarget$(): Observable<Process> {
    const { placement, scheduler, random } = this.context
    const failures = this.#failures
    // The first retry goes to another process, so it need not wait.
    const pauseMs = failures < 2 ? 0 : backoffMs(failures - 1, retryBackoff, random)
    // Even a first attempt waits for the next tick, so that the commands of one tick share a save.
    // Each batch passes here, so the usual case uses no operators.
    return new Observable((subscriber) => {
      const choose = (owner: Process): void => {
        subscriber.next(this.#processAfter(owner))
        subscriber.complete()
      }
      return scheduler.schedule(() => {
        const owner = placement.ownerOf(this.id)
        if (owner === undefined) subscriber.add(placement.ownerOf$(this.id).pipe(filter(Boolean)).subscribe(choose))
        else choose(owner)
      }, pauseMs)
    })
  }

  /** Calls `respond` once, asynchronously. */
  send(process: Process, batch: OpenBatch, respond: (answer: BatchResponse) => void): void {
    const { id } = this
    const { placement, rpcs } = this.context
    const isFailingRow = this.#isFailingRow
    const submission = {
      id,
      caller: placement.self,
      number: batch.number,
      calls: batch.commands.map(({ json }) => json),
      isRetry: batch.isInDoubt,
      canServe: placement.isSelfLive,
      isFailingRow,
      maxWaitMs: this.#maxWaitMsOf(batch),
    }
    const batching = { length: batch.length, group: isFailingRow ? id : undefined }
    rpcs.ask(process, submitRpc, submission, (answer) => respond(this.#handleAnswer(answer, batch, process)), batching)
  }

  /**
   * Chooses the process for the next attempt. After a remote failure it prefers this process, because the next owner
   * may have failed together with the previous one.
   */
  #processAfter(owner: Process): Process {
    const { self, isSelfLive } = this.context.placement
    if (this.#failedAt === undefined) return owner
    if (isSelfLive && this.#failedAt !== self) return self
    return owner === this.#failedAt ? this.context.placement.substituteFor(owner, this.id) : owner
  }

  #handleAnswer(answer: AnswerTo<typeof submitRpc>, batch: OpenBatch, process: Process): BatchResponse {
    if (answer.kind !== 'done') return this.#fail(process, answer)
    const { response } = answer
    switch (response.kind) {
      case 'results':
        return this.#end(JSON.parse(response.results) as Result[])
      case 'too-old':
        this.numbers.skipPast(response.watermark)
        // A batch that has certainly not been applied gets a new number.
        return batch.isInDoubt ? { kind: 'done', response: batch.commands.map(() => outcomeUnknown) } : refused
      case 'failing-row':
        this.#isFailingRow = true
        return refused
      case 'unknown-command':
        return this.#fail(process, refused)
      case 'busy':
        // A substitute would only add to the load of the store.
        return this.#maxWaitMsOf(batch) > 0 ? refused : { ...refused, failure: storeFailed('the store is too slow') }
      case 'store-failed':
        if (response.isPermanent) return this.#endRefused(response, batch)
        return this.#fail(process, this.#handleStoreFailure(response, batch))
    }
  }

  #end(results: readonly Result[]): BatchResponse {
    this.#failures = 0
    this.#failedAt = undefined
    this.#outage = undefined
    this.#isFailingRow = false
    return { kind: 'done', response: results }
  }

  #endRefused({ reason, isInDoubt }: StoreFailure, batch: OpenBatch): BatchResponse {
    const failure: FailureDetails =
      isInDoubt || batch.isInDoubt
        ? { code: 'OUTCOME_UNKNOWN', cause: `${reason}; an earlier attempt may have been applied` }
        : storeFailed(reason)
    return this.#end(batch.commands.map(() => failure))
  }

  #maxWaitMsOf({ commands }: OpenBatch): number {
    const deadlinesMs = commands.map(({ startMs, timeoutMs }) => startMs + (1 - saveShare) * timeoutMs)
    return Math.ceil(Math.min(this.context.timeoutMs, Math.max(...deadlinesMs) - this.context.scheduler.now()))
  }

  #handleStoreFailure({ reason, isInDoubt, isFailingRow }: StoreFailure, batch: OpenBatch): BatchResponse {
    const nowMs = this.context.scheduler.now()
    const { firstMs = nowMs, lastMs = nowMs, longestGapMs = 0 } = this.#outage ?? {}
    this.#outage = { firstMs, lastMs: nowMs, longestGapMs: Math.max(longestGapMs, nowMs - lastMs) }
    this.#isFailingRow ||= isFailingRow
    const answer = isInDoubt ? inDoubt : refused
    if (!this.#isLasting(this.#outage, batch)) return answer
    return { ...answer, failure: storeFailed(reason) }
  }

  /**
   * Whether the store has been failing for long enough to give up. The longest gap between two failures does not count,
   * because this process may have spent it waiting for a paused or unreachable peer. The gap does count if a command
   * could time out during the next attempt, which would turn "not applied" into an unknown outcome.
   */
  #isLasting({ firstMs, lastMs, longestGapMs }: Outage, { commands, isInDoubt }: OpenBatch): boolean {
    const { timeoutMs } = this.context
    const nextAnswerMs = lastMs + answerWithinMsOf(timeoutMs)
    const isRetryRisky = !isInDoubt && commands.some((command) => command.startMs + command.timeoutMs < nextAnswerMs)
    return lastMs - firstMs - (isRetryRisky ? 0 : longestGapMs) >= minOutageShare * timeoutMs
  }

  #fail(process: Process, answer: BatchResponse): BatchResponse {
    this.#failures += 1
    this.#failedAt = process
    return answer
  }
}
