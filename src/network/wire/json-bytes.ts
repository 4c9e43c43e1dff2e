import type { Json } from '../../core/lib/json.js'

/** The number of digits of `Number.MAX_SAFE_INTEGER`, the largest number in a message. */
export const maxDigits = 16

// For shorter texts a loop is faster than encoding them.
const shortString = 64

/**
 * The size of a number in JSON.
 *
 * @example numberBytes(120) // 3
 */
export const numberBytes = (value: number): number => {
  // a fast path for small numbers: a digest has thousands of them
  if (value >= 0 && value < 1e6 && value === Math.floor(value)) {
    if (value < 1e3) return value < 10 ? 1 : value < 100 ? 2 : 3
    return value < 1e4 ? 4 : value < 1e5 ? 5 : 6
  }
  if (!Number.isSafeInteger(value) || value < 0) return JSON.stringify(value).length
  let digits = 1
  for (let power = 10; digits < maxDigits && value >= power; power *= 10) digits++
  return digits
}

/** The size of one UTF-16 code unit outside of a surrogate pair, with its escape. */
const unitBytes = (unit: number): number => {
  if (unit === 0x22 || unit === 0x5c) return 2 // \" and \\
  if (unit >= 0x20) return unit < 0x80 ? 1 : unit < 0x800 ? 2 : 3
  const hasShortEscape = unit === 0x08 || unit === 0x09 || unit === 0x0a || unit === 0x0c || unit === 0x0d
  return hasShortEscape ? 2 : 6
}

/**
 * The size of a string in JSON as UTF-8, with quotes and escapes. A lone surrogate takes 6 bytes.
 *
 * @param start Counts the text from this index on.
 * @example stringBytes('a"b') // 6
 */
export const stringBytes = (text: string, start = 0): number => {
  if (text.length - start > shortString) return Buffer.byteLength(JSON.stringify(text.slice(start)))
  let bytes = 2
  for (let i = start; i < text.length; i++) {
    const unit = text.charCodeAt(i)
    if (unit < 0xd800 || unit > 0xdfff) {
      bytes += unitBytes(unit)
      continue
    }
    const next = unit < 0xdc00 ? text.charCodeAt(i + 1) : 0 // NaN after the end
    const isPair = next >= 0xdc00 && next <= 0xdfff
    bytes += isPair ? 4 : 6
    if (isPair) i++
  }
  return bytes
}

/**
 * The size of a value in JSON as UTF-8, without encoding it. It is recursive, so check the depth first.
 *
 * @example jsonBytes({ a: [1, null] }) // 14
 */
export const jsonBytes = (value: Json): number => {
  if (typeof value === 'string') return stringBytes(value)
  if (typeof value === 'number') return numberBytes(value)
  if (value === null || value === true) return 4
  if (value === false) return 5
  let bytes = 1 // two brackets, and one comma less than parts
  if (isArray(value)) {
    for (const part of value) bytes += 1 + jsonBytes(part)
    return value.length === 0 ? 2 : bytes
  }
  const keys = Object.keys(value)
  for (const key of keys) bytes += 2 + stringBytes(key) + jsonBytes(value[key] ?? null)
  return keys.length === 0 ? 2 : bytes
}

// Array.isArray does not narrow a readonly array.
const isArray: (value: Json) => value is readonly Json[] = Array.isArray
