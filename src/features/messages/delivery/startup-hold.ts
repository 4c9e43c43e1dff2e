import { type BehaviorSubject, filter, Subject, Subscription } from 'rxjs'
import type { PeerName } from '../../../gossip/index.js'
import type { EncodedEnvelope } from './frame.js'
import { WaitingLine } from './waiting-line.js'

export interface HeldMessage extends EncodedEnvelope {
  readonly peer: PeerName
}

/** Queues incoming messages and calls, in order, while the node's shared maps and presence are loading. */
export class StartupHold {
  readonly #released = new Subject<HeldMessage>()
  readonly #line = new WaitingLine<HeldMessage>((message) => this.#released.next(message))
  readonly #releases: Subscription

  readonly released$ = this.#released.asObservable()

  constructor(private readonly loadingCount: BehaviorSubject<number>) {
    this.#releases = loadingCount.pipe(filter((count) => count === 0)).subscribe(() => this.#line.release())
  }

  get isActive(): boolean {
    return this.loadingCount.value > 0 || !this.#line.isEmpty
  }

  /** Queues a message for `released$`. Only call this while the hold is active. */
  add(message: HeldMessage): void {
    this.#line.push(message)
  }

  /** Calls `resume` once everything that's already queued has been released. */
  whenOver(resume: () => void): Subscription {
    if (this.isActive) return this.#line.wait(resume)
    resume()
    return Subscription.EMPTY
  }

  /** Discards whatever is still queued. */
  close(): void {
    this.#releases.unsubscribe()
    this.#line.clear()
  }
}
