import { copyJson } from '../../core/lib/json.js'

const maxBytes = 1024 * 1024
const maxDepth = 100
const maxBytesPerCharacter = 3

/** The JSON text of a state, a command or a result. Throws if the value would change on its way, or is too large. */
export const textOf = (value: unknown): string => {
  const text = JSON.stringify(copyJson(value, maxDepth))
  if (text.length * maxBytesPerCharacter <= maxBytes || Buffer.byteLength(text) <= maxBytes) return text
  throw new Error(`it has ${Buffer.byteLength(text)} bytes as JSON, and the limit is ${maxBytes}`)
}
