import type { Config } from '../options/config.js'
import { maxNameLength } from '../options/option-codecs.js'
import type { Codec, TextCodec } from '../../core/protocol/codec.js'
import type { Keyring } from '../../network/security/keyring.js'
import { plainCodec } from '../../network/security/plain-codec.js'
import { SealingCodec } from '../../network/security/sealing-codec.js'
import type { WireBounds } from '../../network/wire/bounds.js'
import { jsonCodec } from '../../network/wire/codec.js'

/** The maximum size of a UTF-16 code unit in UTF-8. */
const bytesPerUnit = 3

/** The codecs that were made last. They hold no state, so nodes with the same bounds can share them. */
let latest: { readonly key: string; readonly json: TextCodec; readonly plain: Codec } | undefined

/**
 * The wire format with the limits of a node; encrypted if the node has keys.
 *
 * Nodes with equal limits share the JSON codec. This saves 17 KB for each node of a simulation.
 *
 * @param wallMs Reads the wall clock.
 */
export const codecOf = (config: Config, keyring?: Keyring, wallMs: () => number = Date.now): Codec => {
  const { json, plain } = sharedCodecs(boundsOf(config))
  return keyring === undefined ? plain : new SealingCodec(json, keyring, wallMs)
}

/** The same without encryption: its messages are text. */
export const textCodecOf = (config: Config): TextCodec => sharedCodecs(boundsOf(config)).json

const boundsOf = ({ maxMessageBytes, maxEntryBytes, maxKeyBytes, maxDepth }: Config): WireBounds => {
  const maxNameBytes = bytesPerUnit * maxNameLength
  return { maxMessageBytes, maxEntryBytes, maxKeyBytes, maxDepth, maxNameBytes, maxClusterBytes: maxNameBytes }
}

const sharedCodecs = (bounds: WireBounds): NonNullable<typeof latest> => {
  const key = Object.values(bounds).join()
  if (latest?.key !== key) {
    const json = jsonCodec(bounds)
    latest = { key, json, plain: plainCodec(json) }
  }
  return latest
}
