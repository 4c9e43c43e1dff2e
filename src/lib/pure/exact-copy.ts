import type { Json } from './json.js'

/** Whether a reader could tell a value from this JSON only by its identity. Unlike in `jsonEqual`, key order counts. */
export const isExactCopy = (value: unknown, json: Json | undefined): boolean => {
  if (Object.is(value, json)) return true
  if (typeof value !== 'object' || typeof json !== 'object' || value === null || json === null) return false
  if (Object.getPrototypeOf(value) !== Object.getPrototypeOf(json)) return false
  if (Array.isArray(json)) {
    const items = value as readonly unknown[]
    const hasSameLength = items.length === json.length && Object.values(items).length === json.length
    return hasSameLength && (json as readonly Json[]).every((item, index) => isExactCopy(items[index], item))
  }
  const keys = Reflect.ownKeys(value)
  const fields = Object.entries(json)
  const isSameField = ([key, field]: [string, Json], index: number): boolean =>
    keys[index] === key && isExactCopy(Object.getOwnPropertyDescriptor(value, key)?.value, field)
  return keys.length === fields.length && fields.every(isSameField)
}
