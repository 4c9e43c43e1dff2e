import type { ReplyMessage } from '../../../core/protocol/message.js'
import type { WireBounds } from '../bounds.js'
import { positionalReplyPart, positionalReplyText } from '../codecs/positional-reply.js'
import { countCodec } from '../codecs/count.js'
import { deltasCodec } from '../codecs/delta.js'
import { writeRateChangeCodec } from '../codecs/write-rate.js'
import { declinedCodec } from '../codecs/names.js'
import { observerText } from '../codecs/observer-text.js'
import { Properties } from '../codecs/properties.js'
import { envelopeParts, envelopeText, type MessageCodec, takeEnvelope, listText, propertyText } from './envelope.js'
import { rowsText, takeRows } from './rows.js'

const exchangePart = countCodec('a number of an exchange')

/** The second message of an exchange: what the initiator lacks, and what the responder lacks. */
export const replyCodec = (bounds: WireBounds): MessageCodec<ReplyMessage> => {
  const envelope = envelopeParts(bounds)
  const deltasPart = deltasCodec(bounds)
  const declinedPart = declinedCodec(bounds)
  const textPart = observerText(bounds)
  return {
    read: (input) => {
      const properties = new Properties()
      const { cluster, sender } = takeEnvelope(properties, input, envelope)
      const exchange = properties.take('x', input.x, exchangePart)
      const writeRateChange = properties.take('w', input.w, writeRateChangeCodec)
      const positional = properties.take('k', input.k, positionalReplyPart)
      const declined = properties.take('n', input.n, declinedPart)
      const next = properties.take('next', input.next, textPart)
      const why = properties.take('why', input.why, textPart)
      const rows = takeRows(properties, input, sender, bounds)
      const deltas = properties.take('deltas', input.deltas, deltasPart)
      return properties.make<ReplyMessage>({
        type: 'reply',
        cluster,
        sender,
        exchange,
        next,
        why,
        writeRateChange,
        positional,
        declined,
        rows,
        deltas,
      })
    },
    write: (message) => {
      const { sender, exchange, writeRateChange, positional, declined, rows, deltas } = message
      const start = `${envelopeText(message)},"x":${exchange}${propertyText('w', writeRateChange)}`
      const optionalText = positional === undefined ? '' : `,"k":${positionalReplyText(positional)}`
      const deltasText = listText('deltas', deltasPart.encode(deltas))
      const pageText = propertyText('next', message.next) + propertyText('why', message.why)
      return `${start}${pageText}${optionalText}${propertyText('n', declined)}${rowsText(rows, sender)}${deltasText}}`
    },
  }
}
