import { EMPTY, map, type Observable, repeat, retry, switchMap, take, throwIfEmpty, timer } from 'rxjs'
import { type Emit, handle } from '../../core/lib/operators.js'
import type { ReplicatedContext } from './context.js'
import type { IdList } from '../backend.js'
import { applyUpdate } from '../runtime/patches.js'
import { backupIn, nameOf, ownerIn, type Process } from '../cluster/replica-set.js'
import type { OpenBatch, Route } from '../client/command-queue.js'
import type { Answer, IdsPage, ResponseOf } from '../cluster/rpcs.js'
import { idsTopic, runRpc, servingTopic, type StateNotification, watchTopic } from './rpcs.js'

const firstRetryMs = 4
const maxRetryMs = 512
const rewatchMs = 1000

/** How the calls of this process reach the owner of one shard, for entities without a store. */
export class ShardRoute implements Route, IdList {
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
        // The stream then begins again, with the whole state.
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

  /** Asks each owner in turn, until one answers. */
  #firstFromOwner$<T>(ask$: (owner: Process) => Observable<T>): Observable<T> {
    const { placement, scheduler } = this.context
    const pause$ = (_: unknown, failures: number) =>
      timer(Math.min(maxRetryMs, firstRetryMs * 2 ** failures), scheduler)
    return placement.ownerOf$(this.shard).pipe(
      switchMap((owner) => (owner === undefined ? EMPTY : ask$(owner).pipe(throwIfEmpty(), retry({ delay: pause$ })))),
      take(1),
    )
  }
}
