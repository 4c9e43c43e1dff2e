import { map, type Observable, of, switchMap, take, timer } from 'rxjs'
import { filterMap } from '../../core/lib/operators.js'
import type { BatchResponse, OpenBatch, Route } from '../client/command-queue.js'
import type { EntitiesContext } from '../context.js'
import type { AnswerTo } from '../cluster/rpc-batcher.js'
import type { Failure } from '../runtime/commands.js'
import { refused, inDoubt } from '../cluster/rpcs.js'
import type { StoreFailure } from './rpcs.js'
import { ownerIn, type Process, shardOf } from '../cluster/replica-set.js'
import type { StoreCaller } from './store-caller.js'

const firstRetryMs = 4
const maxRetryMs = 1024
/** A command that has waited for another reason must not end at a single failure. The store has to fail for this share of the timeout. */
const minOutageShare = 1 / 6

const forgotten: Failure = {
  code: 'OUTCOME_UNKNOWN',
  cause: 'its row no longer knows whether an earlier attempt was applied',
}

/**
 * How the commands of this process reach one entity with a store. The attempts go to the owner and to its substitute in turn. An owner
 * that is only slow keeps the batch, because two processes on one row cause conflicts.
 */
export class EntityRoute implements Route {
  /** Even a first attempt waits for the end of this turn of the event loop, so that the commands of that turn share a save. */
  readonly owner = undefined
  /** The attempts that have failed since the last results. */
  #failures = 0
  /** The process of the last of them. */
  #failedAt: Process | undefined
  /** When the store first failed since the last results, by the scheduler. */
  #storeFailsSinceMs = Infinity
  #isSuspect = false

  constructor(
    private readonly id: string,
    private readonly caller: StoreCaller,
    private readonly context: EntitiesContext,
  ) {}

  servingOwner$(): Observable<Process> {
    const { placement, scheduler, random } = this.context
    const failures = this.#failures
    const shard = shardOf(this.id)
    const pauseMs = failures < 2 ? 0 : Math.ceil(random() * Math.min(maxRetryMs, firstRetryMs * 2 ** failures))
    const owner$ = (): Observable<Process | undefined> => {
      const known = ownerIn(placement.replicaSetOf(shard))
      return known === undefined ? placement.ownerOf$(shard) : of(known)
    }
    return timer(pauseMs, scheduler).pipe(
      switchMap(owner$),
      filterMap((owner) => owner),
      take(1),
      map((owner) => this.#processAfter(owner)),
    )
  }

  nextNumber(): number {
    return this.caller.nextNumber()
  }

  send(process: Process, batch: OpenBatch, respond: (answer: BatchResponse) => void): void {
    const { id } = this
    const { placement, rpcs } = this.context
    const isSuspect = this.#isSuspect
    const step = {
      id,
      caller: placement.self,
      number: batch.number,
      calls: batch.commands.map(({ json }) => json),
      isRetry: batch.isInDoubt,
      canServe: placement.isSelfLive,
      isSuspect,
    }
    const packing = { length: batch.length, group: isSuspect ? id : undefined }
    rpcs.ask(process, 'submit', step, (answer) => respond(this.#take(answer, batch, process)), packing)
  }

  /** After a failure elsewhere, this process comes first if it can serve. A new owner may have failed with the old one. */
  #processAfter(owner: Process): Process {
    const { self, isSelfLive } = this.context.placement
    if (this.#failedAt === undefined) return owner
    if (isSelfLive && this.#failedAt !== self) return self
    return owner === this.#failedAt ? this.caller.substituteFor(owner, this.id) : owner
  }

  #take(answer: AnswerTo<'submit'>, batch: OpenBatch, process: Process): BatchResponse {
    if (answer.kind !== 'done') return this.#fail(process, answer)
    const { response } = answer
    switch (response.kind) {
      case 'results':
        this.#failures = 0
        this.#failedAt = undefined
        this.#storeFailsSinceMs = Infinity
        this.#isSuspect = false
        return { kind: 'done', response: response.results }
      case 'too-old':
        this.caller.passWatermark(response.watermark)
        // A batch that has certainly not been applied gets a new number.
        return batch.isInDoubt
          ? { kind: 'done', response: JSON.stringify(batch.commands.map(() => forgotten)) }
          : refused
      case 'suspect':
        this.#isSuspect = true
        return refused
      case 'unknown-command':
        return this.#fail(process, refused)
      case 'store-failed':
        return this.#fail(process, this.#takeStoreFailure(response))
    }
  }

  #takeStoreFailure({ reason, isInDoubt, isSuspect }: StoreFailure): BatchResponse {
    const { scheduler, timeoutMs } = this.context
    const nowMs = scheduler.now()
    this.#isSuspect ||= isSuspect
    this.#storeFailsSinceMs = Math.min(this.#storeFailsSinceMs, nowMs)
    const answer = isInDoubt ? inDoubt : refused
    if (nowMs - this.#storeFailsSinceMs < minOutageShare * timeoutMs) return answer
    return { ...answer, failure: { code: 'STORE_FAILED', cause: `${reason}; it was not applied` } }
  }

  #fail(process: Process, answer: BatchResponse): BatchResponse {
    this.#failures += 1
    this.#failedAt = process
    return answer
  }
}
