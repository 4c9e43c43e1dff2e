import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { type Address, BindError } from '../../../index.js'
import { formatAddress } from '../../../core/lib/address.js'
import { linePrefix } from './messages.js'

/** More connections at once are turned away. */
const maxConnections = 1024

/** The side that connects speaks first, and has to do so within this time. */
const silenceMs = 5_000

/**
 * One port for two protocols. The first bytes of a connection tell which one it speaks: those of the old protocol are handed to
 * `legacy`, all others are forwarded to where the new protocol listens.
 */
export class SharedPort {
  readonly #server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => this.#accept(socket))
  readonly #open = new Set<Socket>()
  #behind: Address | undefined

  constructor(private readonly legacy: (socket: Socket) => void) {
    this.#server.maxConnections = maxConnections
  }

  /** Listens; rejects with a `BindError` when it cannot. */
  async listen(bind: Address, behind: Address): Promise<void> {
    this.#behind = behind
    this.#server.listen({ ...bind, exclusive: true })
    try {
      await once(this.#server, 'listening')
    } catch (cause) {
      throw new BindError(`cannot listen on ${formatAddress(bind)}: ${(cause as Error).message}`, { cause })
    }
  }

  /** Frees the port and ends all connections. */
  close(): void {
    this.#server.close()
    for (const socket of this.#open) socket.destroy()
  }

  #accept(socket: Socket): void {
    this.#open.add(socket)
    socket.on('close', () => this.#open.delete(socket))
    socket.on('error', () => socket.destroy())
    socket.setTimeout(silenceMs, () => socket.destroy())
    socket.once('readable', () => {
      const first = socket.read() as Buffer | null
      if (first === null) return void socket.destroy()
      socket.unshift(first)
      socket.setTimeout(0)
      // Old nodes write a line at once, so its beginning arrives in one piece.
      if (first.toString('latin1', 0, linePrefix.length) === linePrefix) this.legacy(socket)
      else this.#forward(socket)
    })
  }

  #forward(socket: Socket): void {
    const inner = connect({ ...(this.#behind as Address), allowHalfOpen: true, noDelay: true })
    pipeline(socket, inner, socket, () => {
      socket.destroy()
      inner.destroy()
    })
  }
}
