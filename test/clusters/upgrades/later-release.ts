import { isRight, left } from 'fp-ts/lib/Either.js'
import { formatAddress } from '../../../src/core/lib/address.js'
import type { TextCodec } from '../../../src/core/protocol/codec.js'
import type { Message } from '../../../src/core/protocol/message.js'
import { commonVersion, type VersionRange } from '../../../src/core/protocol/version.js'
import { jsonCodec } from '../../../src/network/wire/codec.js'

interface Parsed {
  readonly v: number
  readonly vs?: VersionRange
  readonly t: string
  readonly body?: object
}

const current = jsonCodec()

/**
 * The codec of an imagined later release that follows docs/guides/upgrades.md. It makes each kind of change that the page allows:
 *
 * - All its messages have a new property.
 * - Every third rumor has the new type `hint`.
 * - Its version 2 nests the message in `body`, so that version 1 cannot read it.
 *
 * @param written Receives the destination and the version of each message.
 */
export const laterCodec = (vs: VersionRange, written: (to: string, version: number) => void): TextCodec => {
  const announced = new Map<string, VersionRange>()
  let rumors = 0
  return {
    ...current,
    encode: (message) => {
      const to = destinationOf(message)
      const theirs = announced.get(to)
      const v = (theirs && commonVersion(theirs, vs)) ?? vs[0]
      written(to, v)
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
      if (isRight(decoded)) announced.set(formatAddress(decoded.right.sender.address), theirs)
      return decoded
    },
  }
}

const destinationOf = (message: Message): string => {
  if (message.type === 'digest') return message.to
  return message.receiver === undefined ? '' : formatAddress(message.receiver.address)
}
