import type { DigestRow } from '../protocol/message.js'
import type { Sizes } from '../protocol/sizes.js'
import type { OwnPeer } from '../state/own-peer.js'
import type { Environment } from '../step.js'

/** An envelope names the address that was dialled. This is the longest one. */
export const longestAddress = 'x'.repeat(262)

/** How many bytes this node may use for the parts of a message. */
export class MessageBudget {
  /** All parts together, without the envelope. */
  readonly bytes: number
  /** The digest: at most half of a message, so that deltas fit beside it. */
  readonly digestBytes: number
  /** The names of the declined peers. */
  readonly declinedBytes: number
  /** A digest that such names follow. They count towards its half of the message. */
  readonly digestBytesBesideNames: number

  constructor({ settings, sizes }: Environment, { name, address }: Pick<OwnPeer, 'name' | 'address'>) {
    const { cluster, maxMessageBytes, maxDigestBytes } = settings
    // this node may take a later generation, with more digits
    const sender = { name, address, generation: Number.MAX_SAFE_INTEGER }
    const envelopeBytes = sizes.envelope(cluster, sender, longestAddress)
    this.bytes = maxMessageBytes - envelopeBytes
    const halfBytes = maxMessageBytes / 2 - envelopeBytes
    this.digestBytes = Math.min(maxDigestBytes, halfBytes)
    this.declinedBytes = this.digestBytes / 8
    this.digestBytesBesideNames = Math.min(maxDigestBytes, halfBytes - this.declinedBytes)
  }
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

  /** Adds either all rows or none. */
  addWhole(rows: readonly DigestRow[], budget: number): boolean {
    if (this.#bytes > budget) return false
    const [bytes, count] = [this.#bytes, this.rows.length]
    if (this.addAll(rows, budget)) return true
    this.#bytes = bytes
    this.rows.length = count
    return false
  }
}
