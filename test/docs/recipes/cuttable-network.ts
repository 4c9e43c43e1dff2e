import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { cleanUp } from '../../gossip/network/transport/sockets.js'

/** Partitions real processes. Each listens behind a proxy, and connects from its own loopback address. */
export class CuttableNetwork {
  readonly #links = new Set<{ readonly ends: readonly string[]; readonly sockets: readonly [Socket, Socket] }>()
  #isolated: readonly string[] = []

  /** Forwards `publicPort` to the `port` of the process that connects from `address`. Returns a function that stops. */
  async expose(address: string, publicPort: number, port: number): Promise<() => void> {
    const server = createServer((outside) => {
      const inside = connect(port, '127.0.0.1')
      const link = { ends: [outside.remoteAddress ?? '', address], sockets: [outside, inside] } as const
      const isCut = () => link.ends.some((end) => this.#isolated.includes(end))
      this.#links.add(link)
      for (const [from, to] of [link.sockets, [inside, outside] as const]) {
        cleanUp(() => from.destroy())
        from.setNoDelay().on('error', () => undefined)
        from.on('data', (chunk) => isCut() || to.write(chunk))
        from.on('close', () => isCut() || to.end())
      }
    })
    await once(server.listen(publicPort, '127.0.0.1'), 'listening')
    const close = () => void server.close()
    cleanUp(close)
    return close
  }

  /** Silently drops all data to and from each of these addresses. */
  isolate(addresses: readonly string[]): void {
    this.#isolated = addresses
  }

  /** Ends the partition, and closes the connections that crossed it, because they have lost data. */
  heal(): void {
    for (const { ends, sockets } of this.#links) {
      if (ends.some((end) => this.#isolated.includes(end))) for (const socket of sockets) socket.destroy()
    }
    this.#isolated = []
  }
}
