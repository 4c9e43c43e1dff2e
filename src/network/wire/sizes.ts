import { type Address, formatAddress } from '../../core/lib/address.js'
import type { Json } from '../../core/lib/json.js'
import type { IndirectProbe, PeerName, DigestRow, Sender, SuspicionReport } from '../../core/protocol/message.js'
import type { Sizes } from '../../core/protocol/sizes.js'
import { maxRate } from './codecs/write-rate.js'
import { jsonBytes, maxDigits, numberBytes, stringBytes } from './json-bytes.js'
import { ageOf, statusNumber } from './codecs/status.js'

/** Each part includes a trailing comma. The sum is then one byte too high, but independent of the order. */
export const comma = 1

const frame = (text: string): number => text.replaceAll('_', '').length

/** The fixed text around the variable parts. `_` is a placeholder and is not counted. */
export const frames = {
  digest: frame('{"v":1,"c":_,"t":"digest","s":_,"x":_,"to":_,"full":_,"rows":[_]}'),
  reply: frame('{"v":1,"c":_,"t":"reply","s":_,"x":_,"rows":[_],"deltas":[_]}'),
  deltas: frame('{"v":1,"c":_,"t":"deltas","s":_,"deltas":[_]}'),
  rumor: frame('{"v":1,"c":_,"t":"rumor","s":_,"deltas":[_]}'),
  refusal: frame('{"v":1,"c":_,"t":"refusal","s":_,"reason":_,"expected":_,"received":_}'),
  answers: frame('"x":_,'),
  base: frame('"g":_,'),
  writeRate: frame('"w":[_,_],'),
  writeRateChange: frame('"w":_,'),
  positional: frame('"k":[_,_,"_",_,[_],[_]],'),
  heartbeatsOnly: frame('"k":[_,_,"_",_,_],'),
  sectioned: frame('"k":[_,_,[_],[_],[_]],'),
  sections: frame(',[_,_,[_],[_]]'),
  positionalReply: frame('"k":[_,"_"],'),
  namedSections: frame(',[_]'),
  versionsDiffer: frame(',null'),
  declined: frame('"n":[_],'),
  unread: frame('"k":null,'),
  sender: frame('[_,_,_]'),
  suspicions: frame('"suspects":[_],'),
  suspicion: frame('[_,_,_,[_],[_]]'),
  probes: frame('"probes":[_],'),
  probe: frame('[_,_,_]'),
  delta: frame('[_,_,_,_,_,_,_,_,_,_,[_]]'),
  entry: frame('[_,_,_,_]'),
}
export const falseBytes = 5
export const statusBytes = 1

export const addressBytes = (address: Address): number => stringBytes(formatAddress(address))

export const senderBytes = ({ name, address, generation }: Sender): number =>
  frames.sender + stringBytes(name) + addressBytes(address) + numberBytes(generation)

/** The size of a row whose name shares a prefix with the previous row. Trailing zeros are left out. */
export const rowBytes = (row: DigestRow, shared: number, offset: number): number => {
  const age = ageOf(row)
  const status = statusNumber(row.status)
  let bytes = age > 0 ? comma + numberBytes(age) : 0
  if (bytes > 0 || status > 0) bytes += comma + statusBytes
  if (bytes > 0 || row.gcVersion > 0) bytes += comma + numberBytes(row.gcVersion)
  if (bytes > 0 || row.maxVersion > 0) bytes += comma + numberBytes(row.maxVersion)
  if (bytes > 0 || row.heartbeat > 0) bytes += comma + numberBytes(row.heartbeat)
  if (bytes > 0 || offset > 0) bytes += comma + numberBytes(offset)
  return bytes + numberBytes(shared) + comma + stringBytes(row.name, shared) + '[]'.length
}

export const suspicionBytes = (report: SuspicionReport): number => {
  const { name, generation, heartbeat, unansweredBy, unreachableFrom } = report
  const numbers = numberBytes(generation) + numberBytes(heartbeat)
  return frames.suspicion + stringBytes(name) + numbers + nameListBytes(unansweredBy) + nameListBytes(unreachableFrom)
}

const resultBytes = 1

export const indirectProbeBytes = ({ name, generation }: IndirectProbe): number =>
  frames.probe + stringBytes(name) + numberBytes(generation) + resultBytes

const nameListBytes = (names: readonly PeerName[]): number => {
  let bytes = Math.max(0, names.length - 1) * comma
  for (const name of names) bytes += stringBytes(name)
  return bytes
}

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
