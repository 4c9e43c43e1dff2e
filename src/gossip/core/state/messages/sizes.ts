import type { Json } from '../../../../lib/pure/json.js'
import type { Settings } from '../settings.js'
import type { Delta, DigestRow, IndirectProbe, PeerName, Sender, SuspicionReport } from './message.js'

/**
 * Upper bounds on the encoded size of each message part, in bytes. This is all the core knows about the wire format.
 */
export interface Sizes {
  /** The size of a message with empty lists and no optional properties. */
  readonly envelope: (cluster: string, sender: Sender, to: string) => number
  readonly row: (row: DigestRow) => number
  /** The size of an empty list of names. */
  readonly names: number
  readonly name: (name: PeerName) => number
  /** The size of an empty list of suspicions. */
  readonly suspicions: number
  readonly suspicion: (suspicion: SuspicionReport) => number
  /** The size of a list that contains one indirect probe. */
  readonly indirectProbe: (probe: IndirectProbe) => number
  /** The size of a delta without its entries. */
  readonly deltaHeader: (delta: Pick<Delta, 'name' | 'address' | 'roles' | 'zone'>) => number
  readonly entry: (key: string, value: Json) => number
}

/** A placeholder for the longest possible address, used to size envelopes. */
export const longestAddress = 'x'.repeat(262)

export const messageBudget = (settings: Settings, sizes: Sizes, { name, address }: Sender) => {
  const { cluster, maxMessageBytes, maxDigestBytes } = settings
  // Assume the largest possible generation, since raising our generation may add digits.
  const envelopeBytes = sizes.envelope(cluster, { name, address, generation: Number.MAX_SAFE_INTEGER }, longestAddress)
  const digestBytes = Math.min(maxDigestBytes, maxMessageBytes / 2 - envelopeBytes)
  return {
    /** The total budget, excluding the envelope. */
    bytes: maxMessageBytes - envelopeBytes,
    /** The digest's budget: at most half a message, to leave room for deltas. */
    digestBytes,
    /** The share of the digest's budget available for declined peers' names. */
    declinedBytes: digestBytes / 8,
  }
}

/** Collects a message's rows within a byte budget. */
export class RowList {
  readonly rows: DigestRow[] = []
  /** An upper bound on the encoded size. */
  bytes = 0

  constructor(private readonly sizes: Sizes) {}

  /** Adds a row if the list stays within `budget` bytes. Returns whether it was added. */
  add(row: DigestRow, budget: number): boolean {
    const bytes = this.bytes + this.sizes.row(row)
    if (bytes > budget) return false
    this.bytes = bytes
    this.rows.push(row)
    return true
  }

  /** Adds rows in order, stopping at the first one that doesn't fit. */
  addAll(rows: readonly DigestRow[], budget: number): this {
    for (const row of rows) if (!this.add(row, budget)) break
    return this
  }
}
