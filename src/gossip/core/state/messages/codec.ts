import type { Json } from '../../../../lib/pure/json.js'
import type { Settings } from '../settings.js'
import type { Delta, DigestRow, IndirectProbe, PeerName, RefusalMessage, Sender, SuspicionReport } from './message.js'

/** Why something from the network is not a message that this node accepts. */
export interface WireError {
  readonly kind:
    | 'not-json'
    | 'wrong-shape'
    | 'out-of-bounds' // the message is too long
    | 'unknown-version' // the sender may speak a common protocol version as well, so keep the connection
    | 'unknown-type' // a type of message that a later release has added; skip it, and keep the connection
    | 'other-key' // encrypted with a key that this node does not have, or not encrypted where it must be
    | 'refused-key' // another node reports that it cannot decrypt this node's messages
    | 'not-admitted' // its sender may not take part, by its certificate or by the option `admit`
    | 'forged' // it does not decrypt: changed on the way, or made without the key
  /** The first error, for a log. It never contains the whole input. */
  readonly detail: string
  /** The refusal to send back, if the sender can correct the problem. */
  readonly refusal?: Pick<RefusalMessage, 'reason' | 'expected' | 'received'>
  /** For `unknown-version`: the versions that the sender speaks. */
  readonly versions?: VersionRange
}

/** A frame as it travels: one line of text, or the bytes of a record. */
export type Encoded = string | Uint8Array

/** The lowest and the highest protocol version that a node speaks. It speaks all versions between them, too. */
export type VersionRange = readonly [min: number, max: number]

/** The versions that this release speaks, for gossip and for messages. Read docs/internals/protocol.md before you change them. */
export const protocolVersions: VersionRange = [1, 1]

/** The version that two nodes use with each other: the highest one that both speak. `undefined` if there is none. */
export const commonVersion = (theirs: VersionRange, ours: VersionRange = protocolVersions): number | undefined => {
  const version = Math.min(theirs[1], ours[1])
  return version >= Math.max(theirs[0], ours[0]) ? version : undefined
}

export const formatVersions = ([min, max]: VersionRange): string =>
  min === max ? `protocol version ${min}` : `protocol versions ${min} to ${max}`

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

/** Collects the rows of a message within a budget of bytes. */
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
