import type { RefusalMessage } from './message.js'
import type { VersionRange } from './versions.js'

/** Describes why incoming data was rejected. */
export interface WireError {
  readonly kind:
    | 'not-json'
    | 'wrong-shape'
    | 'out-of-bounds' // the message is too long
    | 'unknown-version' // we may still have a version in common, so keep the connection
    | 'unknown-type' // a message type from a later release; skip it and keep the connection
    | 'other-key' // encrypted with a key we don't have, or unencrypted when encryption is required
    | 'refused-key' // another node reports that it cannot decrypt this node's messages
    | 'not-admitted' // the sender was rejected because of its certificate or by the `admit` option
    | 'forged' // decryption failed: tampered with, or created without the key
  /** Describes the first error, for logging. Never contains the whole input. */
  readonly detail: string
  /** The refusal to send back, if the sender can correct the problem. */
  readonly refusal?: Pick<RefusalMessage, 'reason' | 'expected' | 'received'>
  /** For `unknown-version`: the versions that the sender speaks. */
  readonly versions?: VersionRange
}

/** A frame in wire format: either a line of text or a binary record. */
export type Encoded = string | Uint8Array
