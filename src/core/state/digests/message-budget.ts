import type { DigestRow, Sender } from '../messages/message.js'
import type { Sizes } from '../messages/sizes.js'
import type { Environment } from '../environment.js'

/** An envelope names the address that was dialled. This is the longest one. */
export const longestAddress = 'x'.repeat(262)

/** How many bytes this node may use for the parts of a message. */
export interface MessageBudget {
  /** All parts together, without the envelope. */
  readonly bytes: number
  /** The digest: at most half of a message, so that deltas fit beside it. */
  readonly digestBytes: number
  /** The names of the declined peers, which are a part of the digest. */
  readonly declinedBytes: number
}

export const messageBudget = ({ settings, sizes }: Environment, { name, address }: Sender): MessageBudget => {
  const { cluster, maxMessageBytes, maxDigestBytes } = settings
  // this node may take a later generation, with more digits
  const envelopeBytes = sizes.envelope(cluster, { name, address, generation: Number.MAX_SAFE_INTEGER }, longestAddress)
  const digestBytes = Math.min(maxDigestBytes, maxMessageBytes / 2 - envelopeBytes)
  return { bytes: maxMessageBytes - envelopeBytes, digestBytes, declinedBytes: digestBytes / 8 }
}

/** The rows of a message, up to a number of bytes. */
export class RowList {
  readonly rows: DigestRow[] = []
  #bytes = 0

  constructor(private readonly sizes: Sizes) {}

  /** An upper bound of the encoded bytes. */
  get bytes(): number {
    return this.#bytes
  }

  /** Adds a row if the list then takes at most `budget` bytes. Returns whether it did. */
  add(row: DigestRow, budget: number): boolean {
    const bytes = this.#bytes + this.sizes.row(row)
    if (bytes > budget) return false
    this.#bytes = bytes
    this.rows.push(row)
    return true
  }

  /** Adds the rows in their order up to the first that does not fit. Returns whether all did. */
  addAll(rows: readonly DigestRow[], budget: number): boolean {
    return rows.every((row) => this.add(row, budget))
  }
}
