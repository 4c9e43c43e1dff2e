import type { Gossip } from '../../../src/gossip/index.js'

const leaseMs = 3000

/** Each simulated pod holds a lease. That of a crashed pod must expire on all others in time, and no other may. */
export class Leases {
  readonly #holders = new Set<Gossip>()
  /** The time by which each expected expiry is due. */
  readonly #dueMs = new Map<string, number>()
  expiries = 0

  constructor(
    private readonly now: () => number,
    private readonly report: (problem: string) => void,
  ) {}

  add(pod: Gossip): void {
    this.#holders.add(pod)
    pod.updates$.subscribe(({ kind, peer }) => {
      if (kind !== 'expired') return
      if (this.#dueMs.delete(describe(peer, pod))) this.expiries += 1
      else this.report(`${describe(peer, pod)} has expired, although that pod has not crashed`)
    })
  }

  /** Call it each second. */
  renewAll(): void {
    for (const pod of this.#holders) pod.set('lease', true, { ttlMs: leaseMs })
    for (const [lease, dueMs] of this.#dueMs) {
      if (this.now() < dueMs) continue
      this.#dueMs.delete(lease)
      this.report(`${lease} has not expired within ${leaseMs} ms of the crash`)
    }
  }

  /** Renewals would hide what departed pods add to the idle traffic. */
  releaseAll(): void {
    for (const pod of this.#holders) pod.delete('lease')
  }

  beforeLeave(pod: Gossip): void {
    this.#holders.delete(pod)
    pod.delete('lease')
  }

  beforeCrash(pod: Gossip): void {
    this.#holders.delete(pod)
    for (const reader of this.#holders) this.#dueMs.set(describe(pod.name, reader), this.now() + leaseMs)
  }
}

const describe = (holder: string, reader: Gossip): string => `the lease of ${holder} on ${reader.name}`
