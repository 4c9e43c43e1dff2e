import type { Address } from '../core/lib/address.js'
import type { Json } from '../core/lib/json.js'
import type { IndirectProbe, PeerName, DigestRow, Sender, SuspicionReport } from '../core/messages/message.js'
import type { Sizes } from '../core/messages/sizes.js'
import { maxRate } from './codecs/write-rate.js'
import { jsonBytes, maxDigits, numberBytes, stringBytes } from './json-bytes.js'
import {
  addressBytes,
  comma,
  falseBytes,
  frames,
  indirectProbeBytes,
  rowBytes,
  senderBytes,
  statusBytes,
  suspicionBytes,
} from './part-bytes.js'

// The base needs no extra space: it replaces the lowest generation, whose offset is 1.
const minOffsetBytes = 1
// generation, heartbeat, age, from, gc version, to version, sender's max
const deltaNumbers = 7

const rateDigits = numberBytes(maxRate)
const checkDigits = numberBytes(2 ** 32 - 1)

/** Upper bounds for packing messages. Numbers that are not known yet count with their maximum length. */
export const jsonSizes: Sizes = {
  envelope: (cluster: string, sender: Sender, to: string): number =>
    Math.max(frames.digest + stringBytes(to) + falseBytes, frames.reply) +
    stringBytes(cluster) +
    senderBytes(sender) +
    maxDigits +
    frames.base +
    minOffsetBytes,
  writeRate: Math.max(frames.writeRate + 2 * rateDigits, frames.writeRateChange + '-'.length + rateDigits),
  // The longest form, plus a versions fingerprint and the separator before the upper digits.
  positional: frames.positional + ' '.length + 3 * maxDigits + checkDigits,
  sections: frames.sections + 2 * maxDigits,
  number: (value: number): number => numberBytes(value) + comma,
  digit: 1,
  // The worst case: the name shares no prefix, and the base is 1.
  row: (row: DigestRow): number => rowBytes(row, 0, row.generation) + comma,
  names: frames.declined,
  name: (name: PeerName): number => stringBytes(name) + comma,
  suspicions: frames.suspicions,
  suspicion: (suspicion: SuspicionReport): number => suspicionBytes(suspicion) + comma,
  indirectProbe: (probe: IndirectProbe): number => frames.probes + indirectProbeBytes(probe),
  deltaHeader: ({ name, address }: { readonly name: PeerName; readonly address: Address }): number =>
    frames.delta + stringBytes(name) + addressBytes(address) + deltaNumbers * maxDigits + statusBytes + comma,
  entry: (key: string, value: Json): number =>
    frames.entry + maxDigits + stringBytes(key) + jsonBytes(value) + maxDigits + comma,
}
