import { filter, map, type Observable } from 'rxjs'
import type { Json } from '../core/lib/json.js'
import type { PeerName } from '../core/state/messages/message.js'
import { UnknownKeyError, ValueError } from '../lib/errors.js'
import { show } from '../lib/show.js'
import type { AnyValues, Gossip, Namespace, Update } from './types.js'

/** Access to all keys of a node by their full names. */
interface AllKeys extends Omit<Namespace, keyof Gossip | 'keys'> {
  readonly values: Pick<Namespace, 'set' | 'delete' | 'get' | 'value' | 'values$'>
  readonly updates$: Observable<Update<AnyValues>>
  readonly membership$: Gossip['membership$']
  readonly keys: (member: PeerName, prefix: string) => IterableIterator<string>
  readonly entries: (member: PeerName, isWanted: (key: string) => boolean) => ReadonlyMap<string, Json>
}

const reservedMark = '\0'

/** Whether a key is hidden from the application: it belongs to a namespace, or to the node itself. */
export const isReserved = (key: string): boolean => key.startsWith(reservedMark)

/** Returns a key of the application. Such a key may come from a client, so it must not reach into a namespace. */
export const unreserved = <K>(key: K): K => {
  if (typeof key !== 'string' || !isReserved(key)) return key
  throw new UnknownKeyError(`the key ${show(key)} is reserved: a key must not begin with a NUL character`)
}

/** What precedes the keys of a namespace. */
export const prefixOf = (name: string): string => `${reservedMark}${name}/`

/** The keys that begin with a NUL character, the name and a slash. */
export const createNamespace = (name: string, { values, updates$, entries, keys, ...rest }: AllKeys): Namespace => {
  if (typeof name !== 'string' || name === '' || name.includes('/')) {
    throw new ValueError(`the name of a namespace must be a non-empty string without "/", not ${show(name)}`)
  }
  const prefix = prefixOf(name)
  const isInside = (key: string): boolean => key.startsWith(prefix)
  return {
    set: (key, value, expiry) => values.set(prefix + key, value, expiry),
    delete: (key) => values.delete(prefix + key),
    get: (key) => values.get(prefix + key),
    value: (member, key) => values.value(member, prefix + key),
    values$: (key, options) => values.values$(prefix + key, options),
    entries: (member) =>
      new Map([...entries(member, isInside)].map(([key, value]) => [key.slice(prefix.length), value])),
    keys: (member) => keys(member, prefix),
    updates$: updates$.pipe(
      filter(({ key }) => isInside(key)),
      map((update) => ({ ...update, key: update.key.slice(prefix.length) })),
    ),
    ...rest,
  }
}
