import { copyJson } from '../../core/lib/json.js'

const maxBytes = 1024 * 1024
const maxDepth = 100
const maxBytesPerCharacter = 3

/** The JSON string of a state, a command or a result. Throws if the value would change on its way, or is too large. */
export const toJsonString = (value: unknown): string => {
  const json = JSON.stringify(copyJson(value, maxDepth))
  if (json.length * maxBytesPerCharacter <= maxBytes || Buffer.byteLength(json) <= maxBytes) return json
  throw new Error(`it has ${Buffer.byteLength(json)} bytes as JSON, and the limit is ${maxBytes}`)
}
