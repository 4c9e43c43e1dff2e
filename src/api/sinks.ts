import { GossipError, ValueError } from '../lib/errors.js'
import { messageOf, show } from '../lib/show.js'
import type { Driver } from './driver.js'
import type { Command, Gossip, Sink, UnknownValues } from './types.js'

/** An observer that reports what `write` throws, and an error of its stream. `key` is `undefined` for commands. */
export const sinkOf = <T>(write: (item: T) => void, report: Driver['report'], key?: string): Sink<T> => {
  const fail = (message: string): void => report({ kind: 'handler-failed', message, ...(key !== undefined && { key }) })
  return {
    next: (item) => {
      try {
        write(item)
      } catch (cause) {
        fail(cause instanceof GossipError ? cause.message : messageOf(cause))
      }
    },
    error: (cause: unknown) => {
      const [stream, rest] =
        key === undefined
          ? ['of commands', 'its values stay']
          : [`that writes "${key}"`, 'the key keeps its last value']
      fail(`the stream ${stream} ended with an error, and ${rest}: ${messageOf(cause)}`)
    },
    complete: () => undefined,
  }
}

/** A command without the property `value` is refused, so that a misspelled one does not delete. */
export const obey = (keys: Pick<Gossip, 'set' | 'delete'>, command: Command<UnknownValues>): void => {
  const { key, value, expiresAt, ttlMs } = Object(command) as typeof command
  if (!('value' in Object(command)) || (expiresAt !== undefined && ttlMs !== undefined))
    throw new ValueError(`a command is { key, value }, with expiresAt or ttlMs if it expires, not ${show(command)}`)
  if (value === undefined) keys.delete(key)
  else keys.set(key, value, expiresAt ?? { ttlMs })
}
