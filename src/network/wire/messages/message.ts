import * as E from 'fp-ts/lib/Either.js'
import * as t from 'io-ts'
import type { Message } from '../../../core/protocol/message.js'
import type { WireBounds } from '../bounds.js'
import { failed, fault, type Read, survives } from '../codecs/fault.js'
import type { Parsed } from '../codecs/properties.js'
import { deltasMessageCodec } from './deltas.js'
import { digestCodec } from './digest.js'
import { rumorCodec } from './rumor.js'
import { refusalCodec } from './refusal.js'
import { replyCodec } from './reply.js'

/**
 * The codec for all messages. The property `t` selects one of five types, so that an error refers to that type. Unknown properties are
 * ignored, so a version of the protocol may get more of them.
 *
 * It writes text directly, which takes a third of the time of creating an object and encoding it.
 */
export const messageCodec = (bounds: WireBounds): t.Type<Message, string> => {
  const digest = digestCodec(bounds)
  const reply = replyCodec(bounds)
  const deltas = deltasMessageCodec(bounds)
  const rumor = rumorCodec(bounds)
  const refusal = refusalCodec(bounds)

  const read = (input: unknown): Read<Message> => {
    if (typeof input !== 'object' || input === null || Array.isArray(input)) return fault('a message', input)
    const parsed = input as Parsed
    switch (parsed.t) {
      case 'digest':
        return digest.read(parsed)
      case 'reply':
        return reply.read(parsed)
      case 'deltas':
        return deltas.read(parsed)
      case 'rumor':
        return rumor.read(parsed)
      case 'refusal':
        return refusal.read(parsed)
      default:
        return fault('a known type of message', parsed.t, ['t'])
    }
  }

  const encode = (message: Message): string => {
    switch (message.type) {
      case 'digest':
        return digest.write(message)
      case 'reply':
        return reply.write(message)
      case 'deltas':
        return deltas.write(message)
      case 'rumor':
        return rumor.write(message)
      case 'refusal':
        return refusal.write(message)
    }
  }

  return new t.Type<Message, string>(
    'Message',
    (input): input is Message => survives(() => E.isRight(read(JSON.parse(encode(input as Message))))),
    (input, context) => {
      const message = read(input)
      return E.isRight(message) ? message : failed(message.left, input, context)
    },
    encode,
  )
}
