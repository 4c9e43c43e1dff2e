const serialLength = 9

/**
 * The key of an entry in the namespace. Its value is the metadata.
 *
 * Topic and id may contain any character, so the length of the topic separates them. The serial number has a fixed width, so that
 * the entries of one node sort by age, and so that the limit for topic and id is constant.
 *
 * @example keyOf(71, 'room:1', 'ada') // '00000001z6:room:1ada'
 */
export const keyOf = (serial: number, topic: string, id: string): string =>
  `${serial.toString(36).padStart(serialLength, '0')}${topic.length}:${topic}${id}`

/** Throws if the key is malformed. */
export const parseKey = (key: string): { readonly topic: string; readonly id: string } => {
  const colon = key.indexOf(':')
  const topicEnd = colon + 1 + Number(key.slice(serialLength, colon))
  if (!/^[\da-z]{9}(?:0|[1-9]\d*):/.test(key) || topicEnd > key.length) throw new Error('its key is malformed')
  return { topic: key.slice(colon + 1, topicEnd), id: key.slice(topicEnd) }
}
