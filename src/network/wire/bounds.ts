/**
 * The limits for messages from the network. A node checks them before the core sees a message.
 *
 * There are no limits for the number of rows, deltas and entries, because `maxMessageBytes` limits them all.
 *
 * @example const bounds: WireBounds = { maxMessageBytes: 65_536, maxEntryBytes: 16_384, maxKeyBytes: 256,
 *   maxNameBytes: 256, maxClusterBytes: 128, maxDepth: 32 }
 */
export interface WireBounds {
  /** Bytes of a whole message in UTF-8. Checked before it is parsed. */
  readonly maxMessageBytes: number
  /**
   * Bytes of an entry as this node would encode it (`Sizes.entry`), so that it can relay each entry that it accepts: `1e20` has 4 bytes on
   * the way in and 21 on the way out. `set` uses the same limit.
   */
  readonly maxEntryBytes: number
  /** Bytes of a key in UTF-8. */
  readonly maxKeyBytes: number
  /** Bytes of a peer's name in UTF-8. The default name `host:port` may have 259. */
  readonly maxNameBytes: number
  /** Bytes of the cluster's name in UTF-8. */
  readonly maxClusterBytes: number
  /** The depth of nested arrays and objects in a value. A deeper value could be parsed, but not encoded again. */
  readonly maxDepth: number
}
