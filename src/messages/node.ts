import { filter, Observable, race, Subject, Subscription, timer } from 'rxjs'
import { pollWhile$ } from '../lib/polling.js'
import type { PeerName } from '../index.js'
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import { messageOf } from '../lib/show.js'
import { Answers } from './answers.js'
import { box, type Content } from './envelope.js'
import type { MessagesContext } from './environment.js'
import { Inbox } from './inbox.js'
import { Outbox } from './outbox.js'
import { Requests } from './requests.js'
import type { ReceivedMessage } from './types.js'

/** The target of a broadcast. */
export const allPeers = Symbol('all peers')

type Target = PeerName | readonly PeerName[] | typeof allPeers

/** How long `close` waits for the peers to confirm the last messages. */
const closeTimeoutMs = 500

/** Peers may send new requests until gossip has told them that this node drains. That takes a few `rumorDelayMs`. */
const drainNoticeMs = 250

/** Connects the two layers: the outbox and the inbox deliver envelopes, and messages, requests and streams travel in them. */
export class MessageNode {
  readonly inbox: Inbox
  readonly requests: Requests
  readonly answers: Answers
  readonly #outbox: Outbox
  readonly #subscribed = new KeyedSubject<ReceivedMessage<unknown>>()
  readonly #closed = new Subject<never>()
  readonly #subscriptions = new Subscription()
  /** From when on the peers know that this node drains. */
  #noticedMs = Infinity
  /** Whether the messages for which `leave` waits are confirmed. */
  #isConfirmed: (() => boolean) | undefined
  #state: 'open' | 'closing' | 'closed' = 'open'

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
    this.requests = new Requests(context, this.#outbox)
    this.answers = new Answers(context, this.#outbox)
  }

  /** Makes `leave` wait for running requests in both directions, and for unconfirmed messages. */
  delayLeave(): void {
    const { gossip, scheduler } = this.context
    const draining$ = gossip.status$.pipe(filter(({ kind }) => kind === 'draining'))
    this.#subscriptions.add(draining$.subscribe(() => (this.#noticedMs = scheduler.now() + drainNoticeMs)))
    this.#subscriptions.add(
      gossip.delayLeave(
        'requests',
        pollWhile$(() => this.#hasRequests(), scheduler),
      ),
    )
    const unconfirmed$ = pollWhile$(() => this.#hasUnconfirmed() || this.#hasRequests(), scheduler)
    this.#subscriptions.add(gossip.delayLeave('unconfirmed messages', unconfirmed$, { isHandover: true }))
  }

  get isOpen(): boolean {
    return this.#state === 'open'
  }

  of$(topic: string): Observable<ReceivedMessage<unknown>> {
    this.context.topics.check(topic)
    return new Observable((subscriber) => {
      if (this.#state === 'closed') return subscriber.complete()
      this.#subscribed.of$(topic).subscribe(subscriber)
      for (const { peer, value } of this.context.startup.keptAbout(topic)) {
        const received = this.#decode(peer, topic, value)
        if (received !== undefined) subscriber.next(received)
      }
    })
  }

  send(target: Target, topic: string, value: unknown, isPaced = false): void {
    const content = ['message', topic, box(this.context.topics.encode(topic, value))] as const
    this.#outbox.sendMessage(this.#peersOf(target), this.#outbox.pack(content, typeof target !== 'string'), isPaced)
  }

  sendPaced(target: Target, topic: string, value: unknown): Promise<void> {
    return new Promise((resolve) => {
      const { directory, scheduler } = this.context
      this.send(target, topic, value, true)
      const peers = [...this.#peersOf(target)]
      // Without a live receiver no queue may ever fill, and a loop of paced messages would block the event loop.
      const mustYield = !this.isOpen || peers.every((peer) => directory.isDown(peer))
      const proceed = mustYield ? () => void scheduler.schedule(() => resolve()) : resolve
      const hasRoom = (): boolean => !peers.some((peer) => this.#outbox.isBusy(peer))
      if (hasRoom()) proceed()
      else this.#outbox.when$(hasRoom).subscribe(() => proceed())
    })
  }

  /** Delivers what is queued, and then releases everything. */
  close(): void {
    if (!this.isOpen) return
    this.#state = 'closing'
    this.#subscriptions.unsubscribe()
    const { scheduler, directory, losses } = this.context
    this.requests.close()
    this.answers.close()
    this.inbox.confirmAll()
    const flushed$ = this.#outbox.when$(() => this.#outbox.isFlushed)
    race(flushed$, timer(closeTimeoutMs, scheduler)).subscribe(() => {
      this.#state = 'closed'
      this.#outbox.close()
      this.inbox.close()
      directory.close()
      losses.close()
      this.#subscribed.complete()
      this.#closed.complete()
    })
  }

  #hasRequests(): boolean {
    const { scheduler, directory } = this.context
    const mayGetMore = this.answers.hasHandlers && directory.hasLivePeers && scheduler.now() < this.#noticedMs
    return mayGetMore || this.answers.isAnswering || this.requests.isWaiting
  }

  /** In a steady flow, the last messages are never confirmed. So the node waits only for those queued before the last request ended. */
  #hasUnconfirmed(): boolean {
    if (this.#outbox.isFlushed || this.#hasRequests()) {
      this.#isConfirmed = undefined
      return false
    }
    this.#isConfirmed ??= this.#outbox.mark()
    return !this.#isConfirmed()
  }

  #peersOf(target: Target): Iterable<PeerName> {
    if (target === allPeers) return this.context.directory.listed
    return typeof target === 'object' ? target : [target]
  }

  #take(peer: PeerName, content: Content): void {
    switch (content[0]) {
      case 'message':
        return this.#receive(peer, content[1], content[2][0])
      case 'request':
      case 'stream':
        return this.answers.start(peer, content)
      case 'next':
      case 'complete':
      case 'error':
        return this.requests.take(peer, content)
      case 'cancel':
        return this.answers.cancel(peer, content[1])
      case 'reset':
        this.requests.failAll(peer, 'the peer could not reach this node', content[1])
        return this.answers.cancelAll(peer)
    }
  }

  #receive(peer: PeerName, topic: string, value: unknown): void {
    this.context.startup.keep(peer, topic, value)
    const received = this.#subscribed.isObserved(topic) ? this.#decode(peer, topic, value) : undefined
    if (received !== undefined) this.#subscribed.next(topic, received)
  }

  /** Reports a value that does not fit the schema. */
  #decode(peer: PeerName, topic: string, value: unknown): ReceivedMessage<unknown> | undefined {
    try {
      return { peer, value: this.context.topics.decode(topic, value) }
    } catch (cause) {
      this.context.losses.invalid(peer, topic, messageOf(cause))
      return undefined
    }
  }
}
