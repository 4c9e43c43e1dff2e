import { Observable, type Subscriber } from 'rxjs'
import { perform } from '../../../lib/pure/operators.js'
import type { StoreRow } from '../../storage/for-features.js'
import type { EntitiesContext } from '../context.js'
import { withCurrentTimers } from '../runtime/apply-effect.js'
import { isRetryMisdated } from '../runtime/outbox/events.js'
import { firstDueMs } from '../runtime/record.js'
import { type Database, pageSize } from '../rows/database.js'
import { decodeRow, type Row } from '../rows/row.js'
import { BatchQueue } from '../rows/batch-queue.js'

/** While these loads wait for the store, reads accumulate for the next one. */
const maxLoads = 2

interface PendingRead {
  readonly id: string
  readonly subscriber: Subscriber<string | null>
}

/**
 * Answers reads from the store, in batches, because the owner would have to load the row as well. A read never joins a
 * load that has begun, so it includes each command that was committed before it.
 */
export class LocalReads {
  readonly #queue = new BatchQueue<PendingRead>(maxLoads)
  /** Until this time of the scheduler, all reads go to the owners. */
  #pausedUntilMs = -Infinity

  constructor(
    private readonly database: Database,
    private readonly context: EntitiesContext,
  ) {}

  /** Emits the committed state as JSON, or `null`. It completes without a value if only the owner can answer. */
  read$(id: string): Observable<string | null> {
    return new Observable((subscriber) => {
      if (!this.#canRead) return subscriber.complete()
      const read = { id, subscriber }
      this.#queue.add(read)
      return () => this.#queue.waiting.delete(read)
    })
  }

  /** Loads rows while it has a subscriber. */
  work$(): Observable<never> {
    const load$ = (reads: readonly PendingRead[]) => this.#load$(reads)
    return this.#queue.work$(() => pageSize, load$, this.context.scheduler)
  }

  get #canRead(): boolean {
    const { placement, scheduler } = this.context
    // Until it has heard from its peers, the process cannot know that they use the same store.
    const sharesStore = placement.hasHeardPeers && placement.incompatiblePeers.length === 0
    return placement.isSelfLive && sharesStore && scheduler.now() >= this.#pausedUntilMs
  }

  #load$(reads: readonly PendingRead[]): Observable<never> {
    return this.database.load$([...new Set(reads.map(({ id }) => id))]).pipe(
      perform((reply) => {
        if (reply.kind === 'store-failed') this.#pause(reads)
        else for (const read of reads) this.#answer(read, reply.value.rows.get(read.id))
      }),
    )
  }

  #answer({ id, subscriber }: PendingRead, stored: StoreRow | undefined): void {
    const decoded = decodeRow(stored)
    if (decoded.kind === 'row' && !this.#needsOwner(id, decoded.row)) subscriber.next(decoded.row.record.state)
    subscriber.complete()
  }

  /** Whether the row is due, or has a due time that the owner must correct, for example for a timer of a new release. */
  #needsOwner(id: string, { record, dueMs }: Row): boolean {
    const { context } = this
    const nowMs = context.clock().wallMs
    const rowDueMs = dueMs ?? Infinity
    return (
      rowDueMs <= nowMs ||
      firstDueMs(record) < rowDueMs ||
      withCurrentTimers(record, { id, nowMs }, context) !== record ||
      isRetryMisdated(record, nowMs, context.retry)
    )
  }

  /** A circuit breaker. The owners may still reach the store, and they isolate a row that makes loads fail. */
  #pause(failed: readonly PendingRead[]): void {
    const { scheduler, timeoutMs } = this.context
    this.#pausedUntilMs = scheduler.now() + timeoutMs
    for (const { subscriber } of [...failed, ...this.#queue.waiting]) subscriber.complete()
  }
}
