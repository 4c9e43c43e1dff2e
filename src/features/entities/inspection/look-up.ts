import { catchError, defaultIfEmpty, defer, forkJoin, map, type Observable, of, switchMap, take, timeout } from 'rxjs'
import type { Gossip, PeerName } from '../../../gossip/index.js'
import { RequestError } from '../../messages/for-features.js'
import { serveObservers$ } from '../../common/observers.js'
import type { Dispatcher } from '../client/dispatcher.js'
import type { EntitiesContext } from '../context.js'
import type { Database } from '../rows/database.js'
import { decodeRow } from '../rows/row.js'
import type { EntityRecord } from '../runtime/record.js'
import { checkId } from '../runtime/commands.js'
import {
  type EntityReport,
  lookUpService,
  lookUpTimeoutMs,
  type QueueStatus,
  queueTopic,
  type RecordSummary,
} from './entity-status.js'
import { nameOf } from '../cluster/process.js'

type RowStatus = Pick<EntityReport, 'loadMs' | 'contents'>

interface QueueReply {
  readonly member: PeerName
  readonly queue: QueueStatus | null
  readonly hasAnswered: boolean
}

/**
 * Reports an entity's location and pending work to an operator. Commands are queued on their callers, so a look-up asks
 * all members. It bypasses the command queues and commits nothing, so it also works for an entity that is stuck.
 */
export class LookUp {
  constructor(
    private readonly gossip: Gossip,
    private readonly database: Database,
    private readonly dispatcher: Dispatcher,
    private readonly context: EntitiesContext,
  ) {}

  /** Answers members, and observers while it has a subscriber. Call it once the node knows the members. */
  serve$(): Observable<never> {
    const { messages, type } = this.context
    messages.answer(queueTopic, (id) => this.#queueOf(id))
    // The first frame is the id. The channel ends after the report, or without one.
    const answer$ = (frame: Buffer) => this.report$(frame.toString()).pipe(map((report) => JSON.stringify(report)))
    return serveObservers$(this.gossip, lookUpService(type), (frames$) => frames$.pipe(take(1), switchMap(answer$)))
  }

  /** Emits once, within `lookUpTimeoutMs`. Errors with an `EntityError` for an invalid id. */
  report$(id: string): Observable<EntityReport> {
    return defer(() => {
      checkId(id, 'the look-up')
      return this.context.messages.peers$.pipe(defaultIfEmpty([]), take(1))
    }).pipe(
      map((peers) => [this.gossip.name, ...peers].map((member) => this.#ask$(member, id))),
      switchMap((requests) => forkJoin({ replies: forkJoin(requests), row: this.#readRow$(id) })),
      map(({ replies, row }) => this.#reportOf(id, row, replies)),
    )
  }

  #ask$(member: PeerName, id: string): Observable<QueueReply> {
    const hasOtherTypes = (error: unknown): boolean => error instanceof RequestError && error.code === 'NO_HANDLER'
    return this.context.messages.request$(member, queueTopic, id, lookUpTimeoutMs).pipe(
      map((queue) => ({ member, queue, hasAnswered: true })),
      catchError((error: unknown) => of({ member, queue: null, hasAnswered: hasOtherTypes(error) })),
    )
  }

  #reportOf(id: string, row: RowStatus, replies: readonly QueueReply[]): EntityReport {
    const owner = this.context.placement.ownerOf(id)
    return {
      type: this.context.type,
      id,
      source: this.gossip.name,
      owner: owner === undefined ? null : nameOf(owner),
      ...row,
      queues: replies.flatMap(({ queue }) => queue ?? []).sort((a, b) => b.oldest.ageMs - a.oldest.ageMs),
      unresponsive: replies.filter(({ hasAnswered }) => !hasAnswered).map(({ member }) => member),
    }
  }

  #queueOf(id: string): QueueStatus | null {
    const own = this.dispatcher.pendingCommands().filter((command) => command.id === id)
    const [oldest] = own.sort((a, b) => a.startMs - b.startMs)
    if (oldest === undefined) return null
    return {
      caller: this.gossip.name,
      count: own.length,
      oldest: { name: oldest.name, ageMs: Math.round(this.context.scheduler.now() - oldest.startMs) },
    }
  }

  #readRow$(id: string): Observable<RowStatus> {
    const { scheduler } = this.context
    const unread = { loadMs: null, contents: null }
    const startMs = scheduler.now()
    return this.database.load$([id]).pipe(
      map((reply): RowStatus => {
        if (reply.kind === 'store-failed') return unread
        const decoded = decodeRow(reply.value.rows.get(id))
        const contents = decoded.kind === 'row' ? this.#contentsOf(decoded.row.record) : null
        return { loadMs: Math.round(scheduler.now() - startMs), contents }
      }),
      timeout({ first: lookUpTimeoutMs, with: () => of(unread), scheduler }),
    )
  }

  #contentsOf({ state, timers, poisonTimers, events, delivery }: EntityRecord): RecordSummary {
    const { clock, showStates } = this.context
    const nowMs = Math.round(clock().wallMs)
    const [first] = events
    const oldest = first && { kind: first.kind, ageMs: nowMs - first.atMs, failures: delivery.failures ?? 0 }
    const quarantined = poisonTimers.filter(({ isQuarantined }) => isQuarantined).map(({ name }) => name)
    return {
      stateBytes: state === null ? null : Buffer.byteLength(state),
      state: showStates ? state : null,
      timers: Object.entries(timers)
        .map(([name, dueMs]) => ({ name, dueInMs: dueMs - nowMs, isQuarantined: quarantined.includes(name) }))
        .sort((a, b) => a.dueInMs - b.dueInMs),
      events: oldest === undefined ? null : { count: events.length, oldest },
    }
  }
}
