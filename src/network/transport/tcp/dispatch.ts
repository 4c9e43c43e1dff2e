import type { Either } from 'fp-ts/lib/Either.js'
import nssocket from 'nssocket'
import type { WireError } from '../transport.js'
import { frame, unframe } from './frame.js'

// nssocket dispatches what `decode` returns as an event. Everything from the network arrives under this one name, so
// that no remote party chooses which handlers run ("*" and "**" would run them all) or what is looked up in a table.
const lineEvent = 'line'

const options: nssocket.NsSocketOptions = {
  type: 'tcp4',
  connected: true,
  encode: ([, text]) => frame(String(text)),
  decode: (line) => [lineEvent, unframe(line)],
}

/** The receiver of decoded lines. */
export interface LineReader {
  readonly line: (line: Either<WireError, string>) => void
}

/**
 * One nssocket without a socket, which decodes and dispatches the lines of all connections.
 *
 * An nssocket for each connection takes 18 KB of heap and twice the time for a message. It also replaces and removes error
 * listeners. So `Connection` reads, writes and closes its socket itself.
 */
class Dispatch extends nssocket.NsSocket {
  #reader: LineReader | undefined

  constructor() {
    super(undefined, options)
    this.data(lineEvent, (line) => this.#reader?.line(line as Either<WireError, string>))
  }

  take(line: string, reader: LineReader): void {
    this.#reader = reader
    this._onData(line)
    this.#reader = undefined
  }

  /** Called by nssocket's constructor to attach its listeners, of which none is needed. */
  protected override _setup(): void {
    // the owner of the socket listens
  }
}

const dispatch = new Dispatch()

/** Decodes a line and passes its content to the reader. */
export const dispatchLine = (line: string, reader: LineReader): void => dispatch.take(line, reader)
