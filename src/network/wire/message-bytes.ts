import type {
  PositionalReply,
  PositionalDigest,
  Delta,
  DeltaEntry,
  Message,
  PeerName,
  DigestRow,
  Sections,
  Sender,
  Versions,
} from '../../core/protocol/message.js'
import { wholeMs } from './codecs/count.js'
import { baseOf, offsetOf } from './codecs/row.js'
import { ageOf } from './codecs/status.js'
import { sharedStart } from './codecs/text.js'
import { jsonBytes, numberBytes, stringBytes } from './json-bytes.js'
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
} from './sizes.js'

/**
 * The exact size of a message on the wire. The simulated network uses it to count bytes without encoding.
 *
 * @example messageBytes(message) === Buffer.byteLength(codec.encode(message))
 */
export const messageBytes = (message: Message): number => {
  const envelope = frames[message.type] + stringBytes(message.cluster) + senderBytes(message.sender)
  switch (message.type) {
    case 'digest': {
      const full = message.complete ? falseBytes - 1 : falseBytes
      const { writeRate, positional } = message
      const writeRateBytes =
        writeRate === undefined ? 0 : frames.writeRate + numberBytes(writeRate.limit) + numberBytes(writeRate.wanted)
      const start = envelope + numberBytes(message.exchange) + stringBytes(message.to) + full + writeRateBytes
      const saidBytes = (positional === undefined ? 0 : positionalBytes(positional)) + namesBytes(message.declined)
      const pageBytes = textBytes('from', message.from) + textBytes('why', message.why)
      return start + pageBytes + saidBytes + rowsBytes(message.rows, message.sender)
    }
    case 'reply': {
      const lists = rowsBytes(message.rows, message.sender) + listBytes(message.deltas, deltaBytes)
      const rateChangeBytes =
        message.writeRateChange === undefined ? 0 : frames.writeRateChange + numberBytes(message.writeRateChange)
      const answerBytes = incrementsBytes(message.positional) + namesBytes(message.declined)
      const pageBytes = textBytes('next', message.next) + textBytes('why', message.why)
      return envelope + numberBytes(message.exchange) + pageBytes + rateChangeBytes + answerBytes + lists
    }
    case 'deltas':
      return envelope + listBytes(message.deltas, deltaBytes)
    case 'rumor': {
      const { deltas, suspicions, probes } = message
      const saidBytes = suspicions === undefined ? 0 : frames.suspicions + listBytes(suspicions, suspicionBytes)
      const probesBytes = probes === undefined ? 0 : frames.probes + listBytes(probes, indirectProbeBytes)
      return envelope + saidBytes + probesBytes + listBytes(deltas, deltaBytes)
    }
    case 'refusal': {
      const { exchange, reason, expected, received } = message
      const answersBytes = exchange === undefined ? 0 : frames.answers + numberBytes(exchange)
      return envelope + answersBytes + stringBytes(reason) + stringBytes(expected) + stringBytes(received)
    }
  }
}

const positionalBytes = (columns: PositionalDigest): number => {
  const { listFingerprint, firstPosition, versions } = columns
  const begunBytes = numberBytes(listFingerprint) + numberBytes(firstPosition)
  if (columns.sections !== undefined) {
    const heartbeatBytes = listBytes(columns.heartbeats, numberBytes)
    const frameBytes = frames.sectioned + begunBytes
    return frameBytes + heartbeatBytes + versionsBytes(columns.versions) + sectionsBytes(columns.sections)
  }
  const { truncatedHeartbeats, upperDigits, checksum } = columns
  const upperBytes = upperDigits === undefined ? 0 : ' '.length + upperDigits.length
  const commonBytes = begunBytes + truncatedHeartbeats.length + upperBytes + numberBytes(checksum)
  if (typeof versions === 'number') return frames.heartbeatsOnly + commonBytes + numberBytes(versions)
  return frames.positional + commonBytes + versionsBytes(versions)
}

const versionsBytes = ({ max, gc }: Versions): number => listBytes(max, numberBytes) + listBytes(gc, numberBytes)

const sectionsBytes = ({ sectionCount, firstSection, sizes, fingerprints }: Sections): number =>
  frames.sections +
  numberBytes(sectionCount) +
  numberBytes(firstSection) +
  listBytes(sizes, numberBytes) +
  listBytes(fingerprints, numberBytes)

const incrementsBytes = (ahead: PositionalReply | null | undefined): number => {
  if (ahead === undefined) return 0
  if (ahead === null) return frames.unread
  const { listFingerprint, heartbeatIncrements, upperDigits, namedSections, versionsDiffer } = ahead
  const upperBytes = upperDigits === undefined ? 0 : ' '.length + upperDigits.length
  const bytes = frames.positionalReply + numberBytes(listFingerprint) + heartbeatIncrements.length + upperBytes
  if (namedSections !== undefined) return bytes + frames.namedSections + listBytes(namedSections, numberBytes)
  return versionsDiffer === true ? bytes + frames.versionsDiffer : bytes
}

const textBytes = (key: string, text: string | undefined): number =>
  text === undefined ? 0 : `,"${key}":`.length + stringBytes(text)

const namesBytes = (names: readonly PeerName[] | undefined): number =>
  names === undefined ? 0 : frames.declined + listBytes(names, (name) => stringBytes(name))

const deltaBytes = (delta: Delta): number =>
  frames.delta +
  stringBytes(delta.name) +
  addressBytes(delta.address) +
  numberBytes(delta.generation) +
  numberBytes(delta.heartbeat) +
  statusBytes +
  numberBytes(ageOf(delta)) +
  numberBytes(delta.fromVersion) +
  numberBytes(delta.gcVersion) +
  numberBytes(delta.toVersion) +
  numberBytes(delta.senderMaxVersion) +
  listBytes(delta.entries, entryBytes)

const entryBytes = ({ version, key, kind, value, remainingMs }: DeltaEntry): number => {
  const start = '[,]'.length + numberBytes(version) + stringBytes(key)
  if (kind === 'deleted') return start
  if (kind === 'expired') return start + ',null,0'.length
  const set = start + comma + jsonBytes(value)
  return remainingMs === Infinity ? set : set + comma + numberBytes(Math.max(1, wholeMs(remainingMs)))
}

/** Rows with their commas, and their base if they have one. */
const rowsBytes = (rows: readonly DigestRow[], sender: Sender): number => {
  const base = baseOf(rows)
  let before = sender.name
  const bytesOf = (row: DigestRow): number => {
    const shared = sharedStart(row.name, before)
    before = row.name
    return rowBytes(row, shared, offsetOf(row, base))
  }
  return (base === 0 ? 0 : frames.base + numberBytes(base)) + listBytes(rows, bytesOf)
}

const listBytes = <A>(items: readonly A[], bytesOf: (item: A) => number): number => {
  let bytes = Math.max(0, items.length - 1) * comma
  for (const item of items) bytes += bytesOf(item)
  return bytes
}
