/** Prepares the values of the application and of its clients for the way to another server. */
import { createHash } from 'node:crypto'
import { inspect } from 'node:util'
import { isWithinDepth } from '../../core/lib/json.js'

/**
 * A value as Socket.IO writes it: like `JSON.stringify`, but with its binary parts. `messages` would refuse a `Date`, for example.
 * It copies only the parts that change, because `messages` makes a copy anyway.
 */
export const asJson = (value: unknown): unknown => {
  if (typeof value === 'string' || value === undefined || value === null) return value
  if (typeof value === 'number') return Number.isFinite(value) ? value : null
  if (typeof value === 'function' || typeof value === 'symbol') return undefined
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return value
  const { toJSON } = value as { toJSON?: unknown }
  if (typeof toJSON === 'function') return asJson(toJSON.call(value, ''))
  if (typeof value !== 'object') return value
  if (Array.isArray(value)) return itemsAsJson(value)
  return propertiesAsJson((Object.getPrototypeOf(value) === Object.prototype ? value : { ...value }) as Properties)
}

type Properties = Record<string, unknown>

const itemsAsJson = (items: unknown[]): unknown[] => {
  let copy: unknown[] | undefined
  for (let index = 0; index < items.length; index++) {
    const json = asJson(items[index]) ?? null
    if (json !== items[index]) (copy ??= [...items])[index] = json
  }
  return copy ?? items
}

const propertiesAsJson = (properties: Properties): Properties => {
  let copy: Properties | undefined
  for (const key in properties) {
    const json = asJson(properties[key])
    if (json !== properties[key]) (copy ??= { ...properties })[key] = json
  }
  return copy ?? properties
}

/** Clients may choose the name of a namespace or a room, and make it long or no string at all. Such a name travels as its hash. */
export const shorten = (name: string): string => {
  if (typeof name === 'string' ? name.length <= 128 : Object(name) !== name) return name
  const text = typeof name === 'string' ? name : inspect(name)
  return createHash('sha256').update(text).digest('base64url')
}

/** Whether a value that a client may have chosen is small enough to travel. */
export const isSmall = (value: object): boolean => isWithinDepth(value, 20) && JSON.stringify(value).length <= 32_000
