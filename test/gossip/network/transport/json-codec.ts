import { left, right } from 'fp-ts/lib/Either.js'
import type { Codec } from '../../../../src/gossip/network/codec.js'
import type { Message } from '../../../../src/gossip/core/state/messages/message.js'
import { generateKey, Keyring, readKey } from '../../../../src/gossip/network/security/keyring.js'
import { type Sessions, sessionsOf } from '../../../../src/gossip/network/security/session.js'

/**
 * Creates a minimal codec that accepts any object with a `type`, since transport tests don't depend on message
 * contents.
 */
export const jsonCodec = (maxMessageBytes = 262_144): Codec => ({
  maxMessageBytes,
  encode: (message) => JSON.stringify(message),
  decode: (data) => {
    try {
      const value = JSON.parse(typeof data === 'string' ? data : Buffer.from(data).toString()) as unknown
      return typeof value === 'object' && value !== null && 'type' in value
        ? right(value as Message)
        : left({ kind: 'wrong-shape', detail: 'no type' })
    } catch {
      return left({ kind: 'not-json', detail: 'not JSON' })
    }
  },
})

export const keyring = new Keyring([readKey(generateKey())!])

/** Creates sessions for a standalone transport that isn't attached to a node. */
export const testSessions = (codec: Codec = jsonCodec(), keys?: Keyring): Sessions =>
  sessionsOf({ codec, keyring: keys, isPeerAt: () => false, isOwnAddress: () => false, count: () => undefined })
