// How a lease in a store ages, be it the claim of a job or the entry of a seed.
//
// A process that finds a lease unchanged since its last poll adds the time between the two polls to the age, and saves that by
// compare-and-set. A renewal clears the age. So the age outlives the processes that measure it, no time counts twice, and no clocks are
// compared. While the database takes no writes, the holder cannot renew its lease, but the lease does not age either.
import * as t from 'io-ts'
import type { Clock } from '../core/lib/clock.js'

/** The most that one poll adds. A longer time between two polls may hide an outage. */
export const maxAgeStepMs = 3000

export const storedLease = t.intersection([
  /** The version of the row that last renewed the lease. */
  t.type({ renewal: t.number }),
  /** At least this much time has passed since then. */
  t.partial({ ageMs: t.number }),
])

export type StoredLease = t.TypeOf<typeof storedLease>

export const hasExpired = ({ ageMs = 0 }: StoredLease, expiryMs: number): boolean => ageMs >= expiryMs

/** What one process remembers of the leases in one row. */
export class LeaseWatch {
  #leases: readonly StoredLease[] = []
  #polledMs = -Infinity

  constructor(private readonly clock: Clock) {}

  get hasPolled(): boolean {
    return this.#polledMs > -Infinity
  }

  /** Call this after each poll that has succeeded, with the leases that the row then has. */
  remember(leases: readonly StoredLease[]): void {
    this.#leases = leases
    this.#polledMs = this.clock().monotonicMs
  }

  isUnchanged({ renewal, ageMs }: StoredLease): boolean {
    return this.#leases.some((lease) => lease.renewal === renewal && lease.ageMs === ageMs)
  }

  /** The lease with its present age. Only a successful save proves that age. */
  aged<Lease extends StoredLease>(loaded: Lease): Lease {
    if (!this.isUnchanged(loaded)) return loaded
    const stepMs = Math.min(Math.floor(this.clock().monotonicMs - this.#polledMs), maxAgeStepMs)
    return { ...loaded, ageMs: (loaded.ageMs ?? 0) + stepMs }
  }
}
