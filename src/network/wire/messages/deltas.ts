import type { DeltasMessage } from '../../../core/protocol/message.js'
import type { WireBounds } from '../bounds.js'
import { deltasCodec } from '../codecs/delta.js'
import { Properties } from '../codecs/properties.js'
import { envelopeParts, envelopeText, type MessageCodec, takeEnvelope, listText } from './envelope.js'

/** The third message of an exchange: what the responder lacks. */
export const deltasMessageCodec = (bounds: WireBounds): MessageCodec<DeltasMessage> => {
  const envelope = envelopeParts(bounds)
  const deltasPart = deltasCodec(bounds)
  return {
    read: (input) => {
      const properties = new Properties()
      const { cluster, sender } = takeEnvelope(properties, input, envelope)
      const deltas = properties.take('deltas', input.deltas, deltasPart)
      return properties.make<DeltasMessage>({ type: 'deltas', cluster, sender, deltas })
    },
    write: (message) => `${envelopeText(message)}${listText('deltas', deltasPart.encode(message.deltas))}}`,
  }
}
