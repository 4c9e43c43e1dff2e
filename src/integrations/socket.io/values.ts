/** Prepares the values of the application and of its clients for the way to another server. */
import { createHash } from 'node:crypto'
import { inspect } from 'node:util'
import { isWithinDepth } from '../../core/lib/json.js'

/** A value as Socket.IO writes it: like `JSON.stringify`, but with its binary parts. `messages` would refuse a `Date`, for example. */
export const asJson = (value: unknown): unknown => {
  if (typeof value === 'number') return Number.isFinite(value) ? value : null
  if (typeof value === 'function' || typeof value === 'symbol') return undefined
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) {
    const items: unknown[] = []
    for (const item of value) items.push(typeof item === 'string' ? item : (asJson(item) ?? null))
    return items
  }
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return value
  if ('toJSON' in value && typeof value.toJSON === 'function') return asJson((value.toJSON as () => unknown)())
  const copy: Record<string, unknown> = { ...value }
  for (const key of Object.keys(copy)) if (typeof copy[key] !== 'string') copy[key] = asJson(copy[key])
  return copy
}

/** Clients may choose the name of a namespace or a room, and make it long or no string at all. Such a name travels as its hash. */
export const shorten = (name: string): string => {
  if (typeof name === 'string' ? name.length <= 128 : Object(name) !== name) return name
  const text = typeof name === 'string' ? name : inspect(name)
  return createHash('sha256').update(text).digest('base64url')
}

/** Whether a value that a client may have chosen is small enough to travel. */
export const isSmall = (value: object): boolean => isWithinDepth(value, 20) && JSON.stringify(value).length <= 32_000
