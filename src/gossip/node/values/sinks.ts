// RxJS ends the process when an observer throws. So a sink reports each refusal, and an error of its stream, as a diagnostic.
import { GossipError, ValueError } from '../../../lib/errors.js'
import { printable } from '../../../lib/printable.js'
import { show, stackOf } from '../../../lib/show.js'
import type { Driver } from '../runtime/driver.js'
import type { Command, Expiry, Gossip, Sink, UnknownValues } from '../contract/types.js'

type Writer = Pick<Gossip, 'set' | 'delete'> & Pick<Driver, 'report'>

/** Publishes each value of a stream under one key. */
export const valueSink = (writer: Writer, key: string, expiry: Expiry | undefined): Sink<unknown> =>
  sinkOf({
    write: (value) => writer.set(key, value, expiry),
    report: (message) => writer.report({ kind: 'handler-failed', message, key }),
    streamFailure: `the stream that writes ${show(key)} ended with an error, and the key keeps its last value`,
  })

/** Carries out each command of a stream. */
export const commandSink = (writer: Writer): Sink<Command<UnknownValues>> =>
  sinkOf({
    write: (command) => {
      const { key, value, ttlMs, expiresAt } = checkedCommand(command)
      if (value === undefined) writer.delete(key)
      else writer.set(key, value, expiresAt === undefined ? { ttlMs } : expiresAt)
    },
    report: (message) => writer.report({ kind: 'handler-failed', message }),
    streamFailure: 'a stream of commands ended with an error, and its keys keep their last values',
  })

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

interface SinkParts {
  readonly write: (item: unknown) => void
  readonly report: (message: string) => void
  /** Precedes the error of the stream in its report. */
  readonly streamFailure: string
}

const sinkOf = ({ write, report, streamFailure }: SinkParts): Sink<unknown> => ({
  next: (item) => {
    try {
      write(item)
    } catch (cause) {
      report(cause instanceof GossipError ? printable(cause.message) : stackOf(cause))
    }
  },
  error: (cause: unknown) => report(`${streamFailure}: ${stackOf(cause)}`),
  complete: () => undefined,
})
