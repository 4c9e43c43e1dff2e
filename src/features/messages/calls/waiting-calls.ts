import { type Observable, Subscription } from 'rxjs'
import type { MessagesContext } from '../context.js'
import { EnvelopeStore } from '../delivery/envelope-store.js'
import type { CallStart } from '../delivery/envelope.js'
import { sharedAmongCalls$ } from './share-among-calls.js'

/** The memory that a waiting call takes on top of its encoded size. */
const overheadBytes = 1500

/** Holds incoming calls during startup, within `maxUnackedBytes`, until the hold is over and they can start. */
export class WaitingCalls {
  readonly #store: EnvelopeStore<CallStart>
  readonly #changes$: Observable<void>

  /** @param changes$ Emits when the result of `canStart` may have changed. */
  constructor(
    private readonly context: MessagesContext,
    private readonly canStart: (topic: string) => boolean,
    changes$: Observable<unknown>,
  ) {
    this.#store = new EnvelopeStore(context.maxUnackedBytes, overheadBytes)
    this.#changes$ = sharedAmongCalls$(changes$)
  }

  /** Passes the call's value to `start` later. Returns `undefined` if there's no room for the call. */
  add(callStart: CallStart, start: (value: unknown) => void): Subscription | undefined {
    const { topic } = callStart
    const encoded = this.#store.put(callStart)
    if (encoded === undefined) return undefined
    const waiting = new Subscription(() => this.#store.free(encoded))
    const startIfPossible = (): void => {
      if (!this.canStart(topic)) return
      waiting.unsubscribe()
      start(this.#store.read(encoded).body.value)
    }
    const afterHold = (): void => {
      startIfPossible()
      if (!waiting.closed) waiting.add(this.#changes$.subscribe(startIfPossible))
    }
    waiting.add(this.context.hold.whenOver(afterHold))
    return waiting
  }
}
