import type { Json } from '../../lib/json.js'
import type { Settings } from '../settings.js'
import type { Delta, DigestRow, IndirectProbe, PeerName, Sender, SuspicionReport } from './message.js'

/** Upper bounds for the encoded size of each part, in bytes. They are all that the core knows about the wire format. */
export interface Sizes {
  /** A message with empty lists and without optional properties. */
  readonly envelope: (cluster: string, sender: Sender, to: string) => number
  readonly row: (row: DigestRow) => number
  /** An empty list of names. */
  readonly names: number
  readonly name: (name: PeerName) => number
  /** An empty list of suspicions. */
  readonly suspicions: number
  readonly suspicion: (suspicion: SuspicionReport) => number
  /** A list with one indirect probe in it. */
  readonly indirectProbe: (probe: IndirectProbe) => number
  /** A delta without its entries. */
  readonly deltaHeader: (delta: Pick<Delta, 'name' | 'address'>) => number
  readonly entry: (key: string, value: Json) => number
}

/** An envelope names the address that was dialled. This is the longest one. */
export const longestAddress = 'x'.repeat(262)

/** How many bytes this node may use for the parts of a message. */
export const messageBudget = (settings: Settings, sizes: Sizes, { name, address }: Sender) => {
  const { cluster, maxMessageBytes, maxDigestBytes } = settings
  // This node may take a later generation, with more digits.
  const envelopeBytes = sizes.envelope(cluster, { name, address, generation: Number.MAX_SAFE_INTEGER }, longestAddress)
  const digestBytes = Math.min(maxDigestBytes, maxMessageBytes / 2 - envelopeBytes)
  return {
    /** All parts together, without the envelope. */
    bytes: maxMessageBytes - envelopeBytes,
    /** The digest: at most half of a message, so that deltas fit beside it. */
    digestBytes,
    /** The names of the declined peers, which are a part of the digest. */
    declinedBytes: digestBytes / 8,
  }
}

/** The rows of a message, up to a number of bytes. */
export class RowList {
  readonly rows: DigestRow[] = []
  /** An upper bound of the encoded bytes. */
  bytes = 0

  constructor(private readonly sizes: Sizes) {}

  /** Adds a row if the list then takes at most `budget` bytes. Returns whether it did. */
  add(row: DigestRow, budget: number): boolean {
    const bytes = this.bytes + this.sizes.row(row)
    if (bytes > budget) return false
    this.bytes = bytes
    this.rows.push(row)
    return true
  }

  /** Adds the rows in their order up to the first that does not fit. */
  addAll(rows: readonly DigestRow[], budget: number): this {
    for (const row of rows) if (!this.add(row, budget)) break
    return this
  }
}
