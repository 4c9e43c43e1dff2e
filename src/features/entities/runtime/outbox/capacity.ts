import { show } from '../../../../lib/show.js'
import { type Permit, Semaphore } from '../semaphore.js'
import { wake$ } from '../system-commands.js'
import type { RuntimeContext } from '../context.js'

/** How many entities a process claims ahead for each kind, so that fast handlers need not wait for a commit each time. */
export const prefetchCount = 1000
/** The store keeps the rest of a backlog, and the poller offers it later. */
const maxWaiters = 5000
const isolateAfterCrashes = 2

interface KindLimits {
  readonly handlers: Semaphore
  readonly claims: Semaphore
  /** For events that have met a crash. They are not claimed ahead, so a second crash counts against few of them. */
  readonly poisonClaims: Semaphore
}

/** The first waiting event of an entity. */
export interface Candidate {
  readonly id: string
  readonly kind: string
  readonly crashes: number
}

/** Backpressure for events. Each kind has its own limits, so a slow receiver delays no events of other kinds. */
export class Capacity {
  readonly #byKind = new Map<string, KindLimits>()

  constructor(
    private readonly context: RuntimeContext,
    private readonly isOpen: () => boolean,
  ) {}

  /** Limits the handlers of a kind that run at the same time. */
  handlersOf(kind: string): Semaphore {
    return this.#limitsOf(kind).handlers
  }

  /** Whether this release has a handler. If not, it reports that. The event then waits, and uses up no attempt. */
  checkHandler({ id, kind }: Candidate): boolean {
    const { handlers, reports } = this.context
    if (handlers.has(kind)) return true
    const culprit = `the handler of the event ${show(kind)}`
    reports.noteFailure('entities-event-failed', culprit, id, 'this release has no such handler')
    return false
  }

  hasRoomFor(candidate: Candidate): boolean {
    return this.#claimsFor(candidate).hasRoom
  }

  /** Returns the permit to claim an event, if there is room. */
  tryAcquire(candidate: Candidate): Permit | undefined {
    return this.isOpen() ? this.#claimsFor(candidate).tryAcquire(this.#keyOf(candidate)) : undefined
  }

  /** Wakes the entity when there is room for its event. */
  enqueue(candidate: Candidate): void {
    const claims = this.#claimsFor(candidate)
    if (claims.waiterCount >= maxWaiters) return
    claims.reserve(this.#keyOf(candidate), wake$(candidate.id, this.context))
  }

  /** Wakes the entities that have waited while this process could not start handlers. */
  resume(): void {
    for (const { claims } of this.#byKind.values()) claims.grant()
  }

  #claimsFor({ kind, crashes }: Candidate): Semaphore {
    const { claims, poisonClaims } = this.#limitsOf(kind)
    if (crashes === 0 || !this.isOpen()) return claims
    return crashes < isolateAfterCrashes ? poisonClaims : this.context.isolation
  }

  #keyOf({ id }: Candidate): string {
    return `event/${this.context.type}/${id}`
  }

  #limitsOf(kind: string): KindLimits {
    const { handlerConcurrency } = this.context
    const limits = this.#byKind.get(kind) ?? {
      handlers: new Semaphore(() => handlerConcurrency),
      claims: new Semaphore(() => (this.isOpen() ? handlerConcurrency + prefetchCount : 0)),
      poisonClaims: new Semaphore(() => handlerConcurrency),
    }
    this.#byKind.set(kind, limits)
    return limits
  }
}
