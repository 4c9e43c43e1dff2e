import { Observable, Subject, type Subscription } from 'rxjs'
import type { PeerName } from '../index.js'
import { type Answer, Answers } from './answers.js'
import type { Listener } from './connections.js'
import type { Context } from './context.js'
import type { Content } from './envelope.js'
import type { Inbox } from './inbox.js'
import { Outbox } from './outbox.js'
import { Requests } from './requests.js'
import type { Topics } from './topics.js'
import type { LostMessage, Received, RequestOptions } from './types.js'

/** How long `close` waits for the peers to confirm the last messages. */
const closeTimeoutMs = 500
const closePollMs = 10

/** Connects the application with the inbox and the outbox. */
export class MessageNode {
  readonly #subscribed = new Map<string, Subject<Received<unknown>>>()
  readonly #lost = new Subject<LostMessage>()
  readonly #outbox: Outbox
  readonly #requests: Requests
  readonly #answers: Answers
  readonly #deferred: (() => void)[] = []
  #isClosed = false

  readonly lost$ = this.#lost.asObservable()

  constructor(
    private readonly context: Context,
    private readonly topics: Topics,
    private readonly inbox: Inbox,
    private readonly listener: Listener,
  ) {
    this.#outbox = new Outbox(context, listener.port, {
      lost: (message) => this.#defer(() => this.#lost.next(message)),
      looped: (content) => this.#defer(() => this.#take(context.name, content)),
      ended: (peer, cause) => {
        this.#requests.failAll(peer, cause)
        if (cause.reason === 'disconnected') context.gossip.suspect(peer)
      },
    })
    this.#requests = new Requests(context, topics, this.#outbox)
    this.#answers = new Answers(context, topics, this.#outbox)
    inbox.received$.subscribe(({ peer, value }) => this.#take(peer, value))
  }

  of$(topic: string): Observable<Received<unknown>> {
    this.topics.check(topic)
    return new Observable((subscriber) => {
      if (this.#isClosed) return subscriber.complete()
      const messages = this.#subscribed.get(topic) ?? new Subject()
      this.#subscribed.set(topic, messages)
      messages.subscribe(subscriber).add(() => {
        if (!messages.observed) this.#subscribed.delete(topic)
      })
    })
  }

  broadcast(topic: string, value: unknown): void {
    this.#outbox.broadcast(topic, ['message', topic, this.topics.encode(topic, value)])
  }

  send(peer: PeerName, topic: string, value: unknown): void {
    this.#outbox.send(peer, topic, ['message', topic, this.topics.encode(topic, value)])
  }

  request(peer: PeerName | undefined, topic: string, value: unknown, options?: RequestOptions): Observable<unknown> {
    return this.#requests.make(peer, topic, value, options?.timeoutMs)
  }

  answer(topic: string, project: Answer): Subscription {
    return this.#answers.add(topic, project)
  }

  close(): Promise<void> {
    return new Promise((resolve) => {
      const poll = (leftMs: number): void => {
        if (this.#outbox.isEmpty || leftMs <= 0) resolve(this.#closeNow())
        else this.context.scheduler.schedule(() => poll(leftMs - closePollMs), closePollMs)
      }
      poll(closeTimeoutMs)
    })
  }

  #closeNow(): Promise<void> {
    this.#isClosed = true
    this.inbox.close()
    this.#answers.close()
    this.#outbox.close()
    this.context.directory.close()
    this.#defer(() => {
      for (const messages of this.#subscribed.values()) messages.complete()
      this.#lost.complete()
    })
    return this.listener.close()
  }

  #take(peer: PeerName, content: Content): void {
    switch (content[0]) {
      case 'message':
        return this.#emit(peer, content[1], content[2])
      case 'question':
        return this.#answers.reply(peer, content[1], content[2], content[3], content[4])
      case 'answer':
        return this.#requests.answered(peer, content[1], content[2])
      case 'refusal':
        return this.#requests.refused(peer, content[1], content[2])
    }
  }

  #emit(peer: PeerName, topic: string, value: unknown): void {
    try {
      this.#subscribed.get(topic)?.next({ peer, value: this.topics.decode(topic, value) })
    } catch (cause) {
      this.#lost.next({ peer, topic, reason: 'invalid', detail: (cause as Error).message })
    }
  }

  /** No subscriber runs during a `send`, because it may send again. */
  #defer(work: () => void): void {
    if (this.#deferred.push(work) === 1) this.context.scheduler.schedule(() => this.#runDeferred())
  }

  #runDeferred(): void {
    for (const work of this.#deferred.splice(0)) work()
  }
}
