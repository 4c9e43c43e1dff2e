import type { UnknownValues, Update } from '../../../../src/gossip/node/contract/types.js'

export const ttlMs = 3000
export const renewMs = 1000

/** A write may need this time to leave its process, so it may be lost if the process hangs or crashes sooner. */
const maxLeavingMs = ttlMs - renewMs
/** The third law: for how long after its own pause a reader may hold a value. */
const maxHoldMs = 1000
/** A renewal lasts longer by the time that it has spent in connections: retransmissions, and short pauses of its receivers. */
const maxDelayMs = 4500
/** Each hop rounds the remaining time. */
const roundingMs = 5

/** All times are Unix ms. */
export interface Process {
  readonly host: string
  readonly pauses: { readonly fromMs: number; toMs: number }[]
  /** The `expiresAt` of each lease that the process sees. */
  readonly seen: Map<string, number>
  hasEnded: boolean
}

export interface Lease {
  readonly key: string
  readonly writer: Process
  state: 'held' | 'abandoned' | 'deleted'
  /** When the writer last renewed or deleted it. */
  writtenMs: number
}

/** Checks the fifth law, that no lease ends too early, and the third, that none ends too late. A lease's value is the time of its write. */
export class LeaseChecker {
  /** How many updates of each kind all processes have seen. */
  readonly counts = { set: 0, deleted: 0, expired: 0 }
  readonly #leases = new Map<string, Lease>()
  readonly #processes: Process[] = []

  constructor(
    private readonly now: () => number,
    private readonly report: (rule: string, detail: string) => void,
  ) {}

  started(host: string): Process {
    const process = { host, pauses: [], seen: new Map<string, number>(), hasEnded: false }
    this.#processes.push(process)
    return process
  }

  taken(writer: Process): Lease {
    const lease: Lease = { key: `lease:${this.#leases.size}`, writer, state: 'held', writtenMs: this.now() }
    this.#leases.set(lease.key, lease)
    return lease
  }

  heldBy(process: Process): Lease[] {
    return [...this.#leases.values()].filter(({ writer, state }) => writer === process && state === 'held')
  }

  /** A crash counts as a pause without an end. */
  paused(process: Process): void {
    if (!isPaused(process)) process.pauses.push({ fromMs: this.now(), toMs: Infinity })
    for (const lease of this.heldBy(process)) lease.state = 'abandoned'
  }

  resumed({ pauses }: Process): void {
    for (const pause of pauses) pause.toMs = Math.min(pause.toMs, this.now())
  }

  saw(reader: Process, update: Update<UnknownValues>): void {
    const lease = this.#leases.get(update.key)
    if (lease === undefined || reader.hasEnded) return
    const { key, writer, state, writtenMs } = lease
    const report = (rule: string): void =>
      this.report(
        rule,
        `${reader.host} got ${JSON.stringify(update)} at ${this.now()}; ${writer.host}: ${state}, written at ${writtenMs}`,
      )
    if (this.#isEarly(lease, update)) report('no lease ends too early')
    if (this.#isOverdue(reader, key) || isStretched(update)) report('no lease ends too late')
    if (update.kind === 'set') reader.seen.set(key, update.expiresAt as number)
    else reader.seen.delete(key)
    this.counts[update.kind] += 1
  }

  /** Call it at the end, for the leases that got no last update. */
  finish(): void {
    if (this.counts.set === 0) this.report('leases arrive', 'no process has seen a lease')
    for (const reader of this.#processes) {
      if (reader.hasEnded || isPaused(reader)) continue
      const overdue = [...reader.seen.keys()].find((key) => this.#isOverdue(reader, key))
      if (overdue !== undefined) this.report('no lease ends too late', `${reader.host} still has ${overdue}`)
    }
  }

  #isEarly({ writer, state, writtenMs }: Lease, update: Update<UnknownValues>): boolean {
    if (update.kind === 'set') return false
    if (update.kind === 'deleted') return state !== 'deleted'
    if (update.reason === 'restarted') return !writer.hasEnded
    if (state === 'held') return true
    const mayBeLost = writer.pauses.some(({ fromMs }) => fromMs >= writtenMs && fromMs < writtenMs + maxLeavingMs)
    if (mayBeLost) return this.now() + roundingMs < (update.previous as number) + ttlMs
    return state === 'deleted' || this.now() + roundingMs < writtenMs + ttlMs
  }

  #isOverdue(reader: Process, key: string): boolean {
    const expiresAt = (reader.seen.get(key) ?? Infinity) + roundingMs
    if (this.now() <= expiresAt) return false
    const pause = reader.pauses.findLast(({ fromMs }) => fromMs <= expiresAt)
    return pause === undefined || this.#runningMsSince(reader, pause.toMs) > maxHoldMs
  }

  #runningMsSince({ pauses }: Process, sinceMs: number): number {
    const later = pauses.filter(({ fromMs }) => fromMs > sinceMs)
    return this.now() - sinceMs - later.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0)
  }
}

const isPaused = ({ pauses }: Process): boolean => pauses.at(-1)?.toMs === Infinity

const isStretched = ({ kind, value, expiresAt = Infinity }: Update<UnknownValues>): boolean =>
  kind === 'set' && expiresAt > (value as number) + ttlMs + maxDelayMs
