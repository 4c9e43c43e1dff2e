import { EMPTY, map, type Observable, repeat, retry, switchMap, take, throwIfEmpty, timer } from 'rxjs'
import { backoffMs } from '../../core/lib/backoff.js'
import { type Emit, handle } from '../../core/lib/operators.js'
import type { ReplicatedContext } from './context.js'
import type { IdList } from '../backend.js'
import { applyUpdate } from '../runtime/patches.js'
import { backupIn, nameOf, ownerIn, type Process } from '../cluster/replica-set.js'
import type { OpenBatch, OwnerRoute } from '../client/command-queue.js'
import type { Answer, IdsPage, ResponseOf } from '../cluster/rpcs.js'
import { idsTopic, runRpc, servingTopic, type StateNotification, watchTopic } from './rpcs.js'

const retryBackoff = { firstMs: 8, maxMs: 512 }
const rewatchMs = 1000

/** Routes the commands and reads of this process to the owner of one shard. */
export class ShardRoute implements OwnerRoute, IdList {
  #lastNumber = 0

  constructor(
    private readonly shard: number,
    private readonly context: ReplicatedContext,
  ) {}

  get owner(): Process | undefined {
    return ownerIn(this.context.placement.replicaSetOf(this.shard))
  }

  servingOwner$(): Observable<Process> {
    const { shard } = this
    const { messages } = this.context
    return this.#firstFromOwner$((owner) =>
      messages.stream$(nameOf(owner), servingTopic, { to: owner, shard }).pipe(map(() => owner)),
    )
  }

  nextNumber(): number {
    this.#lastNumber += 1
    return this.#lastNumber
  }

  send(owner: Process, { number, commands, length }: OpenBatch, respond: (answer: Answer<string>) => void): void {
    const { shard } = this
    const { placement, rpcs, losses } = this.context
    const request = { shard, caller: placement.self, number, calls: commands.map(({ json }) => json) }
    // Only shards with the same backup share a request, so a backup that hangs delays no others.
    const batching = { length, group: backupIn(placement.replicaSetOf(shard)) }
    const takeAnswer = (answer: Answer<ResponseOf<typeof runRpc>>): void => {
      if (answer.kind !== 'done') return respond(answer)
      losses.noteBranch(shard, answer.response.branch)
      if (answer.response.lacksQuorum) this.context.onNoQuorum?.()
      respond({ kind: 'done', response: answer.response.results })
    }
    rpcs.ask(owner, runRpc, request, takeAnswer, batching)
  }

  /** Each owner begins with a committed read, so its first state is never older than the last one of its predecessor. */
  states$(id: string): Observable<string | null> {
    const { shard } = this
    const { placement, messages, scheduler, losses } = this.context
    const pause = { delay: () => timer(rewatchMs, scheduler) }
    const statesFrom$ = (owner: Process): Observable<string | null> => {
      let state: string | null = null
      const takeNotification = ({ branch, update }: StateNotification, emit: Emit<string | null>): void => {
        const next = applyUpdate(state, update)
        // The retry opens a new stream, which begins with the whole state.
        if (next === undefined) throw new Error('a patch does not fit')
        state = next
        losses.noteBranch(shard, branch)
        emit(state)
      }
      return messages.stream$(nameOf(owner), watchTopic, id).pipe(handle(takeNotification), retry(pause), repeat(pause))
    }
    return placement.ownerOf$(shard).pipe(switchMap((owner) => (owner === undefined ? EMPTY : statesFrom$(owner))))
  }

  ids$(afterId: string): Observable<IdsPage> {
    const { shard } = this
    return this.#firstFromOwner$((owner) => this.context.messages.stream$(nameOf(owner), idsTopic, { shard, afterId }))
  }

  /** Retries until an owner answers, and follows each change of the owner. */
  #firstFromOwner$<T>(ask$: (owner: Process) => Observable<T>): Observable<T> {
    const { placement, scheduler, random } = this.context
    const backoff$ = (_: unknown, failures: number) => timer(backoffMs(failures, retryBackoff, random), scheduler)
    return placement.ownerOf$(this.shard).pipe(
      switchMap((owner) =>
        owner === undefined ? EMPTY : ask$(owner).pipe(throwIfEmpty(), retry({ delay: backoff$ })),
      ),
      take(1),
    )
  }
}
