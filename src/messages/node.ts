import { BehaviorSubject, defer, filter, mergeMap, race, Subject, Subscription, take, timer } from 'rxjs'
import { openChannels } from '../api/channels.js'
import type { GossipInstance } from '../api/gossip.js'
import { goneGossipMs } from '../core/state/peers/forgotten-peers.js'
import { type AnyValues, LifecycleError, type PeerName } from '../index.js'
import { exactScheduler, processScheduler } from '../lib/schedulers.js'
import { messageOf } from '../lib/show.js'
import type { Channel, Channels } from '../network/channels/channel.js'
import { Answers } from './calls/answers.js'
import { drained$ } from './calls/drain.js'
import { Requests } from './calls/requests.js'
import type { DeliveryEvents, MessagesContext, Settings } from './context.js'
import { absenceGaps$ } from './delivery/absences.js'
import { Directory } from './delivery/directory.js'
import { type Content, maxFrameBytes } from './delivery/envelope.js'
import { Inbox } from './delivery/inbox.js'
import { Losses } from './delivery/losses.js'
import { Outbox } from './delivery/outbox.js'
import { Receiving } from './receiving.js'

/** How long `close` waits for the peers to confirm the last messages. */
const closeTimeoutMs = 500
/**
 * How long the start and the end of a node wait for a peer that does not reply. What the peer sends later is reported if it is lost.
 * A first contact takes more than five round trips.
 */
const silentPeerMs = 5000

/** Connects the two layers: the outbox and the inbox deliver envelopes, and messages, requests and streams travel in them. */
export class MessageNode implements DeliveryEvents {
  readonly context: MessagesContext
  readonly outbox: Outbox
  readonly receiving: Receiving
  readonly requests: Requests
  readonly answers: Answers
  readonly #ready = new Subject<never>()
  readonly #closed = new Subject<never>()
  readonly #inbox: Inbox
  readonly #subscriptions = new Subscription()
  #channels: Channels | undefined

  /** Completes when the node is ready, or errors if it closes before. */
  readonly ready$ = this.#ready.asObservable()
  /** Completes when the node has released everything. */
  readonly closed$ = this.#closed.asObservable()

  constructor(
    private readonly gossip: GossipInstance<AnyValues>,
    settings: Settings,
  ) {
    const keys = gossip.namespace(settings.service)
    // The timeouts of an application are exact. In a simulation, they follow the node.
    const scheduler = keys.scheduler === processScheduler ? exactScheduler : keys.scheduler
    const context: MessagesContext = (this.context = {
      ...settings,
      gossip,
      keys,
      scheduler,
      directory: new Directory(gossip, settings.service, keys, scheduler),
      losses: new Losses(keys, scheduler),
      events: this,
      phase: new BehaviorSubject<'waiting' | 'open' | 'closed'>('waiting'),
      runningRequests: new BehaviorSubject(0),
      connect: (peer, at, events) =>
        peer === gossip.name || this.#channels === undefined
          ? this.#inbox.connectLocally(events)
          : this.#channels.connect(peer, at, events),
    })
    this.#inbox = new Inbox(context)
    this.outbox = new Outbox(context)
    this.receiving = new Receiving(context)
    this.requests = new Requests(context, this.outbox)
    this.answers = new Answers(context, this.outbox)

    const lastRequests$ = defer(() =>
      drained$(context, this.requests, this.answers.hasOffered ? silentPeerMs : undefined),
    )
    const confirmed$ = defer(() => this.outbox.whenConfirmed$())
    const started$ = gossip.members$.pipe(filter(({ size }) => size > 0))
    const joined$ = gossip.status$.pipe(
      filter(({ kind }) => kind !== 'idle' && kind !== 'joining' && kind !== 'stopped' && this.#channels !== undefined),
    )
    const publish = (): void => context.directory.publish(this.outbox.broadcasts)
    const steps = this.#subscriptions
    steps.add(gossip.delayLeave('requests', lastRequests$))
    steps.add(gossip.delayLeave('unconfirmed messages', confirmed$, { isHandover: true }))
    steps.add(gossip.status$.subscribe({ next: publish, complete: () => this.close(gossip.status.reason) }))
    steps.add(started$.pipe(take(1)).subscribe(() => this.#listen()))
    steps.add(joined$.pipe(take(1)).subscribe(() => this.#join()))
  }

  /** Delivers what is queued, and then releases everything. */
  close(reason: Error = new LifecycleError('the messages were closed before they were ready')): void {
    if (this.#subscriptions.closed) return
    this.#subscriptions.unsubscribe()
    const { scheduler, directory, losses, phase } = this.context
    this.#ready.error(reason)
    phase.next('closed')
    this.answers.close()
    this.#inbox.confirmAll()
    race(this.outbox.whenConfirmed$(), timer(closeTimeoutMs, scheduler)).subscribe(() => {
      this.outbox.close()
      this.#inbox.close()
      // In the same turn, because a new connection would get confirmations for messages that no subscriber receives.
      this.#channels?.close()
      directory.close(this.outbox.broadcasts)
      losses.close()
      this.receiving.close()
      this.#closed.complete()
    })
  }

  received(peer: PeerName, content: Content): void {
    switch (content[0]) {
      case 'message':
      case 'broadcast':
        return this.receiving.take(peer, content)
      case 'request':
      case 'stream':
        return this.answers.start(peer, content)
      case 'check':
        return this.answers.check(peer, content[1])
      case 'cancel':
        return this.answers.cancel(peer, content[1])
      case 'reset':
        this.requests.failAll(peer, 'the peer could not reach this node', content[1])
        return this.answers.cancelAll(peer)
      default:
        return this.requests.take(peer, content)
    }
  }

  disconnected(peer: PeerName): void {
    this.requests.reroute(peer)
    this.gossip.suspect(peer)
  }

  interrupted(peer: PeerName, detail: string): void {
    this.outbox.send(peer, ['reset', this.answers.lastIds.get(peer) ?? 0])
    this.requests.failAll(peer, detail)
    this.answers.cancelAll(peer)
  }

  ended(peer: PeerName, detail: string): void {
    this.requests.failAll(peer, detail)
    this.answers.cancelAll(peer)
    this.answers.lastIds.delete(peer)
  }

  #listen(): void {
    const { service, keys, directory } = this.context
    const fail = (cause: unknown): void => {
      keys.report({ kind: 'messages-unavailable', message: `this node cannot exchange messages: ${messageOf(cause)}` })
      this.close(cause as Error)
    }
    try {
      const accept = (channel: Channel) => this.#inbox.accept(channel)
      this.#channels = openChannels(this.gossip, { service, maxFrameBytes, accept })
      this.#channels.listening.catch(fail)
      directory.start()
    } catch (cause) {
      fail(cause)
    }
  }

  #join(): void {
    if (this.#subscriptions.closed) return
    const { losses, scheduler, phase } = this.context
    const gaps$ = race(this.#inbox.greeted$(), timer(silentPeerMs, scheduler)).pipe(
      take(1),
      mergeMap(() => {
        this.#inbox.isReady = true
        this.#ready.complete()
        // Gossip tells of a departed peer for a limited time. The margin lets a node that returns complete an exchange.
        return absenceGaps$(this.context, this.#inbox, (5 / 6) * goneGossipMs(this.gossip.config.settings))
      }),
    )
    this.#subscriptions.add(gaps$.subscribe((gap) => losses.missed(gap)))
    phase.next('open')
  }
}
