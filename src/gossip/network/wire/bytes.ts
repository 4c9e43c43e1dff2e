/**
 * The limits of the wire format. Every node reads up to them, and its options limit only what it writes. So nodes with different
 * options understand each other. The size of a message also limits the number of its rows, deltas and entries.
 */
export const wireLimits = {
  maxMessageBytes: 16 * 1024 * 1024,
  /** An entry as a relay encodes it: `1e20` arrives in 4 bytes, and leaves in 21. */
  maxEntryBytes: 4 * 1024 * 1024,
  maxKeyBytes: 4096,
  /** The name of a peer or a cluster: enough for any 255 UTF-16 units. */
  maxNameBytes: 765,
  /** The nesting of a value. A relay could parse a much deeper value, but not encode it. */
  maxDepth: 500,
} as const

/** The digits of `Number.MAX_SAFE_INTEGER`, the largest count. */
export const maxDigits = 16

/** Each item of a list counts with a comma. The sum is one byte too high, but independent of the order. */
export const comma = 1

/**
 * The bytes of a template without its placeholders.
 *
 * @example fixedBytes('[_,_]') // 3
 */
export const fixedBytes = (template: string): number => template.replaceAll('_', '').length

/** Whether a string has at most this many bytes of UTF-8. Its length usually decides that. */
export const fitsBytes = (text: string, maxBytes: number): boolean =>
  text.length * 3 <= maxBytes || (text.length <= maxBytes && Buffer.byteLength(text) <= maxBytes)

export const countBytes = (count: number): number => {
  let digits = 1
  for (let power = 10; power <= count && digits < maxDigits; power *= 10) digits++
  return digits
}

const unescapedAscii = /^[ !#-[\]-~]*$/

/** Starting a regular expression takes longer than a loop over a short text. */
const isUnescapedAscii = (text: string): boolean => {
  if (text.length > 24) return unescapedAscii.test(text)
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code < 0x20 || code > 0x7e || code === 0x22 || code === 0x5c) return false
  }
  return true
}

const textBytes = (text: string): number =>
  isUnescapedAscii(text) ? text.length + '""'.length : Buffer.byteLength(JSON.stringify(text))

/**
 * The bytes of a value as JSON in UTF-8. `Infinity` if a node cannot relay the value unchanged: it nests too deep, or has a number
 * such as `1e999`, which `JSON.stringify` writes as `null`.
 *
 * @example jsonBytes({ a: [1, null] }) // 14
 */
export const jsonBytes = (value: unknown, maxDepth: number = wireLimits.maxDepth): number => {
  if (typeof value === 'string') return textBytes(value)
  if (typeof value === 'number') {
    if (Number.isSafeInteger(value) && value >= 0) return countBytes(value)
    return Number.isFinite(value) ? String(value).length : Infinity
  }
  if (typeof value !== 'object' || value === null) return String(value).length
  if (maxDepth === 0) return Infinity
  let bytes = 0
  if (Array.isArray(value)) for (const item of value) bytes += jsonBytes(item, maxDepth - 1) + comma
  else {
    for (const key of Object.keys(value)) {
      bytes += textBytes(key) + ':'.length + jsonBytes(value[key as keyof object], maxDepth - 1) + comma
    }
  }
  return '[]'.length + Math.max(0, bytes - comma)
}
