// Estimates how much heap an entry takes. The numbers are for V8 on a 64-bit machine.
import type { Json } from '../../../gossip/index.js'
import type { MapEntry } from './entries.js'

/** The entry itself, its stamp and its slot in a bucket. */
const entryBytes = 128
/** A deletion's expiry. */
const expiryBytes = 24
/** A TTL's deadline, its alarm and their indexes. */
const ttlBytes = 232
const numberBytes = 16
const stringBytes = 24
const objectBytes = 56
const propertyBytes = 24
/** An object with more properties than this is a hash table, in which each takes `hashedPropertyBytes`. */
const maxFixedProperties = 16
const hashedPropertyBytes = 72
const emptyArrayBytes = 32
/** An array that has been built one item at a time starts with 17 slots. */
const arrayBytes = 184
const itemBytes = 12

/** One character beyond Latin-1 makes V8 use two bytes for every character in the string. */
const wideCharacter = /[\u0100-\uffff]/

const heapBytesOf = (value: Json | undefined): number => {
  if (typeof value === 'string') return stringBytes + value.length * (wideCharacter.test(value) ? 2 : 1)
  if (typeof value === 'number') return numberBytes
  if (typeof value !== 'object' || value === null) return 0
  if (Array.isArray(value)) {
    const items = value as readonly Json[]
    const ownBytes = items.length === 0 ? emptyArrayBytes : arrayBytes + items.length * itemBytes
    return items.reduce<number>((bytes, item) => bytes + heapBytesOf(item), ownBytes)
  }
  const object = value as Readonly<Record<string, Json>>
  const keys = Object.keys(object)
  const ownBytes = objectBytes + keys.length * (keys.length > maxFixedProperties ? hashedPropertyBytes : propertyBytes)
  return keys.reduce((bytes, key) => bytes + heapBytesOf(key) + heapBytesOf(object[key]), ownBytes)
}

/**
 * Returns the heap that an entry takes, or its size as JSON if that's larger.
 *
 * @param jsonBytes The result of `bytesOf`, which callers already have.
 */
export const heapFootprintOf = ({ key, value, expiresAt }: MapEntry, jsonBytes: number): number => {
  const expiry = expiresAt === undefined ? 0 : expiryBytes + (value === undefined ? 0 : ttlBytes)
  return Math.max(jsonBytes, entryBytes + expiry + heapBytesOf(key) + heapBytesOf(value))
}
