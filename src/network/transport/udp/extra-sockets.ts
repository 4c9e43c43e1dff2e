import type { Socket } from 'node:dgram'

/** How long an extra socket waits for the answer, and for the rest of the exchange. */
const openForMs = 5_000

/** How many extra sockets are open at once. */
const maxOpen = 16

/**
 * Sockets with a source port of their own, each for one exchange with a seed.
 *
 * A load balancer sends all datagrams from one source port to the same node behind it. Only a new port leads to another one.
 */
export class ExtraSockets {
  readonly #open = new Set<Socket>()

  #isClosed = false

  /** @param open Binds a socket to a free port. */
  constructor(private readonly open: () => Promise<Socket>) {}

  /** Returns a socket that closes by itself; rejects if there are too many. */
  async take(): Promise<Socket> {
    if (this.#open.size >= maxOpen) throw new Error(`${maxOpen} extra sockets are open already`)
    const socket = await this.open()
    this.#open.add(socket)
    const timer = setTimeout(() => this.#close(socket), openForMs).unref()
    socket.once('close', () => clearTimeout(timer))
    if (this.#isClosed) this.#close(socket)
    return socket
  }

  close(): void {
    this.#isClosed = true
    for (const socket of this.#open) this.#close(socket)
  }

  #close(socket: Socket): void {
    if (this.#open.delete(socket)) socket.close()
  }
}
