import {
  auditTime,
  distinct,
  endWith,
  exhaustMap,
  filter,
  first,
  ignoreElements,
  merge,
  mergeMap,
  type Observable,
  startWith,
  using,
} from 'rxjs'
import { perform } from '../../lib/pure/operators.js'
import type { Gossip, Namespace, PeerName } from '../../gossip/index.js'
import { show } from '../../lib/show.js'
import type { EntitiesContext } from './context.js'
import type { RelayMode } from './runtime/outbox/outbox-relay.js'

/** The last process keeps the rest of its time to commit the outcomes of its handlers. */
const handlerShare = 0.9

/** Decides when this process may start event handlers, and makes a draining node wait for the running ones. */
export class HandlerLifecycle {
  #isClosing = false
  #deadlineMs = Infinity
  /** The starting peers with which this process has gossiped since it began to drain or close. */
  readonly #checkedPeers = new Set<PeerName>()

  constructor(
    private readonly gossip: Gossip,
    private readonly namespace: Namespace,
    private readonly context: EntitiesContext,
  ) {}

  work$(): Observable<never> {
    const { gossip, namespace } = this
    const { relay, placement, scheduler, type } = this.context
    const idle$ = relay.changed$.pipe(
      startWith(undefined),
      auditTime(0, scheduler),
      first(() => relay.isIdle),
    )
    // The last process may start a handler after it has been idle, so each busy period delays the leave anew.
    const delays$ = merge(gossip.status$, relay.changed$).pipe(
      filter(() => gossip.status === 'draining' && !relay.isIdle),
      exhaustMap(() =>
        using(
          () => gossip.delayLeave(`the event handlers of the entities ${show(type)}`, idle$),
          () => idle$,
        ),
      ),
    )
    return merge(
      merge(gossip.status$, placement.changed$).pipe(perform(() => this.#update())),
      namespace.drainTimeout$.pipe(perform((timeoutMs) => this.#setDeadline(timeoutMs))),
      this.#checkPeers$(),
      delays$.pipe(ignoreElements()),
    )
  }

  /** These entities drain for at most `timeoutMs`, while their node keeps running. */
  beginClosing(): void {
    this.#isClosing = true
    this.#setDeadline(this.context.timeoutMs)
  }

  /**
   * Gossips with each starting peer before this process acts as the last one. After a pause or a partition, this node
   * may have missed that such a peer has registered and become ready.
   */
  #checkPeers$(): Observable<never> {
    return this.context.relay.changed$.pipe(
      filter(() => this.#mode.kind === 'maybe-last'),
      mergeMap(() => this.#possibleSuccessors),
      distinct(),
      mergeMap((peer) => this.namespace.exchange$(peer).pipe(endWith(peer))),
      perform((peer) => {
        this.#checkedPeers.add(peer)
        this.#update()
      }),
    )
  }

  get #possibleSuccessors(): PeerName[] {
    return [...this.gossip.peers.values()]
      .filter(({ status, isReady, isDraining }) => status === 'alive' && !isReady && !isDraining)
      .map(({ name }) => name)
      .filter((name) => !this.#checkedPeers.has(name))
  }

  #setDeadline(timeoutMs: number): void {
    this.#deadlineMs = this.context.scheduler.now() + handlerShare * timeoutMs
    this.#update()
  }

  #update(): void {
    this.context.relay.setMode(this.#mode)
  }

  get #mode(): RelayMode {
    const { status } = this.gossip
    const { candidates, self } = this.context.placement
    if (status === 'ready' && !this.#isClosing) return { kind: 'ready' }
    const isEnding = status === 'ready' || status === 'draining'
    const isLast = candidates.length === 1 && candidates[0] === self
    if (!isEnding || !isLast) return { kind: 'paused' }
    const mustCheck = this.context.handlers.size > 0 && this.#possibleSuccessors.length > 0
    return mustCheck ? { kind: 'maybe-last' } : { kind: 'last', deadlineMs: this.#deadlineMs }
  }
}
