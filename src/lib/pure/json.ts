/** A value that JSON can carry without change. */
export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json }

/**
 * Copies a value as JSON would, so that later changes to the original do not reach the copy. Properties that are `undefined` are dropped.
 * An instance of an ordinary class, such as a DTO, becomes a plain object with its own fields.
 *
 * Throws an error that names the place if the value cannot travel as JSON unchanged. Functions, symbols, bigints, NaN, infinities, other
 * instances, holes and cycles would arrive changed. A value that nests deeper than `maxDepth` could overflow the stack of a node that
 * relays it.
 *
 * @param convert Gives the JSON for an instance that is not ordinary, or `undefined` to refuse it.
 */
export const copyJson = (value: unknown, maxDepth: number, convert?: Convert): Json => {
  try {
    return copyPart(value, 0, maxDepth, convert)
  } catch (cause) {
    if (!(cause instanceof Fault)) throw cause
    const place = cause.path.slice(0, 20).map((key) => (typeof key === 'number' ? `[${key}]` : `.${key}`))
    throw new Error(`the value${place.join('')} ${cause.message}`, { cause })
  }
}

type Convert = (instance: object) => Json | undefined

/** Says what is wrong with a part of a value. It collects its path on the way out, so that a valid value allocates nothing but its copy. */
class Fault extends Error {
  readonly path: (string | number)[] = []
}

const copyPart = (part: unknown, depth: number, maxDepth: number, convert?: Convert): Json => {
  if (typeof part === 'string' || typeof part === 'boolean' || part === null) return part
  if (part === 0) return 0 // JSON has no -0
  if (typeof part === 'number' && Number.isFinite(part)) return part
  if (typeof part === 'number') throw new Fault(`is ${part}, which JSON has no form for`)
  if (typeof part !== 'object') throw new Fault(`is of type ${typeof part}, which JSON has no form for`)
  if (depth === maxDepth) throw new Fault(`nests deeper than ${maxDepth} levels (or refers to itself)`)
  if (!Array.isArray(part) && !isOrdinary(part)) {
    const converted = convert?.(part)
    if (converted === undefined) throw new Fault(notOrdinary)
    return converted
  }
  if ('toJSON' in part && typeof part.toJSON === 'function') throw new Fault('has a toJSON method')
  if (Array.isArray(part)) {
    const items: Json[] = [] // `map` would skip holes, and `Array.from` is several times slower
    for (let index = 0; index < part.length; index++)
      items.push(copyChild(part[index], index, depth, maxDepth, convert))
    return items
  }
  const copy: Record<string, Json> = {}
  // V8 optimizes this form of the loop: it neither allocates the keys nor looks up each value by its name.
  for (const key in part) {
    if (!Object.prototype.hasOwnProperty.call(part, key)) continue
    const child: unknown = part[key as keyof object]
    if (child === undefined) continue
    const value = copyChild(child, key, depth, maxDepth, convert)
    // an assignment to this key would set the prototype
    if (key === '__proto__') Object.defineProperty(copy, key, { value, enumerable: true })
    else copy[key] = value
  }
  return copy
}

const copyChild = (child: unknown, key: string | number, depth: number, maxDepth: number, convert?: Convert): Json => {
  try {
    return copyPart(child, depth + 1, maxDepth, convert)
  } catch (cause) {
    if (cause instanceof Fault) cause.path.unshift(key)
    throw cause
  }
}

/** Such instances are the usual mistake, because `JSON.stringify` takes them without complaint. */
const notOrdinary =
  'is a built-in object, or has accessors or inherited fields; values must be JSON, so convert a Date with toISOString(), ' +
  'a Map or a Set with [...value], and any other instance to a plain object'

/** Whether the own fields of an object are all of its visible data: it is plain, or its class adds only methods. */
export const isOrdinary = (object: object): boolean => {
  if (isPlain(object)) return true
  if (Object.prototype.toString.call(object) !== '[object Object]') return false
  return propertiesOf(object).every((property) => 'value' in property) && inheritsOnlyMethods(object)
}

const inheritsOnlyMethods = (object: object): boolean => {
  if (isPlain(object)) return true
  const prototype = Object.getPrototypeOf(object) as object
  return propertiesOf(prototype).every(({ value }) => typeof value === 'function') && inheritsOnlyMethods(prototype)
}

const propertiesOf = (object: object): PropertyDescriptor[] => Object.values(Object.getOwnPropertyDescriptors(object))

/** Whether the object is no class instance. It may come from another realm, which has its own `Object.prototype`. */
export const isPlain = (object: object): boolean => {
  const prototype = Object.getPrototypeOf(object) as object | null
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null
}

/** Returns `undefined` for a string that is not JSON. */
export const parseJson = (text: string): unknown => {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Freezes a value recursively. Children are frozen first, so a frozen object needs no second visit. */
export const deepFreeze = <T extends Json>(json: T): T => {
  if (typeof json !== 'object' || json === null || Object.isFrozen(json)) return json
  const object = json as Record<string, Json>
  if (Array.isArray(json)) for (const part of json as Json[]) deepFreeze(part)
  else for (const key in object) if (Object.hasOwn(object, key)) deepFreeze(object[key] as Json)
  return Object.freeze(json)
}

/**
 * Freezes the arrays and plain objects that a schema returns. Unlike JSON, they may have cycles, or be frozen only at the top. An
 * instance stays as it is, because its methods may need to change its fields.
 *
 * @param frozenInput A schema that only checks returns its input, which then needs no second visit.
 */
export const freezeDecoded = <T>(decoded: T, frozenInput?: Json): T => {
  if (typeof decoded !== 'object' || decoded === frozenInput) return decoded
  const parts = new Set<object | null>([decoded])
  for (const part of parts) {
    if (part === null || !(Array.isArray(part) || isPlain(part))) continue
    const children: unknown[] = Array.isArray(part) ? part : Object.values(part)
    for (const child of children) if (typeof child === 'object') parts.add(child)
    Object.freeze(part)
  }
  return decoded
}

/** Whether a parsed JSON value nests at most `maxDepth` levels deep. */
export const isWithinDepth = (value: unknown, maxDepth: number): boolean => {
  if (typeof value !== 'object' || value === null) return true
  if (maxDepth === 0) return false
  for (const child of Array.isArray(value) ? value : Object.values(value)) {
    if (!isWithinDepth(child, maxDepth - 1)) return false
  }
  return true
}

/** Whether two values are equal as JSON, in any order of keys. Only own keys count, so `toString` is a key like any other. */
export const jsonEqual = (a: Json, b: Json): boolean => {
  if (a === b) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
  if (Array.isArray(a) !== Array.isArray(b)) return false
  const ours = a as JsonParts
  const theirs = b as JsonParts
  const keys = Object.keys(ours)
  if (keys.length !== Object.keys(theirs).length) return false
  return keys.every((key) => Object.hasOwn(theirs, key) && jsonEqual(ours[key] as Json, theirs[key] as Json))
}

/** An array or an object, seen as its parts by key. */
type JsonParts = Readonly<Record<string, Json>>
