import {
  defer,
  filter,
  finalize,
  ignoreElements,
  merge,
  mergeAll,
  type Observable,
  race,
  repeat,
  share,
  Subject,
  switchMap,
  take,
  timer,
} from 'rxjs'
import type { Gossip, Namespace } from '../../../gossip/index.js'
import type { DueRow, Store, StoreClient } from '../../storage/for-features.js'
import { memoizeByIdentity } from '../../common/memoize.js'
import { peerClocksOf } from '../cluster/type-messages.js'

const pollMs = 1000
/** While a queue of events is longer than one poll returns, its owners need new rows before they run out of work. */
const backlogPollMs = 250

/** The part of a poll that belongs to one entity type. */
export interface PolledType {
  /** Whether this process should poll for the type. */
  readonly isActive: boolean
  /** How many rows of each queue it needs. */
  readonly limit: number
  /** Takes its due rows, the earliest first. It emits `true` when a full page is done, so that more may be waiting. */
  wake$(rows: readonly DueRow[]): Observable<boolean>
}

interface Member {
  readonly type: string
  readonly poller: PolledType
  readonly client: StoreClient
}

/** Asks a store for the due rows of all entity types of a node in one query. */
export class SharedPoll {
  readonly #members = new Set<Member>()
  readonly #wakes = new Subject<Observable<boolean>>()
  /** Wakes outlast their poll, so a slow owner does not delay the next one. */
  readonly #pageDone$ = this.#wakes.pipe(mergeAll(), filter(Boolean), share())
  readonly #work$ = merge(this.#pageDone$, defer(() => this.#poll$()).pipe(repeat())).pipe(ignoreElements(), share())

  constructor(private readonly node: Pick<Namespace, 'clock' | 'scheduler'>) {}

  /** Includes a type in the polls while the stream has a subscriber. */
  join$(member: Member): Observable<never> {
    return defer(() => {
      this.#members.add(member)
      return this.#work$.pipe(finalize(() => this.#members.delete(member)))
    })
  }

  /** Completes when the next poll is due. */
  #poll$(): Observable<unknown> {
    const { clock, scheduler } = this.node
    const active = [...this.#members].filter(({ poller }) => poller.isActive)
    if (active[0] === undefined) return timer(pollMs, scheduler)
    const types = active.map(({ type }) => type)
    const limit = Math.max(...active.map(({ poller }) => poller.limit))
    return active[0].client.due$(types, Math.floor(clock().wallMs), limit).pipe(
      switchMap((reply) => {
        if (reply.kind === 'store-failed') return timer(pollMs, scheduler)
        const rows = reply.value
        for (const { type, poller } of active) this.#wakes.next(poller.wake$(rows.filter((row) => row.type === type)))
        const hasBacklog = rows.filter(({ eventKind }) => eventKind !== null).length >= limit
        return race(this.#pageDone$.pipe(take(1)), timer(hasBacklog ? backlogPollMs : pollMs, scheduler))
      }),
    )
  }
}

/** A node has one poll for each store. */
export const sharedPollsOf = memoizeByIdentity((gossip: Gossip) => {
  const { scheduler } = gossip.namespace('entities')
  return memoizeByIdentity<Store, SharedPoll>(() => new SharedPoll({ scheduler, clock: peerClocksOf(gossip).clock }))
})
