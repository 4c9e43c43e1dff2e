// Estimates how much heap an entry takes. The numbers are for V8 on a 64-bit machine.
import type { Json } from '../../../gossip/index.js'
import type { MapEntry } from './entries.js'

/** The entry itself, its stamp and its slot in a bucket. */
const entryBytes = 128
/** A deletion's expiry. */
const expiryBytes = 24
/** A TTL's deadline, its alarm and their indexes. */
const ttlBytes = 232
/** A small integer takes no space beyond its slot, unlike other numbers. */
const numberBytes = 16
const stringBytes = 24
const objectBytes = 56
/** A field's name is stored once, and shared by all the objects that have it. */
const fieldBytes = 24
/** An object with more properties than this is a hash table. */
const maxFields = 16
/** A property of a hash table, or one that gives its object a unique hidden class. The key is extra. */
const keyedPropertyBytes = 80
/** The separate table in which an object keeps its integer keys. */
const integerKeysBytes = 200
const emptyArrayBytes = 32
/** An array takes 48 bytes plus 8 per item. The rest allows for the copy that a schema makes. */
const arrayBytes = 96
const itemBytes = 14

/** One character beyond Latin-1 makes V8 use two bytes for every character in the string. */
const wideCharacter = /[\u0100-\uffff]/
/** Any other key is probably an ID, which few objects share. */
const fieldName = /^[a-z_$]+\d?$/i
const integer = /^\d+$/

const heapBytesOf = (value: Json | undefined): number => {
  if (typeof value === 'string') return stringBytes + value.length * (wideCharacter.test(value) ? 2 : 1)
  if (typeof value === 'number') return value === (value | 0) ? 0 : numberBytes
  if (typeof value !== 'object' || value === null) return 0
  if (Array.isArray(value)) {
    const items = value as readonly Json[]
    const ownBytes = items.length === 0 ? emptyArrayBytes : arrayBytes + items.length * itemBytes
    return items.reduce<number>((bytes, item) => bytes + heapBytesOf(item), ownBytes)
  }
  const object = value as Readonly<Record<string, Json>>
  const keys = Object.keys(object)
  const propertyBytesOf = (key: string): number =>
    keys.length <= maxFields && fieldName.test(key) ? fieldBytes : keyedPropertyBytes + heapBytesOf(key)
  // `Object.keys` lists integer keys first.
  const ownBytes = objectBytes + (integer.test(keys[0] ?? '') ? integerKeysBytes : 0)
  return keys.reduce((bytes, key) => bytes + propertyBytesOf(key) + heapBytesOf(object[key]), ownBytes)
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
