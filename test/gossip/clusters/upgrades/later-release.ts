import { isRight, left } from 'fp-ts/lib/Either.js'
import { formatAddress } from '../../../../src/lib/pure/address.js'
import { commonVersion, type VersionRange } from '../../../../src/gossip/core/state/messages/versions.js'
import type { Codec } from '../../../../src/gossip/network/codec.js'
import { jsonCodec } from '../../../../src/gossip/network/wire/codec.js'

interface Parsed {
  readonly v: number
  readonly vs?: VersionRange
  readonly t: string
  readonly body?: object
}

const current = jsonCodec()

/**
 * Creates the codec for one connection of a hypothetical later release. It makes every kind of change that
 * docs/internals/protocol.md allows:
 *
 * - Every message has a new property.
 * - Every third rumor has the new type `hint`.
 * - Version 2 nests the message in `body`, so version 1 can't read it.
 *
 * @param written Called with each message's destination and version, once the other end has sent something.
 */
export const laterCodec = (vs: VersionRange, written: (to: string, version: number) => void): Codec => {
  let other: { readonly address: string; readonly versions: VersionRange } | undefined
  let rumors = 0
  return {
    ...current,
    encode: (message) => {
      const v = (other && commonVersion(other.versions, vs)) ?? vs[0]
      if (other !== undefined) written(other.address, v)
      const t = message.type === 'rumor' && ++rumors % 3 === 0 ? 'hint' : message.type
      const body = { ...(JSON.parse(current.encode(message)) as object), zone: { name: 'eu-1' } }
      return JSON.stringify(v === 1 || t === 'refusal' ? { ...body, v, vs, t } : { v, vs, t, body })
    },
    decode: (data) => {
      const parsed = JSON.parse(String(data)) as Parsed
      const { v, vs: theirs = [v, v], t, body = parsed } = parsed
      if (t !== 'refusal' && commonVersion([v, v], vs) === undefined) {
        return left({ kind: 'unknown-version', detail: `version ${v}`, versions: theirs })
      }
      const decoded = current.decode(JSON.stringify({ ...body, v: 1, t: t === 'hint' ? 'rumor' : t }))
      if (isRight(decoded)) other = { address: formatAddress(decoded.right.sender.address), versions: theirs }
      return decoded
    },
  }
}
