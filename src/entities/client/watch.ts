import { filter, map, Observable, Subject, Subscription } from 'rxjs'
import { deepFreeze, type Json } from '../../core/lib/json.js'
import { migrated, type CommandFailure } from '../runtime/user-code.js'
import type { Failure } from '../runtime/commands.js'
import type { Settings } from '../settings.js'

/** A committed state, as all subscribers of this node share it. */
export interface Seen {
  /** As the owner has it. `null` if the entity does not exist. */
  readonly json: string | null
  /** Migrated and frozen. The reader migrates, because the owner may run another release. */
  readonly value?: Json
  /** Why the state has no value. */
  readonly failure?: Failure
}

/**
 * The one stream that this node has for an entity, however many subscribe.
 *
 * Each subscriber must begin with a state that has all commands which were committed before it came. So a new subscriber opens the
 * stream again, and all others go on with the new one. Subscribers that come while a stream is opening share the next opening.
 */
export class Watch {
  readonly #states = new Subject<{ readonly opening: number; readonly seen: Seen }>()
  #stream = Subscription.EMPTY
  /** Counts the streams. */
  #opening = 0
  /** The opening that the latest subscriber needs. */
  #neededOpening = 0
  #isOpening = false
  #last: Seen = { json: null }

  readonly seen$ = new Observable<Seen>((subscriber) => {
    const needed = this.#opening + 1
    const own$ = this.#states.pipe(
      filter(({ opening }) => opening >= needed),
      map(({ seen }) => seen),
    )
    own$.subscribe(subscriber).add(() => this.#endIfUnused())
    this.#neededOpening = needed
    this.#openIfNeeded()
  })

  /** @param ended Is called when the last subscriber has gone. This watch must then get no other. */
  constructor(
    private readonly states$: Observable<string | null>,
    private readonly settings: Pick<Settings, 'migrate'>,
    private readonly ended: () => void,
  ) {}

  #openIfNeeded(): void {
    if (this.#isOpening || this.#opening === this.#neededOpening || !this.#states.observed) return
    this.#stream.unsubscribe()
    this.#isOpening = true
    this.#opening += 1
    this.#stream = this.states$.subscribe((json) => this.#take(json))
  }

  #take(json: string | null): void {
    const opening = this.#opening
    if (json !== this.#last.json) this.#last = seenOf(json, this.settings)
    this.#states.next({ opening, seen: this.#last })
    // A subscriber may have opened the stream again.
    if (opening === this.#opening) this.#isOpening = false
    this.#openIfNeeded()
  }

  #endIfUnused(): void {
    if (this.#states.observed) return
    this.#stream.unsubscribe()
    this.ended()
  }
}

const seenOf = (json: string | null, settings: Pick<Settings, 'migrate'>): Seen => {
  if (json === null) return { json }
  try {
    return { json, value: deepFreeze(JSON.parse(migrated(json, settings)) as Json) }
  } catch (stop) {
    return { json, failure: (stop as CommandFailure).failure }
  }
}
