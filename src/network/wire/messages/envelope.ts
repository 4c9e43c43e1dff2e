import { formatAddress, isSameAddress } from '../../../core/lib/address.js'
import type { Message, Sender } from '../../../core/protocol/message.js'
import { protocolVersion } from '../../../core/protocol/protocol-version.js'
import type { WireBounds } from '../bounds.js'
import type { Read } from '../codecs/fault.js'
import { oneOf, type Parsed, type Properties, type Reader } from '../codecs/properties.js'
import { senderCodec, type SenderTuple } from '../codecs/address.js'
import { lineCodec } from '../codecs/text.js'

/** Reads one type of message from a parsed object, and writes it as text. */
export interface MessageCodec<M> {
  readonly read: (input: Parsed) => Read<M>
  readonly write: (message: M) => string
}

/** The properties of every message, without its type. */
export const envelopeParts = (bounds: WireBounds) => ({
  v: oneOf(String(protocolVersion), [protocolVersion]),
  c: lineCodec('Cluster', 'a name of a cluster', 1, bounds.maxClusterBytes),
  s: senderCodec(bounds),
})

/** Reads these properties. */
export const takeEnvelope = (
  properties: Properties,
  input: Parsed,
  { v, c, s }: { readonly v: Reader<number>; readonly c: Reader<string>; readonly s: Reader<Sender> },
): Pick<Message, 'cluster' | 'sender'> => {
  properties.take('v', input.v, v)
  return { cluster: properties.take('c', input.c, c), sender: properties.take('s', input.s, s) }
}

/** The envelope that was written last. It is nearly always the same for a node. */
let written = { cluster: '', sender: { name: '', address: { host: '', port: 0 }, generation: 0 }, start: '', end: '' }

/** The text of a message up to its own properties. */
export const envelopeText = ({ type, cluster, sender }: Pick<Message, 'type' | 'cluster' | 'sender'>): string => {
  const { name, address, generation } = written.sender
  const isSame = sender.name === name && sender.generation === generation && isSameAddress(sender.address, address)
  if (!isSame || cluster !== written.cluster) {
    const tuple: SenderTuple = [sender.name, formatAddress(sender.address), sender.generation]
    const start = `{"v":${protocolVersion},"c":${JSON.stringify(cluster)},"t":`
    written = { cluster, sender, start, end: `,"s":${JSON.stringify(tuple)}` }
  }
  return `${written.start}"${type}"${written.end}`
}

/** A further property as text; empty if there is no value. */
export const propertyText = (key: string, value: unknown): string =>
  value === undefined ? '' : `,"${key}":${JSON.stringify(value)}`

/** The same for a list, which is often empty. */
export const listText = (key: string, list: readonly unknown[]): string =>
  list.length === 0 ? `,"${key}":[]` : propertyText(key, list)

/** Makes V8 join a text that was built from parts. Otherwise each reader of the text would do so. */
export const flatten = (text: string): string => (Number.isNaN(text.charCodeAt(0)) ? '' : text)
