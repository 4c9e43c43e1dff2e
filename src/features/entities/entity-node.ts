import {
  AsyncSubject,
  auditTime,
  combineLatest,
  first,
  merge,
  type Observable,
  startWith,
  Subscription,
  switchMap,
  takeUntil,
  tap,
  timer,
} from 'rxjs'
import { hostFor } from '../../gossip/for-features.js'
import { type Emit, handle, perform } from '../../lib/pure/operators.js'
import { ConfigError, type Gossip, LifecycleError, type Namespace } from '../../gossip/index.js'
import { randomId } from '../../lib/random.js'
import { show } from '../../lib/show.js'
import { CommandCounter } from './client/command-counter.js'
import { Dispatcher } from './client/dispatcher.js'
import { Reader } from './client/reader.js'
import type { EntitiesContext } from './context.js'
import { serveDeadLetters$ } from './inspection/dead-letter-listing.js'
import { LookUp } from './inspection/look-up.js'
import { registryOf } from './inspection/registry.js'
import { Placement } from './cluster/placement.js'
import { RpcBatcher } from './cluster/rpc-batcher.js'
import { peerClocksOf, TypeMessages } from './cluster/type-messages.js'
import { Reports } from './reports.js'
import type { EntitySettings } from './settings.js'
import { answerWithinMsOf, Database } from './rows/database.js'
import { DeadLetterRows } from './rows/dead-letter-rows.js'
import { LocalReads } from './client/local-reads.js'
import { Poller } from './owner/poller.js'
import { Server } from './owner/server.js'
import { DeadLetterQueue } from './client/dead-letter-queue.js'
import { HandlerLifecycle } from './handler-lifecycle.js'
import { EffectCounter } from './runtime/outbox/effect-counter.js'
import { OutboxRelay } from './runtime/outbox/outbox-relay.js'
import { isolationOf } from './runtime/quarantine.js'
import { TimerGuard } from './runtime/timers/timer-guard.js'
import type { RuntimeContext } from './runtime/context.js'
import type { SystemCommand } from './runtime/system-commands.js'
import { sharedPollsOf } from './rows/shared-poll.js'

/** Assembles the components of one entity type on one node, and ties their lifecycle to that node. */
export class EntityNode {
  readonly context: EntitiesContext
  readonly dispatcher: Dispatcher
  readonly reader: Reader
  readonly deadLetters: DeadLetterQueue
  readonly #handlers: HandlerLifecycle
  readonly #database: Database
  readonly #server: Server
  readonly #poller: Poller
  readonly #localReads: LocalReads
  readonly #namespace: Namespace
  /** Unsubscribed when the entities close. */
  readonly #subscriptions = new Subscription()
  readonly #closed = new AsyncSubject<void>()
  /** Why these entities have not joined those of the cluster. */
  #refusal: ConfigError | undefined

  /** Emits and completes when the entities have ended. */
  readonly closed$ = this.#closed.asObservable()

