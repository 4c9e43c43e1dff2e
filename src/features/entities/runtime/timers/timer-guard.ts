import { timer } from 'rxjs'
import { nameOf } from '../../cluster/process.js'
import { quarantineAfterCrashes } from '../quarantine.js'
import type { Permit } from '../semaphore.js'
import { wake$ } from '../system-commands.js'
import type { RuntimeContext } from '../context.js'
import type { PoisonTimer } from '../record.js'

export type TimerDecision =
  | { readonly kind: 'run' | 'wait' }
  /** The turn must commit `poison`. After `record-attempt`, the timer runs in the next turn. */
  | { readonly kind: 'record-attempt' | 'quarantine'; readonly poison: PoisonTimer }

/** The first crash is not among the recorded attempts. */
const maxAttempts = quarantineAfterCrashes - 1
/** An attempt takes less than this. If its process is still live afterwards, it has only lost the entity or a write. */
const attemptTtlMs = 30_000
/** This is short, because it also delays a quarantine after all processes have restarted under new names. */
const unknownProcessGraceMs = 5000

/**
 * Counts the crashes of timers without an extra write for healthy ones. A timer runs before its turn commits anything,
 * so its first crash leaves no trace. Each timer that was already due when this process became its owner may therefore be
 * a poison timer, one that kills its process. So the process records the attempt in the row before it runs that timer.
 */
export class TimerGuard {
  /** The entity whose timer runs in isolation, from the record of its attempt until its result is committed. */
  #isolated: { readonly id: string; readonly permit: Permit } | undefined

  constructor(private readonly context: RuntimeContext) {}

  decide(id: string, poison: PoisonTimer, nowMs: number): TimerDecision {
    const { self } = this.context.placement
    const { name, dueMs, survivor } = poison
    if (survivor === self || poison.attempts.some(({ process }) => process === self)) return { kind: 'run' }
    const crashed = poison.attempts.filter((attempt) => this.#hasCrashed(attempt, nowMs))
    if (crashed.length >= maxAttempts)
      return { kind: 'quarantine', poison: { name, dueMs, attempts: [], isQuarantined: true } }
    // The failure detector may not have noticed the latest crashes yet.
    const attempts = poison.attempts.filter((one) => crashed.includes(one) || nowMs - one.atMs < attemptTtlMs)
    if (attempts.length >= maxAttempts) return { kind: 'wait' }
    if (attempts.length === maxAttempts - 1 && !this.#tryIsolate(id)) return { kind: 'wait' }
    return { kind: 'record-attempt', poison: { name, dueMs, attempts: [...attempts, { process: self, atMs: nowMs }] } }
  }

  /** Call this when a turn that has run timers of the entity is over. */
  endIsolation(id: string): void {
    if (this.#isolated?.id === id) this.#isolated.permit.unsubscribe()
  }

  close(): void {
    this.#isolated?.permit.unsubscribe()
  }

  /** A process that this node has never seen may be working in another cluster, so its attempt gets the time to finish. */
  #hasCrashed({ process, atMs }: PoisonTimer['attempts'][number], nowMs: number): boolean {
    const { placement } = this.context
    if (placement.live.includes(process)) return false
    const name = nameOf(process)
    const isReplaced = placement.live.map(nameOf).includes(name)
    // The clock of that process may have been ahead.
    return isReplaced || placement.isGone(process) || Math.abs(nowMs - atMs) >= unknownProcessGraceMs
  }

  #tryIsolate(id: string): boolean {
    const { isolation, type, scheduler } = this.context
    if (this.#isolated?.id === id && !this.#isolated.permit.closed) return true
    const key = `timer/${type}/${id}`
    const permit = isolation.tryAcquire(key)
    if (permit === undefined) {
      isolation.reserve(key, wake$(id, this.context))
      return false
    }
    // The entity may move before its timer runs.
    permit.add(timer(attemptTtlMs, scheduler).subscribe(() => permit.unsubscribe()))
    this.#isolated = { id, permit }
    return true
  }
}
