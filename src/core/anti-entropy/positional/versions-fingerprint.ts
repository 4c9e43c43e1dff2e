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
