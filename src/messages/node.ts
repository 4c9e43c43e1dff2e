import {
  catchError,
  concat,
  defer,
  EMPTY,
  expand,
  filter,
  from,
  map,
  merge,
  mergeAll,
  mergeMap,
  Observable,
  race,
  startWith,
  Subject,
  Subscription,
  take,
  takeUntil,
  timer,
} from 'rxjs'
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import { LifecycleError, type PeerName } from '../index.js'
import { reasonOf } from '../lib/show.js'
import { Answers } from './calls/answers.js'
import { Requests } from './calls/requests.js'
import type { MessagesContext } from './context.js'
import { absenceGaps$ } from './delivery/absences.js'
import type { Content, Message } from './delivery/envelope.js'
import { Inbox } from './delivery/inbox.js'
import { Outbox } from './delivery/outbox.js'
import { Sending } from './sending.js'
import { Startup } from './startup.js'
import { drainTopic } from './topics.js'
import type { ReceivedMessage } from './types.js'

/** How long `close` waits for the peers to confirm the last messages. */
const closeTimeoutMs = 500
/**
 * How long the start and the end of a node wait for a peer that does not reply. What the peer sends later is reported if it is lost.
 * A first contact takes more than five round trips.
 */
const silentPeerMs = 5000

/** Connects the two layers: the outbox and the inbox deliver envelopes, and messages, requests and streams travel in them. */
export class MessageNode {
  readonly inbox: Inbox
  readonly sending: Sending
  readonly requests: Requests
  readonly answers: Answers
  readonly #outbox: Outbox
  readonly #startup: Startup
  readonly #subscribed = new KeyedSubject<ReceivedMessage<unknown>>()
  readonly #ready = new Subject<never>()
  readonly #closed = new Subject<never>()
  readonly #subscriptions = new Subscription()

  /** Completes when the node is ready, or errors if it closes before. */
  readonly ready$ = this.#ready.asObservable()
  /** Completes when the node has released everything. */
  readonly closed$ = this.#closed.asObservable()

