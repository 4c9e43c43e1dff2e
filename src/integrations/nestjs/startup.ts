import { Injectable, Logger } from '@nestjs/common'
import { concat, defer, EMPTY, filter, map, merge, type Observable, Subscription } from 'rxjs'
import { filterMap } from '../../core/lib/operators.js'
import type { Gossip, MembershipEvent, UnknownValues, Update, Work } from '../../index.js'

/** An event of `updates$` or `membership$`. */
export type ClusterEvent =
  | { readonly update: Update<UnknownValues>; readonly membership?: undefined }
  | { readonly update?: undefined; readonly membership: MembershipEvent }

const logger = new Logger('Gossip')

/** The name of the wait, which a worker that never runs the hooks finds in its log. */
const hooks = 'the hooks of app.listen() or app.init(), unless waitsForInit is false'

const logLevels = { info: 'log', warning: 'warn', error: 'error' } as const

/** `delayReady`, unless it is too late: a test may have provided a node that runs already. */
export const delayStart = (gossip: Gossip, name: string, work: Work): void => {
  const { kind, waitsFor } = gossip.status
  if (kind === 'idle' || waitsFor !== undefined) gossip.delayReady(name, work)
}

/**
 * Makes the order of providers and hooks irrelevant.
 *
 * The node starts before the application's providers exist, so that each of them can wait for the cluster. Until the last
 * `onApplicationBootstrap` has ended, the hot streams of the node therefore give a new subscriber the earlier events first.
 */
@Injectable()
export class Startup {
  /** In the order of arrival. Only the latest update of each key stays, so a long start needs no more memory than the state. */
  readonly #earlier = new Map<string | MembershipEvent, ClusterEvent>()
  #live$: Observable<ClusterEvent> = EMPTY
  #recording: Subscription | undefined
  /** `undefined` once every `onModuleInit` has ended. */
  #waiting: (() => void)[] | undefined = []
  #resolve = (): void => undefined

  /** Resolves when the application has started. */
  readonly #ended = new Promise<void>((resolve) => (this.#resolve = resolve))
  /** Ends when the application has closed. */
  readonly closed = new Subscription()
  /** The cluster of `GossipTestingModule`, whose time must move while the node leaves. */
  simulation: { settle(work: Promise<void>): Promise<void> } | undefined
  /** Updates and membership events in their common order, beginning with the earlier ones. */
  readonly events$ = defer(() => concat([...this.#earlier.values()], this.#live$))

  /** Keeps the node from becoming ready, records its events, and logs its diagnostics. Call it before the node starts. Idempotent. */
  watch(gossip: Gossip): Gossip {
    if (this.#recording !== undefined) return gossip
    delayStart(gossip, hooks, this.#ended)
    gossip.diagnostics$.subscribe(({ severity, kind, message }) => logger[logLevels[severity]](`${kind}: ${message}`))
    const { updates$, membership$, failures$ } = gossip
    this.#live$ = merge(
      updates$.pipe(map((update) => ({ update }))),
      membership$.pipe(map((membership) => ({ membership }))),
    )
    this.#recording = this.#live$.subscribe((event) => this.#record(event))

    const earlier$ = defer(() => [...this.#earlier.values()])
    const earlierUpdates$ = earlier$.pipe(filterMap(({ update }) => update))
    const earlierMembership$ = earlier$.pipe(filterMap(({ membership }) => membership))
    // The node itself gets the new streams, because the other entry points accept no wrapper.
    return Object.assign(gossip, {
      updates$: concat(earlierUpdates$, updates$),
      membership$: concat(earlierMembership$, membership$),
      failures$: concat(earlierMembership$.pipe(filter(({ kind }) => kind === 'failed')), failures$),
    })
  }

  /** Connects a handler once every `onModuleInit` has ended, so that no method is called before its provider is ready. */
  whenInitialized(connect: () => void): void {
    if (this.#waiting === undefined) connect()
    else this.#waiting.push(connect)
  }

  initialized(): void {
    const waiting = this.#waiting ?? []
    this.#waiting = undefined
    for (const connect of waiting) connect()
  }

  end(): void {
    this.#recording?.unsubscribe()
    this.#earlier.clear()
    this.#resolve()
  }

  #record(event: ClusterEvent): void {
    if (event.update === undefined) return void this.#earlier.set(event.membership, event)
    const id = JSON.stringify([event.update.peer, event.update.key])
    // No subscriber that gets this update has seen the one that it replaces.
    const previous = (this.#earlier.get(id)?.update ?? event.update).previous
    this.#earlier.delete(id)
    this.#earlier.set(id, { update: { ...event.update, previous } })
  }
}
