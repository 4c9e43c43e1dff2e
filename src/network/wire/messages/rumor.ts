import type { RumorMessage } from '../../../core/protocol/message.js'
import type { WireBounds } from '../bounds.js'
import { deltasCodec } from '../codecs/delta.js'
import { indirectProbesCodec } from '../codecs/indirect-probes.js'
import { suspicionsCodec } from '../codecs/suspicions.js'
import { Properties } from '../codecs/properties.js'
import { envelopeParts, envelopeText, type MessageCodec, takeEnvelope, listText, propertyText } from './envelope.js'

/** Rumors: deltas outside an exchange, suspicions, and indirect probes. */
export const rumorCodec = (bounds: WireBounds): MessageCodec<RumorMessage> => {
  const envelope = envelopeParts(bounds)
  const suspects = suspicionsCodec(bounds)
  const indirect = indirectProbesCodec(bounds)
  const deltasPart = deltasCodec(bounds)
  return {
    read: (input) => {
      const properties = new Properties()
      const { cluster, sender } = takeEnvelope(properties, input, envelope)
      const suspicions = properties.take('suspects', input.suspects, suspects)
      const probes = properties.take('probes', input.probes, indirect)
      const deltas = properties.take('deltas', input.deltas, deltasPart)
      return properties.make<RumorMessage>({ type: 'rumor', cluster, sender, deltas, suspicions, probes })
    },
    write: (message) => {
      const optionalText = propertyText('suspects', suspects.encode(message.suspicions))
      const probesText = propertyText('probes', indirect.encode(message.probes))
      return `${envelopeText(message)}${optionalText}${probesText}${listText('deltas', deltasPart.encode(message.deltas))}}`
    },
  }
}
