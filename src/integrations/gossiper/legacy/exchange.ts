import { once } from 'node:events'
import type { Socket } from 'node:net'
import { decode, encode, MalformedError, type Message } from './messages.js'

/** A line may be as long as a message of the new protocol, in UTF-16 units. */
const longestLine = 16 * 1024 * 1024

/** A connection on which nothing happens for so long is closed. */
const idleMs = 5_000

/**
 * Speaks one exchange of the old protocol, from either end of a connection: answers each message, and closes after the last.
 * Resolves when the connection is closed. Rejects when it fails, and with a `MalformedError` when it brings what is no message.
 */
export const exchange = async (
  socket: Socket,
  reply: (message: Message, nowMs: number) => Message | undefined,
): Promise<void> => {
  socket.setTimeout(idleMs, () => socket.destroy(new Error(`silent for ${idleMs} ms`)))
  for await (const line of linesOf(socket)) {
    const message = decode(line)
    const answer = reply(message, Date.now())
    if (answer !== undefined) socket.write(encode(answer))
    if (message.type !== 0) socket.end()
  }
  if (!socket.closed) await once(socket, 'close')
}

async function* linesOf(socket: Socket): AsyncGenerator<string> {
  let begun: string[] = []
  let length = 0
  for await (const chunk of socket.setEncoding('utf8') as AsyncIterable<string>) {
    const end = chunk.lastIndexOf('\n')
    length += chunk.length
    if (length > longestLine) throw new MalformedError(`a line longer than ${longestLine} characters`)
    if (end < 0) begun.push(chunk)
    else {
      yield* [...begun, chunk.slice(0, end)].join('').split('\n')
      begun = [chunk.slice(end + 1)]
      length = chunk.length - end - 1
    }
  }
}
