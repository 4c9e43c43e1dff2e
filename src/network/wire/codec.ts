import { type Either, flatMap, isLeft, left, right } from 'fp-ts/lib/Either.js'
import * as t from 'io-ts'
import {
  type Codec,
  commonVersion,
  type Encoded,
  formatVersions,
  protocolVersions,
  type WireError,
} from '../../core/state/messages/codec.js'
import type { Message } from '../../core/state/messages/message.js'
import { asBuffer } from '../../lib/as-buffer.js'
import { fitsBytes, wireLimits } from './bytes.js'
import { describe, firstError, object, optional, tuple } from './combinators.js'
import { messages } from './messages.js'
import { integer } from './scalars.js'

/**
 * Encodes each message as one JSON object. `decode` never throws.
 *
 * @example jsonCodec().decode('{"v":2,"t":"digest"}') // left({ kind: 'unknown-version', ... })
 */
export const jsonCodec = (maxMessageBytes: number = wireLimits.maxMessageBytes): Codec => {
  // A push goes to several peers in a row.
  let last: { readonly message: Message; readonly text: string } | undefined
  return {
    maxMessageBytes,
    encode: (message) => {
      if (last?.message !== message) last = { message, text: encode(message) }
      return last.text
    },
    decode: (data) => flatMap(parse(data, maxMessageBytes), decode),
  }
}

/** The size of a message without encryption. */
export const messageBytes = (message: Message): number => Buffer.byteLength(encode(message))

const codecOf = (type: Message['type']) => messages[type] as t.Type<Message, unknown>

const encode = (message: Message): string => JSON.stringify(codecOf(message.type).encode(message))

const parse = (data: Encoded, maxBytes: number): Either<WireError, unknown> => {
  const text = typeof data === 'string' ? data : asBuffer(data).toString()
  if (!fitsBytes(text, maxBytes))
    return left({ kind: 'out-of-bounds', detail: `a message of more than ${maxBytes} bytes` })
  try {
    return right(JSON.parse(text))
  } catch {
    // The error of JSON.parse quotes the input, which must not reach a log.
    return left({ kind: 'not-json', detail: `${text.length} characters that are not JSON` })
  }
}

const protocolVersion = integer('a protocol version')
const versionRange = tuple('a range of versions', [protocolVersion, protocolVersion])

/**
 * What a node can read of a message in any version. `v` is the version of this message. `vs` is the range that its sender speaks,
 * left out if that is `v` alone.
 */
const header = object({ v: protocolVersion, vs: optional(versionRange), t: t.string }, 'a message')

const knownType = t.keyof(messages)

const decode = (json: unknown): Either<WireError, Message> => {
  const head = header.decode(json)
  if (isLeft(head)) return wrongShape(head.left)
  const { v, vs: versions = [v, v], t: type } = head.right
  // A refusal has the same form in every version.
  if (type !== 'refusal' && commonVersion([v, v]) === undefined) {
    const detail = `it speaks ${formatVersions(versions)}, this node ${formatVersions(protocolVersions)}`
    return left({ kind: 'unknown-version', detail, versions })
  }
  if (!knownType.is(type)) return left({ kind: 'unknown-type', detail: `a message of the type ${describe(type)}` })
  const message = codecOf(type).decode(json)
  return isLeft(message) ? wrongShape(message.left) : message
}

const wrongShape = (errors: t.Errors) => left<WireError>({ kind: 'wrong-shape', detail: firstError(errors) })
