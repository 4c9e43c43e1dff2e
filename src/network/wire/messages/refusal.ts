import type { RefusalMessage } from '../../../core/protocol/message.js'
import type { WireBounds } from '../bounds.js'
import { countCodec, optionalCountCodec } from '../codecs/count.js'
import { oneOf, Properties } from '../codecs/properties.js'
import { lineCodec } from '../codecs/text.js'
import { envelopeParts, envelopeText, type MessageCodec, takeEnvelope, propertyText } from './envelope.js'

// beside the names of both clusters
const fewWords = 256

const anyVersion = countCodec('a protocol version')
const exchangePart = optionalCountCodec('a number of an exchange')
const reasonPart = oneOf('a known reason', [
  'cluster',
  'protocol-version',
  'certificate',
  'admission',
  'name',
  'receiver',
])

/** A refusal. It has the same form in every version of the protocol, so that all nodes can read it. */
export const refusalCodec = (bounds: WireBounds): MessageCodec<RefusalMessage> => {
  const envelope = { ...envelopeParts(bounds), v: anyVersion }
  const words = lineCodec('Words', 'a few words', 0, 2 * bounds.maxClusterBytes + fewWords)
  return {
    read: (input) => {
      const properties = new Properties()
      const { cluster, sender } = takeEnvelope(properties, input, envelope)
      const exchange = properties.take('x', input.x, exchangePart)
      const reason = properties.take('reason', input.reason, reasonPart)
      const expected = properties.take('expected', input.expected, words)
      const received = properties.take('received', input.received, words)
      return properties.make<RefusalMessage>({ type: 'refusal', cluster, sender, exchange, reason, expected, received })
    },
    write: (message) => {
      const { exchange, reason, expected, received } = message
      const words =
        propertyText('reason', reason) + propertyText('expected', expected) + propertyText('received', received)
      return `${envelopeText(message)}${propertyText('x', exchange)}${words}}`
    },
  }
}
