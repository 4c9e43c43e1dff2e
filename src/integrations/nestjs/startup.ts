import { Injectable, Logger } from '@nestjs/common'
import { AsyncSubject, concat, defer, EMPTY, merge, type Observable, Subscription, takeUntil } from 'rxjs'
import { ofKind } from '../../lib/pure/operators.js'
import type { Gossip, MembershipEvent, UnknownValues, Update } from '../../gossip/index.js'
import { DiagnosticPrinter } from '../../gossip/for-features.js'
import { delayReadyIfStarting } from '../../features/common/readiness.js'
import { Gate } from '../../lib/gate.js'

export type ClusterEvent = Update<UnknownValues> | MembershipEvent

const logger = new Logger('Gossip')

/** The name for `delayReady`. It appears in the log of a worker that never runs the hooks. */
const hooks = 'the hooks of app.listen() or app.init(), unless waitsForInit is false'

const logLevels = { info: 'log', warning: 'warn', error: 'error' } as const

/**
 * Makes the order of providers and hooks irrelevant.
 *
 * The node starts before the application's providers exist, so that each of them can wait for the cluster. Until the last
 * `onApplicationBootstrap` has ended, `membership$` and `failures$` therefore give a new subscriber the earlier events first.
 */
@Injectable()
export class Startup {
  /** In the order of arrival. `updates$` needs no record, because it begins with the current values. */
  readonly #earlier = new Set<MembershipEvent>()
  readonly #earlier$ = defer(() => [...this.#earlier])
  #live$: Observable<ClusterEvent> | undefined
  /** Opens once every `onModuleInit` has ended. Handlers connect then, so that no method is called before its provider is ready. */
  readonly initialized = new Gate()
  /** Emits when the application has started. */
  readonly #ended = new AsyncSubject<void>()
  /** Ends when the application has closed. */
  readonly closed = new Subscription()
  /** Whether `GossipModule` has created the node. Any other one comes from a test, whose virtual time may stand still. */
  hasRealNode = false
  /** Whether the time of the node passes by itself, so that the application may wait for its peers. */
  isTimeRunning = false
  /** The cluster of `GossipTestingModule`, whose time must move while the node leaves. */
  simulation:
    { readonly scheduler?: { readonly isFollowing: boolean }; settle(work: Promise<void>): Promise<void> } | undefined
  /** The earlier membership events, the current values, and then all events in their common order. */
  readonly events$ = defer(() => concat(this.#earlier$, this.#live$ ?? EMPTY))

  /** Keeps the node from becoming ready, records its events, and logs its diagnostics. Call it before the node starts. Idempotent. */
  watch(gossip: Gossip): Gossip {
    if (this.#live$ !== undefined) return gossip
    const printer = new DiagnosticPrinter(gossip.namespace('nestjs').clock, {
      write: ({ severity, kind, message }) => logger[logLevels[severity]](`${kind}: ${message}`),
    })
    gossip.diagnostics$.subscribe((diagnostic) => printer.print(diagnostic))
    const { updates$, membership$, failures$ } = gossip
    this.#live$ = merge(membership$, updates$)
    membership$.pipe(takeUntil(this.#ended)).subscribe((event) => this.#earlier.add(event))
    delayReadyIfStarting(gossip, hooks, this.#ended)
    // The node itself gets the new streams, because the other entry points accept no wrapper.
    return Object.assign(gossip, {
      membership$: concat(this.#earlier$, membership$),
      failures$: concat(this.#earlier$.pipe(ofKind('failed')), failures$),
    })
  }

  /** The last `onApplicationBootstrap` has ended. */
  end(): void {
    this.#earlier.clear()
    this.#ended.next()
    this.#ended.complete()
  }
}
