import { Format } from '../../gossip/for-features.js'

export const presenceFormat = new Format('presence', 1)

const serialLength = 8
/** A key starts with the format version and the serial number, both in base 36. */
const prefixLength = 1 + serialLength

/** Returns a key's format version, which every release puts in the first character, or `NaN` if it's invalid. */
export const versionOfKey = (key: string): number => parseInt(key.charAt(0), 36)

/**
 * Builds the gossip key under which an entry's metadata is stored.
 *
 * The topic is length-prefixed, because topics and IDs can contain any character. The serial number has a fixed width,
 * so a node's entries sort by age and the space left for the topic and ID stays constant.
 *
 * @example keyOf(71, 'room:1', 'ada') // '10000001z6:room:1ada'
 */
export const keyOf = (serial: number, topic: string, id: string): string =>
  `${presenceFormat.version.toString(36)}${serial.toString(36).padStart(serialLength, '0').slice(-serialLength)}${topic.length}:${topic}${id}`

/** Throws if the key is malformed. */
export const parseKey = (key: string): { readonly topic: string; readonly id: string } => {
  const colon = key.indexOf(':')
  const topicEnd = colon + 1 + Number(key.slice(prefixLength, colon))
  if (!/^[\da-z]{9}(?:0|[1-9]\d*):/.test(key) || topicEnd > key.length) throw new Error('its key is malformed')
  return { topic: key.slice(colon + 1, topicEnd), id: key.slice(topicEnd) }
}
