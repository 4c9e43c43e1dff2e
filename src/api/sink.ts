import type { Observer } from 'rxjs'
import type { Diagnostic } from '../core/events.js'
import { GossipError } from '../lib/errors.js'
import { messageOf } from '../lib/show.js'

/** An observer that writes each value of a stream under a key. It reports values that cannot be written, and does not throw. */
export const sinkInto = <T>(
  key: string,
  write: (value: T) => void,
  report: (diagnostic: Diagnostic) => void,
): Observer<T> => ({
  next: (value) => {
    try {
      write(value)
    } catch (cause) {
      if (!(cause instanceof GossipError)) throw cause
      report({ kind: 'sink', message: cause.message, key })
    }
  },
  error: (cause: unknown) => {
    const message = `the stream that writes "${key}" ended with an error (the last value stays): ${messageOf(cause)}`
    report({ kind: 'sink', message, key })
  },
  complete: () => undefined,
})
