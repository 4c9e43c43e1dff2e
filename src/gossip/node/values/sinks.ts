// RxJS ends the process when an observer throws. So a sink reports each refusal, and an error of its stream, as a diagnostic.
import { ConfigError, GossipError, ValueError } from '../../../lib/errors.js'
import { printable } from '../../../lib/printable.js'
import { show, stackOf } from '../../../lib/show.js'
import type { Driver } from '../runtime/driver.js'
import type { Command, Expiry, Gossip, Sink, UnknownValues } from '../contract/types.js'
import { isTtl } from './expiry-argument.js'

export type Writer = Pick<Gossip, 'set' | 'delete'>

/**
 * The method `sink`. TypeScript accepts `subscribe(gossip.sink)` without parentheses, and each value would then only create an unused
 * sink. Two things reveal that mistake: `subscribe` looks for a `next` of its argument, and `tap` calls it as the `next` of an observer.
 */
export const sinkMethod = (writer: Writer, driver: Driver, checked: (key: string) => string): Gossip['sink'] => {
  function sink(this: { readonly next?: unknown } | undefined, key?: string, expiry?: Expiry): Sink<unknown> {
    if (this?.next === sink) refuseMissingCall()
    if (key === undefined && expiry !== undefined)
      throw new ValueError('a sink without a key takes no expiry: pass a key, or give each command its ttlMs')
    if (expiry !== undefined && !isTtl(expiry)) {
      throw new ValueError(
        `the sink of a key writes many times, so its expiry must be like { ttlMs: 10_000 }, not ${show(expiry)}; ` +
          'for a fixed time, pipe commands with expiresAt into sink()',
      )
    }
    return sinkOf(writer, driver, key === undefined ? key : checked(key), expiry)
  }
  return Object.defineProperty(sink, 'next', { get: refuseMissingCall })
}

const refuseMissingCall = (): never => {
  throw new ConfigError("sink needs parentheses: pass sink('key') for a stream of values, or sink() for commands")
}

/** Publishes each value of a stream under the key. Without a key, it carries out each item as a command. */
const sinkOf = (writer: Writer, driver: Driver, key: string | undefined, expiry?: Expiry): Sink<unknown> => {
  const about = key === undefined ? {} : { key }
  const report = (message: string): void => driver.report({ kind: 'handler-failed', message, ...about })
  const streamFailure =
    key === undefined
      ? 'a stream of commands ended with an error, and its keys keep their last values'
      : `the stream that writes ${show(key)} ended with an error, and the key keeps its last value`
  return {
    next: (item) => {
      try {
        if (key === undefined) carryOut(writer, checkedCommand(item))
        else writer.set(key, item, expiry)
      } catch (cause) {
        report(cause instanceof GossipError ? printable(cause.message) : stackOf(cause))
      }
    },
    error: (cause: unknown) => report(`${streamFailure}: ${stackOf(cause)}`),
    complete: () => undefined,
  }
}

const carryOut = (writer: Writer, { key, value, ttlMs, expiresAt }: Command<UnknownValues>): void => {
  if (value === undefined) writer.delete(key)
  else writer.set(key, value, expiresAt === undefined ? { ttlMs } : expiresAt)
}

/**
 * A misspelled `value` must not delete the key, and a misspelled expiry must not make a lease permanent. TypeScript misses the second
 * mistake in the result of `map`. Other properties are allowed, because an `Update` has them.
 */
const checkedCommand = (input: unknown): Command<UnknownValues> => {
  const command = Object(input) as Command<UnknownValues>
  const hasTwoExpiries = command.expiresAt !== undefined && command.ttlMs !== undefined
  if ('value' in command && !hasTwoExpiries && !Object.keys(command).some(isMisspelledExpiry)) return command
  throw new ValueError(`a command must be { key, value }, with at most one of expiresAt and ttlMs, not ${show(input)}`)
}

const isMisspelledExpiry = (name: string): boolean =>
  /^(ttl|expir)/i.test(name) && name !== 'ttlMs' && name !== 'expiresAt'
