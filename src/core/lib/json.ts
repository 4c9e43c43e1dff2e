/** A value that JSON can carry without change. */
export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json }

/**
 * Copies a value as JSON would, so that later changes to the original do not reach the copy. Properties that are `undefined` are dropped.
 *
 * Throws an error that names the place if the value cannot travel as JSON unchanged. Functions, symbols, bigints, NaN, infinities, class
 * instances, holes and cycles would arrive changed. A value that nests deeper than `maxDepth` could overflow the stack of a node that
 * relays it.
 *
 * @param convert Gives the JSON for an instance of a class, or `undefined` to refuse it.
 */
export const copyJson = (value: unknown, maxDepth: number, convert?: Rules['convert']): Json =>
  copyPart(value, [], { maxDepth, convert })

interface Rules {
  readonly maxDepth: number
  readonly convert: ((instance: object) => Json | undefined) | undefined
}

/** Instances of classes are the usual mistake, because `JSON.stringify` takes them without complaint. */
const notPlain =
  'is not a plain object; values must be JSON, so convert a Date with toISOString(), a Map or a Set with [...value], ' +
  'and other instances with { ...value }'

type Path = (string | number)[]

const copyPart = (part: unknown, path: Path, rules: Rules): Json => {
  const { maxDepth, convert } = rules
  if (typeof part === 'string' || typeof part === 'boolean' || part === null) return part
  if (typeof part === 'number') {
    if (Number.isFinite(part)) return part === 0 ? 0 : part // JSON has no -0
    throw faultAt(path, `is ${String(part)}, which JSON has no form for`)
  }
  if (typeof part !== 'object') throw faultAt(path, `is of type ${typeof part}, which JSON has no form for`)
  if (path.length === maxDepth) throw faultAt(path, `nests deeper than ${maxDepth} levels (or refers to itself)`)
  if (!Array.isArray(part) && !isPlain(part)) {
    const converted = convert?.(part)
    if (converted === undefined) throw faultAt(path, notPlain)
    return converted
  }
  if ('toJSON' in part && typeof part.toJSON === 'function') throw faultAt(path, 'has a toJSON method')
  if (Array.isArray(part)) {
    const items: Json[] = [] // `map` would skip holes, and `Array.from` is several times slower
    for (let index = 0; index < part.length; index++) items.push(copyChild(part[index], index, path, rules))
    return items
  }
  const copy: Record<string, Json> = {}
  for (const key of Object.keys(part)) {
    const child: unknown = part[key as keyof object]
    if (child === undefined) continue
    const value = copyChild(child, key, path, rules)
    // an assignment to this key would set the prototype
    if (key === '__proto__') Object.defineProperty(copy, key, { value, enumerable: true })
    else copy[key] = value
  }
  return copy
}

const copyChild = (child: unknown, key: string | number, path: Path, rules: Rules): Json => {
  if (typeof child === 'string') return child
  path.push(key)
  const copy = copyPart(child, path, rules)
  path.pop()
  return copy
}

const faultAt = (path: Path, fault: string): Error =>
  new Error(
    `the value${path
      .slice(0, 20)
      .map((key) => (typeof key === 'number' ? `[${key}]` : `.${key}`))
      .join('')} ${fault}`,
  )

/** Whether the object is no class instance. It may come from another realm, which has its own `Object.prototype`. */
export const isPlain = (object: object): boolean => {
  const prototype = Object.getPrototypeOf(object) as object | null
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** Freezes a value recursively. Children are frozen first, so a frozen object needs no second visit. */
export const deepFreeze = <T extends Json>(json: T): T => {
  if (typeof json !== 'object' || json === null || Object.isFrozen(json)) return json
  for (const part of Object.values<Json>(json)) if (typeof part === 'object') deepFreeze(part)
  return Object.freeze(json)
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

/**
 * Whether two values are equal as JSON. The order of an object's keys does not matter.
 *
 * Only own keys count, so that `toString` and `constructor` are keys like any other.
 */
export const jsonEqual = (a: Json, b: Json): boolean => {
  if (a === b) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
  if (Array.isArray(a) !== Array.isArray(b)) return false
  const [ours, theirs] = [a as JsonParts, b as JsonParts]
  const keys = Object.keys(ours)
  if (keys.length !== Object.keys(theirs).length) return false
  return keys.every((key) => Object.hasOwn(theirs, key) && jsonEqual(ours[key] as Json, theirs[key] as Json))
}

/** An array or an object, seen as its parts by key. */
type JsonParts = Readonly<Record<string, Json>>
