import { endWith, filter, type Observable, Subject, take } from 'rxjs'
import type { Namespace, PeerName } from '../index.js'

/** A message as it travelled, before a schema decoded it. */
interface Kept {
  readonly peer: PeerName
  readonly topic: string
  readonly value: unknown
}

/** Bounds the memory of an application that never finishes its start. */
const maxKeptMessages = 10_000

/** The time in which an application still adds its subscribers and handlers. See the option `startup`. */
export class Startup {
  readonly #kept: Kept[] = []
  /** The topics that get a handler. Completes when the startup ends. */
  readonly #handlers = new Subject<string>()
  #isOver: boolean
  #hasOverflowed = false

  constructor(
    end: PromiseLike<unknown> | undefined,
    private readonly report: Namespace['report'],
  ) {
    this.#isOver = end === undefined
    const finish = (): void => {
      this.#isOver = true
      this.#kept.length = 0
      this.#handlers.complete()
    }
    end?.then(finish, finish)
  }

  get isOver(): boolean {
    return this.#isOver
  }

  keep(peer: PeerName, topic: string, value: unknown): void {
    if (this.#isOver || this.#hasOverflowed) return
    if (this.#kept.length < maxKeptMessages) return void this.#kept.push({ peer, topic, value })
    this.#hasOverflowed = true
    const message =
      `more than ${maxKeptMessages} messages have arrived while the application starts: ` +
      'a subscriber that comes later misses the further ones; subscribe earlier'
    this.report({ kind: 'messages-missed', peer, message })
  }

  keptAbout(topic: string): readonly Kept[] {
    return this.#kept.filter((message) => message.topic === topic)
  }

  /** Emits once, when the topic gets a handler or the startup ends. */
  handlerOf$(topic: string): Observable<unknown> {
    return this.#handlers.pipe(
      endWith(topic),
      filter((added) => added === topic),
      take(1),
    )
  }

  handlerAdded(topic: string): void {
    this.#handlers.next(topic)
  }
}
