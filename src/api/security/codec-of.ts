import type { Config } from '../options/config.js'
import type { Codec } from '../../core/protocol/codec.js'
import type { Keyring } from '../../network/security/keyring.js'
import { plainCodec } from '../../network/security/plain-codec.js'
import { SealingCodec } from '../../network/security/sealing-codec.js'
import { jsonCodec } from '../../network/wire/codec.js'

/**
 * The wire format of a node; encrypted if the node has keys.
 *
 * @param wallMs Reads the wall clock.
 */
export const codecOf = (config: Config, keyring?: Keyring, wallMs: () => number = Date.now): Codec => {
  const json = jsonCodec()
  const { encode, decode } = keyring === undefined ? plainCodec(json) : new SealingCodec(json, keyring, wallMs)
  return { encode, decode, maxMessageBytes: json.maxMessageBytes, packedBytes: config.maxMessageBytes }
}
