import { Format } from '../../gossip/for-features.js'

export const presenceFormat = new Format('presence', 1)

const serialLength = 8
/** The version and the serial number, both in base 36. */
const prefixLength = 1 + serialLength

/** The first character of a key is its version, in all releases. `NaN` if that is no digit. */
export const versionOfKey = (key: string): number => parseInt(key.charAt(0), 36)

/**
 * The key of an entry in the namespace. Its value is the metadata.
 *
 * Topic and id may contain any character, so the length of the topic separates them. The serial number has a fixed width, so that
 * the entries of one node sort by age, and so that the limit for topic and id is constant.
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
