import * as E from 'fp-ts/lib/Either.js'
import type { DigestMessage } from '../../../core/protocol/message.js'
import type { WireBounds } from '../bounds.js'
import { AddressText } from '../codecs/address.js'
import { positionalDigestPart, positionalDigestText } from '../codecs/positional-digest.js'
import { countCodec } from '../codecs/count.js'
import { fault } from '../codecs/fault.js'
import { writeRateCodec } from '../codecs/write-rate.js'
import { oneOf, Properties } from '../codecs/properties.js'
import { declinedCodec } from '../codecs/names.js'
import { observerText } from '../codecs/observer-text.js'
import { envelopeParts, envelopeText, type MessageCodec, takeEnvelope, propertyText } from './envelope.js'
import { rowsText, takeRows } from './rows.js'

const exchangePart = countCodec('a number of an exchange')
const flagPart = oneOf('boolean', [true, false])

/** The first message of an exchange: the initiator's digest. */
export const digestCodec = (bounds: WireBounds): MessageCodec<DigestMessage> => {
  const envelope = envelopeParts(bounds)
  const declinedPart = declinedCodec(bounds)
  const textPart = observerText(bounds)
  return {
    read: (input) => {
      const properties = new Properties()
      const { cluster, sender } = takeEnvelope(properties, input, envelope)
      const exchange = properties.take('x', input.x, exchangePart)
      const to = properties.take('to', input.to, AddressText)
      const complete = properties.take('full', input.full, flagPart)
      const writeRate = properties.take('w', input.w, writeRateCodec)
      const positional = properties.take('k', input.k, positionalDigestPart)
      const declined = properties.take('n', input.n, declinedPart)
      const from = properties.take('from', input.from, textPart)
      const why = properties.take('why', input.why, textPart)
      const rows = takeRows(properties, input, sender, bounds)
      const read = properties.make<DigestMessage>({
        type: 'digest',
        cluster,
        sender,
        exchange,
        from,
        why,
        to,
        complete,
        writeRate,
        positional,
        declined,
        rows,
      })
      const isContradictory = E.isRight(read) && complete && positional !== undefined
      return isContradictory ? fault('no positional part in a complete digest', positional, ['k']) : read
    },
    write: (message) => {
      const { sender, exchange, to, complete, writeRate, positional, declined, rows } = message
      const start = `${envelopeText(message)},"x":${exchange},"to":${JSON.stringify(to)},"full":${complete}`
      const writeRateText = propertyText('w', writeRateCodec.encode(writeRate))
      const optionalText = positional === undefined ? '' : `,"k":${positionalDigestText(positional)}`
      const pageText = propertyText('from', message.from) + propertyText('why', message.why)
      return `${start}${pageText}${writeRateText}${optionalText}${propertyText('n', declined)}${rowsText(rows, sender)}}`
    },
  }
}
