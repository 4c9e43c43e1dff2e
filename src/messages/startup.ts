import { filter, merge, type Observable, Subject, take } from 'rxjs'
import type { PeerName } from '../index.js'
import type { MessagesContext } from './context.js'
import type { Message } from './delivery/envelope.js'

/** Bounds the memory of an application that never finishes its start. */
const maxKeptMessages = 10_000

/** The time in which `delayReady` holds the node, and the application may still add subscribers and handlers. */
export class Startup {
  readonly #kept: { readonly peer: PeerName; readonly message: Message }[] = []
  readonly #handlers = new Subject<string>()
  readonly #over$: Observable<unknown>
  #hasOverflowed = false

  constructor(private readonly context: MessagesContext) {
    this.#over$ = context.gossip.status$.pipe(
      filter(({ kind }) => kind !== 'idle' && this.isOver),
      take(1),
    )
    this.#over$.subscribe(() => (this.#kept.length = 0))
  }

  get isOver(): boolean {
    return this.context.gossip.status.waitsFor === undefined
  }

  keep(peer: PeerName, message: Message): void {
    if (this.isOver || this.#hasOverflowed) return
    if (this.#kept.length < maxKeptMessages) return void this.#kept.push({ peer, message })
    this.#hasOverflowed = true
    const explanation =
      `more than ${maxKeptMessages} messages have arrived while the application starts: ` +
      'a subscriber that comes later misses the further ones; subscribe earlier'
    this.context.report({ kind: 'messages-missed', peer, message: explanation })
  }

  keptAbout(topic: string): readonly { readonly peer: PeerName; readonly message: Message }[] {
    return this.#kept.filter(({ message }) => message[1] === topic)
  }

  /** Emits once, when the topic gets a handler or the startup ends. */
  handlerOf$(topic: string): Observable<unknown> {
    return merge(this.#handlers.pipe(filter((added) => added === topic)), this.#over$).pipe(take(1))
  }

  handlerAdded(topic: string): void {
    this.#handlers.next(topic)
  }
}
