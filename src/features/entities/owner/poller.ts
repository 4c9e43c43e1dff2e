import { count, from, map, mergeMap, type Observable, of, switchMap, tap } from 'rxjs'
import type { DueRow } from '../../storage/for-features.js'
import type { AnswerTo } from '../cluster/rpc-batcher.js'
import type { EntitiesContext } from '../context.js'
import { pageSize } from '../rows/database.js'
import { isClaimQueue } from '../rows/row.js'
import { type WakeOutcome, wakeRpc } from '../cluster/rpcs.js'
import type { PolledType } from '../rows/shared-poll.js'

/** How long a row is not woken again. */
const skipMs = { queued: 1000, stuck: 5000 }
const maxExtraRows = 10_000

/** The earliest due times of a timer and of an event, in Unix ms, or `Infinity`. */
const nothingDue = { timerMs: Infinity, eventMs: Infinity }

interface Skip {
  /** A time of the scheduler. It is `Infinity` while the wake is in flight. */
  readonly untilMs: number
  readonly isQueued: boolean
}

/**
 * Wakes the owners of the due rows of one entity type. That finds the timers and events that no process has in memory,
 * after a move, after a restart, or in a backlog.
 */
export class Poller implements PolledType {
  readonly #skipped = new Map<string, Skip>()
  #oldestDue = nothingDue

  constructor(private readonly context: EntitiesContext) {}

  /** Two processes poll, because one may be cut off from the store. */
  get isActive(): boolean {
    const { pollers, self } = this.context.placement
    return pollers.includes(self)
  }

  /** As of the last poll. */
  get oldestDue(): typeof nothingDue {
    return this.isActive ? this.#oldestDue : nothingDue
  }

  /** Stuck rows must not hide the rows behind them. Queued rows may, because their owners have no room anyway. */
  get limit(): number {
    const stuck = [...this.#skipped.values()].filter(({ isQueued }) => !isQueued)
    return pageSize + Math.min(maxExtraRows, stuck.length)
  }

  wake$(rows: readonly DueRow[]): Observable<boolean> {
    const nowMs = this.context.scheduler.now()
    for (const [key, { untilMs }] of this.#skipped) if (untilMs <= nowMs) this.#skipped.delete(key)
    this.#oldestDue = {
      timerMs: rows.find(({ eventKind }) => eventKind === null)?.dueMs ?? Infinity,
      eventMs: rows.find(({ eventKind }) => eventKind !== null && !isClaimQueue(eventKind))?.dueMs ?? Infinity,
    }
    const pages = new Map<DueRow['eventKind'], DueRow[]>()
    for (const row of rows) {
      const page = pages.get(row.eventKind) ?? []
      if (page.length < pageSize && !this.#skipped.has(keyOf(row))) page.push(row)
      pages.set(row.eventKind, page)
    }
    return from(pages.values()).pipe(mergeMap((page) => this.#wakePage$(page)))
  }

  #wakePage$(page: readonly DueRow[]): Observable<boolean> {
    return from(page).pipe(
      mergeMap((row) => this.#wakeRow$(row)),
      count((outcome) => outcome !== 'queued'),
      map((passed) => passed === pageSize),
    )
  }

  #wakeRow$(row: DueRow): Observable<WakeOutcome> {
    const { placement, rpcs, scheduler } = this.context
    const { id, eventKind } = row
    const owner = placement.ownerOf(id) ?? placement.self
    // If the owner is gone, a timer of this row may have crashed it.
    const orSubstitute$ = (answer: AnswerTo<typeof wakeRpc>) =>
      answer.kind === 'done' || answer.kind === 'gone'
        ? of(answer)
        : rpcs.ask$(placement.substituteFor(owner, id), wakeRpc, { id, eventKind })
    this.#skipped.set(keyOf(row), { untilMs: Infinity, isQueued: false })
    return rpcs.ask$(owner, wakeRpc, { id, eventKind }).pipe(
      switchMap(orSubstitute$),
      map((answer) => (answer.kind === 'done' ? answer.response : 'stuck')),
      tap((outcome) => {
        if (outcome === 'served') this.#skipped.delete(keyOf(row))
        else
          this.#skipped.set(keyOf(row), { untilMs: scheduler.now() + skipMs[outcome], isQueued: outcome === 'queued' })
      }),
    )
  }
}

/** A row with a new due time is new work, so it is not skipped. */
const keyOf = ({ id, eventKind, dueMs }: DueRow): string => JSON.stringify([id, eventKind, dueMs])
