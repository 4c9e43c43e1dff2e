import { type Either, isLeft, left } from 'fp-ts/lib/Either.js'
import { Subject } from 'rxjs'
import type { Message } from '../../core/protocol/message.js'
import { messageOf } from '../../lib/show.js'
import type { Codec, Encoded, Received, TransportProblem, WireError } from './transport.js'

/**
 * The two output streams of a transport.
 *
 * Problems are emitted in a later turn of the event loop, because some occur inside `send`. A subscriber that sends at each
 * problem would otherwise recurse.
 */
export class TransportStreams {
  readonly #received = new Subject<Received>()
  readonly #problems = new Subject<TransportProblem>()

  /** Hot, no replay, in the order of arrival per connection. */
  readonly received$ = this.#received.asObservable()
  /** Hot, no replay, in the order in which things went wrong. */
  readonly problems$ = this.#problems.asObservable()

  readonly receive = (message: Received): void => {
    this.#received.next(message)
  }

  readonly report = (problem: TransportProblem): void => {
    setImmediate(() => this.#problems.next(problem))
  }

  /** Completes both streams after the pending problems. */
  complete(): Promise<void> {
    return new Promise((resolve) =>
      setImmediate(() => {
        this.#received.complete()
        this.#problems.complete()
        resolve()
      }),
    )
  }
}

/** The errors of a process that has run out of a resource. */
const resourceCodes: ReadonlySet<string | undefined> = new Set([
  'EMFILE',
  'ENFILE',
  'ENOBUFS',
  'ENOMEM',
  'EADDRNOTAVAIL',
])

/** Whether this process lacks a file descriptor, a port or a buffer. Such an error must not count as a failed probe of the peer. */
export const isOutOfResources = ({ code }: NodeJS.ErrnoException): boolean => resourceCodes.has(code)

/** Decodes received data. A codec must not throw; if one does, the message counts as invalid. */
export const decodeReceived = (codec: Codec, received: Either<WireError, Encoded>): Either<WireError, Message> => {
  try {
    return isLeft(received) ? received : codec.decode(received.right)
  } catch (error) {
    return left({ kind: 'wrong-shape', detail: `the codec failed: ${messageOf(error)}` })
  }
}