  constructor(private readonly context: MessagesContext) {
    const interrupted = (peer: PeerName, detail: string): void => {
      this.#outbox.send(peer, ['reset', this.answers.lastIdOf(peer)])
      this.requests.failAll(peer, detail)
      this.answers.cancelAll(peer)
    }
    this.inbox = new Inbox(context, { interrupted, received: (peer, content) => this.#take(peer, content) })
    this.#outbox = new Outbox(context, {
      interrupted,
      disconnected: (peer) => {
        this.requests.reroute(peer)
        context.gossip.suspect(peer)
      },
      ended: (peer, detail) => {
        this.requests.failAll(peer, detail)
        this.answers.forget(peer)
      },
    })
    this.#startup = new Startup(context)
    this.sending = new Sending(context, this.#outbox)
    this.requests = new Requests(context, this.#outbox, () => this.sending.whenOpen$())
    this.answers = new Answers(context, this.#outbox, this.#startup)
    this.answers.add('request', drainTopic, (_, { peer }) =>
      context.gossip.peers$.pipe(
        filter((peers) => peers.get(peer)?.isReady !== true),
        map(() => [...context.directory.livePeers]),
      ),
    )
    const lastRequests$ = defer(() => this.#lastRequests$())
    const confirmed$ = defer(() => this.#outbox.whenConfirmed$())
    this.#subscriptions.add(context.gossip.delayLeave('requests', lastRequests$))
    this.#subscriptions.add(context.gossip.delayLeave('unconfirmed messages', confirmed$, { isHandover: true }))
  }

  /** The node has joined. It is ready when each live peer that broadcasts has told it how many broadcasts came before. */
  joined(longAbsenceMs: number): void {
    if (this.#subscriptions.closed) return
    const { directory, losses, scheduler } = this.context
    const isGreetedBy = (peer: PeerName): boolean => {
      const listing = directory.sightings.get(peer)?.listing
      return listing === undefined || listing.broadcasts === 0 || this.inbox.broadcastsOf(peer, listing.endpointId) > 0
    }
    const greeted$ = merge(directory.peers$, this.inbox.skipped$).pipe(
      filter(() => [...directory.livePeers].every(isGreetedBy)),
    )
    const gaps$ = race(greeted$, timer(silentPeerMs, scheduler)).pipe(
      take(1),
      mergeMap(() => {
        this.inbox.isReady = true
        this.#ready.complete()
        return absenceGaps$(this.context, this.inbox, longAbsenceMs)
      }),
    )
    this.#subscriptions.add(gaps$.subscribe((gap) => losses.missed(gap)))
    this.sending.open()
  }

  of$(topic: string): Observable<ReceivedMessage<unknown>> {
    this.context.topics.codecsOf(topic)
    return new Observable((subscriber) => {
      this.#subscribed.of$(topic).subscribe(subscriber)
      for (const { peer, message } of this.#startup.keptAbout(topic)) {
        const received = this.#decode(peer, message)
        if (received !== undefined) subscriber.next(received)
      }
    })
  }

  /** Delivers what is queued, and then releases everything. */
  close(reason: Error = new LifecycleError('the messages were closed before they were ready')): void {
    if (this.#subscriptions.closed) return
    this.#subscriptions.unsubscribe()
    const { scheduler, directory, losses } = this.context
    this.#ready.error(reason)
    this.requests.close()
    this.sending.close()
    this.answers.close()
    this.inbox.confirmAll()
    race(this.#outbox.whenConfirmed$(), timer(closeTimeoutMs, scheduler)).subscribe(() => {
      this.#outbox.close()
      this.inbox.close()
      directory.publish(this.#outbox.broadcasts, true)
      directory.close()
      losses.close()
      this.#subscribed.complete()
      this.#closed.complete()
    })
  }

  /**
   * Completes when no request runs in either direction, and no further one is on its way. A peer replies about `drainTopic` once it knows
   * that this node drains, and so after the last request that it has routed here. The reply names its own peers, because one
   * that has just joined may know this node before this node knows it.
   */
  #lastRequests$(): Observable<unknown> {
    const { requests, answers } = this
    const { directory, gossip, scheduler } = this.context
    const asked = new Set<PeerName>()
    const ask$ = (peer: unknown): Observable<unknown> => {
      if (typeof peer !== 'string' || peer === gossip.name || asked.has(peer)) return EMPTY
      asked.add(peer)
      return requests.call$<unknown[]>('request', peer, drainTopic, undefined, {}).pipe(
        mergeAll(),
        catchError(() => EMPTY),
      )
    }
    const noticed$ = answers.hasOffered ? from(directory.livePeers).pipe(expand(ask$)) : EMPTY
    const idle$ = merge(requests.ended$, answers.ended$).pipe(
      startWith(undefined),
      filter(() => requests.running + answers.running === 0),
      take(1),
    )
    return concat(noticed$.pipe(takeUntil(timer(silentPeerMs, scheduler))), idle$)
  }

  #take(peer: PeerName, content: Content): void {
    switch (content[0]) {
      case 'message':
      case 'broadcast':
        return this.#receive(peer, content)
      case 'request':
      case 'stream':
        return this.answers.start(peer, content)
      case 'next':
      case 'complete':
      case 'running':
      case 'error':
        return this.requests.take(peer, content)
      case 'check':
        return this.answers.check(peer, content[1])
      case 'cancel':
        return this.answers.cancel(peer, content[1])
      case 'reset':
        this.requests.failAll(peer, 'the peer could not reach this node', content[1])
        return this.answers.cancelAll(peer)
    }
  }

  #receive(peer: PeerName, message: Message): void {
    this.#startup.keep(peer, message)
    const received = this.#subscribed.isObserved(message[1]) ? this.#decode(peer, message) : undefined
    if (received !== undefined) this.#subscribed.next(message[1], received)
  }

  /** Reports a value that fails validation. */
  #decode(peer: PeerName, [, topic, { value: json, headers }]: Message): ReceivedMessage<unknown> | undefined {
    try {
      const value = this.context.topics.decode(topic, 'request', json)
      return headers === undefined ? { peer, value } : { peer, value, headers }
    } catch (cause) {
      this.context.losses.invalid(peer, topic, reasonOf(cause))
      return undefined
    }
  }
}
