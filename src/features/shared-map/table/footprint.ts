// Estimates how much heap an entry takes. The numbers are for V8 on a 64-bit machine.
import { isPlain } from '../../../lib/pure/json.js'
import type { MapEntry } from './entries.js'

/** The entry itself, its stamp and its slot in a bucket. */
const entryBytes = 128
/** A deletion's expiry. */
const expiryBytes = 24
/** A TTL's deadline. */
const ttlBytes = 56
/** A TTL's alarm and its indexes, which are freed when the value expires. */
export const alarmBytes = 176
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
const arrayBytes = 48
const itemBytes = 8
/** A schema that builds an array item by item leaves 16 spare slots. */
const spareItemsBytes = 128
/** An object that a schema creates, such as a `Date`. */
const instanceBytes = 96
/** A decoded copy's slots in two weak maps. */
const copySlotBytes = 64

/** One character beyond Latin-1 makes V8 use two bytes for every character in the string. */
const wideCharacter = /[\u0100-\uffff]/
/** Any other key is probably an ID, which few objects share. */
const fieldName = /^[a-z_$]+\d?$/i
const integer = /^\d+$/

/** How many field names a map is assumed to have at most, and how long they can be. */
const maxFieldNames = 2000
const maxFieldNameLength = 64

const isComposite = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null

const primitiveBytesOf = (value: unknown): number => {
  if (typeof value === 'string') return stringBytes + value.length * (wideCharacter.test(value) ? 2 : 1)
  return typeof value === 'number' && value !== (value | 0) ? numberBytes : 0
}

/** Estimates the heap that one map's entries take. An entry's estimate stays the same while it's in the table. */
export class Footprints {
  /** The first names that looked like fields. A map with more than these must be using words as IDs. */
  readonly #fieldNames = new Set<string>()
  readonly #copyBytes = new WeakMap<MapEntry, number>()

  /**
   * Returns the heap that an entry takes, or its size as JSON if that's larger. Excludes its alarm and decoded copy.
   *
   * @param jsonBytes The result of `bytesOf`, which callers already have.
   */
  of({ key, value, expiresAt }: MapEntry, jsonBytes: number): number {
    const expiry = expiresAt === undefined ? 0 : expiryBytes + (value === undefined ? 0 : ttlBytes)
    return Math.max(jsonBytes, entryBytes + expiry + primitiveBytesOf(key) + this.#bytesOf(value))
  }

  /** Returns the extra heap that an entry's decoded copy takes, if it has one. */
  ofCopy(entry: MapEntry): number {
    return this.#copyBytes.get(entry) ?? 0
  }

  /** Records that we keep a decoded copy of an entry's value. Call this before the table stores the entry. */
  noteCopy(entry: MapEntry, copy: unknown): void {
    this.#copyBytes.set(entry, copySlotBytes + this.#unsharedBytesOf(copy, entry.value))
  }

  #bytesOf(json: unknown): number {
    if (!isComposite(json)) return primitiveBytesOf(json)
    const parts: unknown[] = Array.isArray(json) ? json : Object.values(json)
    return parts.reduce<number>((bytes, part) => bytes + this.#bytesOf(part), this.#ownBytesOf(json))
  }

  /**
   * Follows the JSON rather than the copy, which may be cyclic or refer to the application's own data. A part that we
   * can't match is assumed to be as large as the JSON that it came from.
   */
  #unsharedBytesOf(copy: unknown, json: unknown): number {
    if (copy === json) return 0
    if (!isComposite(copy)) return isComposite(json) ? this.#bytesOf(json) : primitiveBytesOf(copy)
    if (!isComposite(json) || !(Array.isArray(copy) || isPlain(copy))) return instanceBytes + this.#bytesOf(json)
    const ownBytes = this.#ownBytesOf(copy) + (Array.isArray(copy) && copy.length > 0 ? spareItemsBytes : 0)
    const partOf = (key: string): unknown => Object.getOwnPropertyDescriptor(copy, key)?.value
    return Object.keys(json).reduce((bytes, key) => bytes + this.#unsharedBytesOf(partOf(key), json[key]), ownBytes)
  }

  /** Returns what an array or object takes without its values. */
  #ownBytesOf(value: object): number {
    if (Array.isArray(value)) return value.length === 0 ? emptyArrayBytes : arrayBytes + value.length * itemBytes
    const keys = Object.keys(value)
    const propertyBytesOf = (key: string): number =>
      keys.length <= maxFields && this.#isField(key) ? fieldBytes : keyedPropertyBytes + primitiveBytesOf(key)
    // `Object.keys` lists integer keys first.
    const ownBytes = objectBytes + (integer.test(keys[0] ?? '') ? integerKeysBytes : 0)
    return keys.reduce((bytes, key) => bytes + propertyBytesOf(key), ownBytes)
  }

  #isField(key: string): boolean {
    const names = this.#fieldNames
    if (names.has(key)) return true
    if (names.size === maxFieldNames || key.length > maxFieldNameLength || !fieldName.test(key)) return false
    names.add(key)
    return true
  }
}
