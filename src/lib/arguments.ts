// Checks for callers without a compiler. A wrong argument would otherwise cause a TypeError deep inside the library.
import { types } from 'node:util'
import { ConfigError } from './errors.js'
import { didYouMean } from './options.js'
import { show } from './show.js'

/** Throws a `ConfigError` unless the first argument of `caller` is a node. */
export const checkNode = (caller: string, gossip: unknown): void => {
  if (hasMethod(gossip, 'namespace')) return
  throw new ConfigError(`the first argument of ${caller} must be the result of createGossip, not ${describe(gossip)}`)
}

const hasMethod = (value: unknown, name: string): boolean =>
  typeof (value as Partial<Record<string, unknown>> | null | undefined)?.[name] === 'function'

const describe = (value: unknown): string => (types.isPromise(value) ? 'a promise' : show(value))

/** Refuses an unknown option. A mistyped one would silently do nothing: a map without its file, or a job without its lock. */
export const checkOptionNames = (caller: string, options: object, known: readonly string[]): void => {
  const unknown = Object.keys(options).find((name) => !known.includes(name))
  if (unknown === undefined) return
  const advice = didYouMean(unknown, known) || `; its options are ${known.join(', ')}`
  throw new ConfigError(`${caller} has no option "${unknown}"${advice}`)
}
