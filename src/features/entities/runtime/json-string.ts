import { copyJson } from '../../../lib/pure/json.js'

const maxBytes = 1024 * 1024
const maxDepth = 100
const maxBytesPerCharacter = 3

/**
 * Serializes a state, an input or a result. Throws if the value would not survive a round trip through JSON, or is too
 * large.
 */
export const toJsonString = (value: unknown): string => {
  const json = JSON.stringify(copyJson(value, maxDepth))
  if (json.length * maxBytesPerCharacter <= maxBytes || Buffer.byteLength(json) <= maxBytes) return json
  throw new Error(`it has ${Buffer.byteLength(json)} bytes as JSON, and the limit is ${maxBytes}`)
}
