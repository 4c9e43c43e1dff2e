import {
  defer,
  filter,
  merge,
  mergeMap,
  type Observable,
  of,
  race,
  repeat,
  Subject,
  switchMap,
  take,
  tap,
  timer,
} from 'rxjs'
import { perform } from '../../core/lib/operators.js'
import type { EntitiesContext } from '../context.js'
import type { AnswerTo } from '../cluster/rpc-batcher.js'
import { replicasIn, ownerIn, shardOf } from '../cluster/replica-set.js'
import { type Database, pageSize } from './database.js'
import type { StoreCaller } from './store-caller.js'
import { wakeRpc } from './rpcs.js'

const pollMs = 1000
/** A row that a wake has not helped is left out for this long. */
const restMs = 5000
const maxLeftOut = 10_000

/**
 * Asks the store for the rows that are due, and wakes their owners. That finds the timers and events of which no process knows, after a
 * move or a restart. Two processes poll, because one may be cut off from the store.
 */
export class Poller {
  /**
   * Until when each row is left out, by the scheduler: during its wake, and for a while after one that has failed. A poll asks for that
   * many more rows, so those that stay due do not hide the others.
   */
  readonly #leftOut = new Map<string, number>()
  readonly #found = new Subject<string>()
  readonly #answered = new Subject<string>()

  constructor(
    private readonly database: Database,
    private readonly caller: StoreCaller,
    private readonly context: EntitiesContext,
  ) {}

  work$(): Observable<unknown> {
    const { placement, scheduler } = this.context
    const pause$ = timer(pollMs, scheduler)
    const isPoller = (): boolean => replicasIn(placement.replicaSetOf(0)).includes(placement.self)
    const polls$ = defer(() => (isPoller() ? this.#poll$(pause$) : pause$)).pipe(repeat())
    return merge(this.#found.pipe(mergeMap((id) => this.#wake$(id))), polls$)
  }

  /** Completes when the next poll is due. After a full page, that is as soon as its rows have had their turns. */
  #poll$(pause$: Observable<unknown>): Observable<unknown> {
    const { clock, scheduler } = this.context
    for (const [id, untilMs] of this.#leftOut) if (untilMs <= scheduler.now()) this.#leftOut.delete(id)
    const limit = pageSize + Math.min(maxLeftOut, this.#leftOut.size)
    return this.database.due$(Math.floor(clock().wallMs), limit).pipe(
      switchMap((reply) => {
        const due = reply.kind === 'value' ? reply.value.map(({ id }) => id) : []
        const ids = due.filter((id) => !this.#leftOut.has(id)).slice(0, pageSize)
        for (const id of ids) this.#found.next(id)
        return ids.length === pageSize ? race(this.#whenAnswered$(ids), pause$) : pause$
      }),
    )
  }

  #whenAnswered$(ids: readonly string[]): Observable<unknown> {
    const waiting = new Set(ids)
    return this.#answered.pipe(
      tap((id) => waiting.delete(id)),
      filter(() => waiting.size === 0),
      take(1),
    )
  }

  #wake$(id: string): Observable<never> {
    const { placement, rpcs, scheduler } = this.context
    const owner = ownerIn(placement.replicaSetOf(shardOf(id))) ?? placement.self
    // If the owner is gone, a timer of this row may have crashed it.
    const orSubstitute$ = (answer: AnswerTo<typeof wakeRpc>) =>
      answer.kind === 'done' || answer.kind === 'gone'
        ? of(answer)
        : rpcs.ask$(this.caller.substituteFor(owner, id), wakeRpc, id)
    this.#leftOut.set(id, Infinity)
    return rpcs.ask$(owner, wakeRpc, id).pipe(
      switchMap(orSubstitute$),
      perform((answer) => {
        // A row that was not due by the owner's clock would come again at once.
        if (answer.kind === 'done' && answer.response.wasDue) this.#leftOut.delete(id)
        else this.#leftOut.set(id, scheduler.now() + restMs)
        this.#answered.next(id)
      }),
    )
  }
}
