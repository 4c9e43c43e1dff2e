import { filter, Observable, take } from 'rxjs'
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import type { PeerName } from '../index.js'
import { reasonOf } from '../lib/show.js'
import type { MessagesContext } from './context.js'
import type { Message } from './delivery/envelope.js'
import type { ReceivedMessage } from './types.js'

/** Bounds the memory of an application that never finishes its start. */
const maxKeptMessages = 10_000

/** Gives messages to their subscribers. While `delayReady` holds the node, it also keeps them for the subscribers that are still to come. */
export class Receiving {
  readonly #subscribed = new KeyedSubject<ReceivedMessage<unknown>>()
  readonly #kept: (readonly [PeerName, Message])[] = []
  #arrivals = 0

  constructor(private readonly context: MessagesContext) {
    const started$ = context.gossip.status$.pipe(filter(({ kind, waitsFor }) => kind !== 'idle' && !waitsFor))
    started$.pipe(take(1)).subscribe(() => (this.#kept.length = 0))
  }

  of$(topic: string): Observable<ReceivedMessage<unknown>> {
    this.context.topics.codecsOf(topic)
    return new Observable((subscriber) => {
      this.#subscribed.of$(topic).subscribe(subscriber)
      for (const [peer, message] of this.#kept.filter(([, kept]) => kept[1] === topic)) {
        const received = this.#decode(peer, message)
        if (received !== undefined) subscriber.next(received)
      }
    })
  }

  take(peer: PeerName, message: Message): void {
    if (this.context.gossip.status.waitsFor !== undefined) this.#keep(peer, message)
    const received = this.#subscribed.isObserved(message[1]) ? this.#decode(peer, message) : undefined
    if (received !== undefined) this.#subscribed.next(message[1], received)
  }

  close(): void {
    this.#subscribed.complete()
  }

  #keep(peer: PeerName, message: Message): void {
    if (++this.#arrivals <= maxKeptMessages) this.#kept.push([peer, message])
    if (this.#arrivals !== maxKeptMessages + 1) return
    const explanation =
      `more than ${maxKeptMessages} messages have arrived while the application starts: ` +
      'a subscriber that comes later misses the further ones; subscribe earlier'
    this.context.keys.report({ kind: 'messages-missed', peer, message: explanation })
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
