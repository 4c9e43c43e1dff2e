import { filter, map, Observable, Subject, Subscription } from 'rxjs'
import { deepFreeze, type Json } from '../../../lib/pure/json.js'
import type { FailureDetails } from '../runtime/commands.js'
import { type CommandFailure, migrated } from '../runtime/user-code.js'
import type { EntitySettings } from '../settings.js'

/** A committed state. All subscribers on this node share the object. */
export interface StateSnapshot {
  /** The state as the owner stores it, or `null` if the entity does not exist. */
  readonly json: string | null
  /** The migrated, frozen state. The reader migrates it, because the owner may run another release. */
  readonly value?: Json
  /** Is set instead of `value` if the migration has failed. */
  readonly failure?: FailureDetails
}

/**
 * Shares one stream from an entity's owner among all subscribers on this node.
 *
 * A subscriber's first state must include every command that was committed before it subscribed, so replaying the last state would be
 * a stale read. Instead, a new subscriber reopens the stream for all of them. Subscribers that arrive while a stream is opening share
 * the next one.
 */
export class Watch {
  readonly #snapshots = new Subject<{ readonly generation: number; readonly snapshot: StateSnapshot }>()
  #stream = Subscription.EMPTY
  /** Rises each time that the stream is opened. */
  #generation = 0
  /** The generation that the newest subscriber waits for. */
  #neededGeneration = 0
  /** Whether the current stream has yet to emit its first state. */
  #isOpening = false
  #last: StateSnapshot = { json: null }

  readonly snapshots$ = new Observable<StateSnapshot>((subscriber) => {
    const needed = this.#generation + 1
    const fresh$ = this.#snapshots.pipe(
      filter(({ generation }) => generation >= needed),
      map(({ snapshot }) => snapshot),
    )
    fresh$.subscribe(subscriber).add(() => this.#endIfUnused())
    this.#neededGeneration = needed
    this.#openIfNeeded()
  })

  /** @param ended Is called when the last subscriber has unsubscribed. The watch must not be used afterwards. */
  constructor(
    private readonly states$: Observable<string | null>,
    private readonly settings: Pick<EntitySettings, 'migrate'>,
    private readonly ended: () => void,
  ) {}

  #openIfNeeded(): void {
    if (this.#isOpening || this.#generation === this.#neededGeneration || !this.#snapshots.observed) return
    this.#stream.unsubscribe()
    this.#isOpening = true
    this.#generation += 1
    this.#stream = this.states$.subscribe((json) => this.#publish(json))
  }

  #publish(json: string | null): void {
    const generation = this.#generation
    if (json !== this.#last.json) this.#last = snapshotOf(json, this.settings)
    this.#snapshots.next({ generation, snapshot: this.#last })
    // A subscriber's callback may have subscribed again, and so reopened the stream.
    if (generation === this.#generation) this.#isOpening = false
    this.#openIfNeeded()
  }

  #endIfUnused(): void {
    if (this.#snapshots.observed) return
    this.#stream.unsubscribe()
    this.ended()
  }
}

export const snapshotOf = (json: string | null, settings: Pick<EntitySettings, 'migrate'>): StateSnapshot => {
  if (json === null) return { json }
  try {
    return { json, value: deepFreeze(JSON.parse(migrated(json, settings)) as Json) }
  } catch (thrown) {
    return { json, failure: (thrown as CommandFailure).failure }
  }
}
