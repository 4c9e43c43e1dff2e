// These run for every write, so they use plain loops and allocate as little as they can.
import type { Json } from './json.js'

type Fields<T> = Readonly<Record<string, T>>

/** Whether two JSON values differ only in identity. Unlike in `jsonEqual`, key order counts. */
export const isSameJson = (one: Json | undefined, other: Json | undefined): boolean => {
  if (one === other) return true
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) return false
  if (Array.isArray(one)) return Array.isArray(other) && haveSameItems(one, other, isSameJson)
  if (Array.isArray(other)) return false
  // Compare the values first: a write usually changes one, and then we needn't list the keys.
  for (const key in other as Fields<Json>)
    if (!isSameJson((one as Fields<Json>)[key], (other as Fields<Json>)[key])) return false
  return haveSameItems(Object.keys(one), Object.keys(other), Object.is)
}

/** Like `isSameJson`, for any value. An instance, or an object with hidden properties, isn't a copy. */
export const isExactCopy = (value: unknown, json: Json | undefined): boolean => {
  if (Object.is(value, json)) return true
  if (typeof value !== 'object' || typeof json !== 'object' || value === null || json === null) return false
  if (Object.getPrototypeOf(value) !== Object.getPrototypeOf(json)) return false
  if (Array.isArray(json))
    return Object.values(value).length === json.length && haveSameItems(value as unknown[], json, isExactCopy)
  const keys = Reflect.ownKeys(value)
  let count = 0
  for (const key in json as Fields<Json>) {
    if (key !== keys[count++]) return false
    if (!isExactCopy(Object.getOwnPropertyDescriptor(value, key)?.value, (json as Fields<Json>)[key])) return false
  }
  return count === keys.length
}

const haveSameItems = <T>(
  items: readonly T[],
  json: readonly Json[],
  isSame: (item: T | undefined, part: Json | undefined) => boolean,
): boolean => {
  if (items.length !== json.length) return false
  for (let index = 0; index < items.length; index++) if (!isSame(items[index], json[index])) return false
  return true
}
