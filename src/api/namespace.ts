import { UnknownKeyError, ValueError } from '../lib/errors.js'
import { show } from '../lib/show.js'

const reservedMark = '\0'

/** Whether a key is hidden from the application: it belongs to a namespace, or to the node itself. */
export const isReserved = (key: string): boolean => key.startsWith(reservedMark)

/** Returns a key or a topic of the application. It may come from a client, so it must not name one of the library. */
export const unreserved = <K>(key: K, noun = 'key'): K => {
  if (typeof key !== 'string' || !isReserved(key)) return key
  throw new UnknownKeyError(`the ${noun} ${show(key)} is reserved: a ${noun} must not begin with a NUL character`)
}

/** What precedes the keys of a namespace: a NUL character, the name and a slash. */
export const prefixOf = (name: string): string => {
  if (typeof name === 'string' && name !== '' && !name.includes('/')) return `${reservedMark}${name}/`
  throw new ValueError(`the name of a namespace must be a non-empty string without "/", not ${show(name)}`)
}
