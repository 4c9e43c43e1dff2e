// Turns the application's values and errors into text. No function here throws, because the callers are handling a failure already.
import { inspect, types } from 'node:util'

const maxLength = 80

export const show = (value: unknown): string => {
  const text = orTypeOf(value, () => textOf(value))
  return text.length > maxLength ? `${text.slice(0, maxLength - 3)}...` : text
}

/** The name and message of a thrown value of any type, for example `RangeError: Invalid time value`. */
export const messageOf = (cause: unknown): string =>
  orTypeOf(cause, () => (isError(cause) ? String(cause) : show(cause)))

/** Like `messageOf`, without the name of a plain `Error`, for use inside a sentence. */
export const reasonOf = (cause: unknown): string => messageOf(cause).replace(/^Error: /, '')

/** A thrown value of any type with its stack trace, for a log. */
export const stackOf = (cause: unknown): string => orTypeOf(cause, () => inspect(cause))

/** `instanceof` alone would miss an error of another realm. */
const isError = (cause: unknown): cause is Error => types.isNativeError(cause) || cause instanceof Error

const textOf = (value: unknown): string | undefined => {
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value === 'function') return value.name === '' ? 'a function' : `the function ${value.name}`
  if (value === undefined || typeof value === 'number' || typeof value === 'symbol') return String(value)
  return JSON.stringify(value) // undefined if a toJSON method returns nothing
}

const orTypeOf = (value: unknown, format: () => string | undefined): string => {
  const type = `an unprintable ${typeof value}`
  try {
    return format() ?? type
  } catch {
    return type
  }
}
