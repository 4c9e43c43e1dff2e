import { Backoff } from '../../lib/pacing.js'
import type { PeerTable } from '../../membership/peer-table.js'
import type { Context } from '../../step.js'
import { VersionsChecksum } from './checksums.js'

/** One number for the versions of all peers on the membership list. Nodes with the same state have the same number. */
export class VersionsFingerprint {
  /** The fingerprint is valid as long as these numbers stay the same. */
  #computedFrom: readonly number[] = []
  #value = 0

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
  ) {}

  get value(): number {
    const { own } = this.context
    const { store } = this.peers
    const current = [store.revision, store.membershipList.fingerprint, own.maxVersion, own.gcVersion]
    if (current.some((number, i) => number !== this.#computedFrom[i])) {
      this.#computedFrom = current
      this.#value = this.#compute()
    }
    return this.#value
  }

  #compute(): number {
    const { store, digestView } = this.peers
    const checksum = new VersionsChecksum()
    for (const slot of store.membershipList.slots) checksum.add(digestView.maxVersion(slot), digestView.gcVersion(slot))
    return checksum.value
  }
}

/** After a disagreement a node waits for up to this many rounds before it assumes agreement again. */
const maxWaitRounds = 8

/**
 * Whether other nodes are likely to have the same membership list, or the same versions, as this node. Then a digest can be shorter.
 *
 * Agreement is likely if nothing changed for some rounds. A node that disagreed gets a longer digest that every node can read, and the
 * next attempt follows one round later, then two, and so on.
 */
export class LikelyAgreement {
  readonly #backoff: Backoff
  readonly #settledAfterMs: number

  /** @param settledAfterRounds For how many rounds nothing must have changed. */
  constructor(roundIntervalMs: number, settledAfterRounds: number) {
    this.#backoff = new Backoff(roundIntervalMs, maxWaitRounds * roundIntervalMs)
    this.#settledAfterMs = settledAfterRounds * roundIntervalMs
  }

  isLikely(changedMs: number, nowMs: number): boolean {
    return !this.#backoff.isActive(nowMs) && nowMs >= changedMs + this.#settledAfterMs
  }

  agreed(): void {
    this.#backoff.succeeded()
  }

  disagreed(nowMs: number): void {
    this.#backoff.failed(nowMs)
  }
}