  constructor(
    private readonly gossip: Gossip,
    private readonly type: string,
    settings: EntitySettings,
  ) {
    this.#namespace = gossip.namespace('entities')
    this.context = contextOf(gossip, this.#namespace, type, settings, {
      dispatch: (id, name, input, options) => this.dispatcher.dispatch(id, name, input, options, 'handler'),
      send$: (id, command) => this.#send$(id, command),
      addDeadLetter$: (id, event, abandonment) => this.deadLetters.add$(id, event, abandonment),
      markDelivered$: (key) => this.deadLetters.markDelivered$(key),
    })
    this.#database = new Database(gossip, settings.store, type, settings.timeoutMs)
    this.#server = new Server(this.#database, this.context)
    this.#poller = new Poller(this.context)
    this.#localReads = new LocalReads(this.#database, this.context)
    const deadLetterRows = new DeadLetterRows(this.#database.client, this.context)
    this.dispatcher = new Dispatcher(this.#database, counterOf(gossip, type, settings), this.context)
    this.reader = new Reader(this.#database, this.#localReads, this.context, this.closed$)
    this.deadLetters = new DeadLetterQueue(deadLetterRows, this.context, this.closed$)
    this.#handlers = new HandlerLifecycle(gossip, this.#namespace, this.context)
    this.#start()
  }

  /** Resolves when the node has joined, and its peers have its registration. A deploy stops the predecessor only then. */
  async ready(): Promise<void> {
    const refuse = (): never => {
      const cause = this.gossip.statusDetails.reason
      throw (
        this.#refusal ??
        new LifecycleError(`the entities ${show(this.type)} were closed before they were ready`, { cause })
      )
    }
    const { messages, placement } = this.context
    const heard$ = placement.changed$.pipe(
      startWith(undefined),
      first(() => placement.hasHeardPeers),
    )
    // The messages are shared with other types, so they do not end with these entities.
    await Promise.race([Promise.all([messages.ready(), heard$.forEach(() => undefined)]), this.closed$.forEach(refuse)])
    if (this.#refusal !== undefined) throw this.#refusal
  }

  /** Finishes the running handlers and hands the entities over, for at most `timeoutMs`. Then it closes. */
  close(): void {
    if (this.#subscriptions.closed) return
    const { placement, timeoutMs, scheduler } = this.context
    const handover$ = this.#handover$().pipe(takeUntil(timer(timeoutMs, scheduler)))
    this.#handlers.beginClosing()
    this.#subscriptions.add(placement.publishClosing$().subscribe())
    this.#subscriptions.add(handover$.subscribe({ complete: () => this.#end() }))
  }

  #send$(id: string, command: SystemCommand): Observable<unknown> {
    const routed$ = this.dispatcher.send$(id, command)
    if (command.kind !== 'progress' && command.kind !== 'wake') return routed$
    const reply$ = this.#server.sendLocally$(id, command, routed$)
    // A wake may hold the isolation permit, which other entity types need after this one has closed.
    return command.kind === 'wake' ? reply$.pipe(takeUntil(this.closed$)) : reply$
  }

  #start(): void {
    const { gossip, context } = this
    const { placement } = context
    const lookUp = new LookUp(gossip, this.#database, this.dispatcher, context)
    const peerClocks = peerClocksOf(gossip)
    const sharedPoll = sharedPollsOf(gossip)(context.store)
    const serve$ = this.#namespace.membersKnown$.pipe(
      switchMap(() => combineLatest([this.#storeId$(), merge(peerClocks.work$, peerClocks.compared$)])),
      switchMap(([storeId]) =>
        merge(
          placement.follow$(storeId),
          this.#server.work$(hostFor(gossip).ticks$),
          this.#localReads.work$(),
          sharedPoll.join$({ type: this.type, poller: this.#poller, client: this.#database.client }),
          lookUp.serve$(),
          serveDeadLetters$(gossip, this.type, this.deadLetters),
        ),
      ),
    )
    const handover = `the handover of the entities ${show(this.type)}`
    this.#subscriptions.add(this.#watchForIncompatiblePeers$().subscribe())
    this.#registerForInspection(lookUp)
    this.#subscriptions.add(this.#handlers.work$().subscribe())
    this.#subscriptions.add(serve$.subscribe())
    this.#subscriptions.add(gossip.delayLeave(handover, this.#handover$(), { isHandover: true }))
    this.#subscriptions.add(gossip.status$.subscribe({ complete: () => this.#end() }))
  }

  /**
   * A process that finds incompatible peers at its start closes its entities, which stops the deploy. If it meets them
   * later, it waits until they are gone.
   */
  #watchForIncompatiblePeers$(): Observable<never> {
    const { placement, reports } = this.context
    let isStarting = true
    return placement.changed$.pipe(
      perform(() => {
        const [incompatiblePeer] = placement.incompatiblePeers
        const mustEnd = isStarting
        isStarting &&= !placement.hasHeardPeers
        if (incompatiblePeer === undefined) return
        reports.noteIncompatiblePeer(incompatiblePeer)
        if (mustEnd) this.#refuse(new ConfigError(incompatiblePeer.message))
      }),
    )
  }

  /** Emits the id for the registration, unless the store refuses this node. */
  #storeId$(): Observable<string> {
    return this.#database.client.identity$.pipe(
      handle((decision, emit: Emit<string>) => {
        if (decision.kind === 'accepted') emit(decision.storeId)
        else this.#refuse(decision.error)
      }),
    )
  }

  #refuse(error: ConfigError): void {
    this.#refusal = error
    this.#end()
  }

  #registerForInspection(lookUp: LookUp): void {
    const { relay, clock, effectCounter, handlerConcurrency } = this.context
    const { openTypes, effectCounters } = registryOf(this.gossip)
    const ageOf = (dueMs: number): number => Math.max(0, clock().wallMs - dueMs)
    const oldestAges = () => {
      const { eventMs, timerMs } = this.#poller.oldestDue
      return { eventMs: ageOf(Math.min(eventMs, relay.oldestDueMs)), timerMs: ageOf(timerMs) }
    }
    effectCounters.set(this.type, effectCounter)
    openTypes.set(this.type, { lookUp, handlerConcurrency, deadLetters: this.deadLetters, oldestAges })
    this.#subscriptions.add(() => openTypes.delete(this.type))
  }

  /** Completes when the turns and the handlers of this process have ended, and all its commands have their results. */
  #handover$(): Observable<unknown> {
    const { scheduler, relay } = this.context
    return merge(this.#server.changed$, this.dispatcher.becameIdle$, relay.changed$).pipe(
      startWith(undefined),
      auditTime(0, scheduler),
      first(() => relay.isIdle && this.dispatcher.isIdle && this.#server.isIdle),
      tap(() => this.#retire()),
    )
  }

  /** Stops serving entities. The node may keep draining for other work. */
  #retire(): void {
    this.#server.retire()
    if (this.gossip.status !== 'stopped') this.context.placement.deregister()
  }

  #end(): void {
    const { messages, relay, timerGuard } = this.context
    this.#subscriptions.unsubscribe()
    relay.close()
    timerGuard.close()
    this.#retire()
    this.dispatcher.close()
    messages.close()
    this.#closed.next()
    this.#closed.complete()
  }
}

const contextOf = (
  gossip: Gossip,
  namespace: Namespace,
  type: string,
  settings: EntitySettings,
  calls: Pick<RuntimeContext, 'dispatch' | 'send$' | 'addDeadLetter$' | 'markDelivered$'>,
): EntitiesContext => {
  const { scheduler, random, cluster } = namespace
  const { clock } = peerClocksOf(gossip)
  const placement = new Placement(gossip, namespace, type, settings.role, clock)
  const reports = new Reports(type, namespace)
  const messages = new TypeMessages(gossip, type, (peer, name) => reports.noteUnreadableRpc(peer, name))
  const rpcs = new RpcBatcher(messages, scheduler, () => placement.self, answerWithinMsOf(settings.timeoutMs))
  const effectCounter = registryOf(gossip).effectCounters.get(type) ?? new EffectCounter()
  effectCounter.expect([...settings.handlers.keys(), ...settings.timers.keys()])
  const services = { messages, placement, rpcs, reports, effectCounter, isolation: isolationOf(gossip) }
  const storeOwner = settings.store.shareWith ?? cluster
  const guestCluster = storeOwner === cluster ? undefined : cluster
  const runtime = {
    ...settings,
    ...services,
    ...calls,
    type,
    guestCluster,
    scheduler,
    clock,
    random,
    newKey: uniqueKeys(),
  }
  return { ...runtime, relay: new OutboxRelay(runtime), timerGuard: new TimerGuard(runtime) }
}

const counterOf = (gossip: Gossip, type: string, { commands }: EntitySettings): CommandCounter => {
  const { counters } = registryOf(gossip)
  const counter = counters.get(type) ?? new CommandCounter()
  counter.expect(commands.keys())
  counters.set(type, counter)
  return counter
}

const uniqueKeys = (): (() => string) => {
  const prefix = randomId(8)
  let count = 0
  return () => {
    count += 1
    return `${prefix}-${count}`
  }
}
