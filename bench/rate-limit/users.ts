import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { median } from '../lib/report.js'

export const userCount = 5000

/**
 * Generates load by sending requests round-robin across servers and users. It writes to plain sockets, because Node's
 * HTTP client would use as much CPU as the servers.
 */
export class Users {
  readonly #servers: readonly { readonly port: number; readonly idleSockets: Socket[] }[]
  #sent = 0

  constructor(ports: readonly number[]) {
    this.#servers = ports.map((port) => ({ port, idleSockets: [] }))
  }

  /** Sends `count` requests, `inFlight` at a time, and resolves to the rate in requests per second. */
  async sendMany(count: number, inFlight: number): Promise<number> {
    const startMs = performance.now()
    const last = this.#sent + count
    const sendInTurn = async (): Promise<void> => {
      while (this.#sent < last) await this.#send()
    }
    await Promise.all(Array.from({ length: inFlight }, sendInTurn))
    return (1000 * count) / (performance.now() - startMs)
  }

  /**
   * Sends one request at a time, pausing in between so that the servers go idle. Resolves to the median response time.
   */
  async sendSingly(count: number, pauseMs: number): Promise<number> {
    const timesMs: number[] = []
    while (timesMs.length < count) {
      const startMs = performance.now()
      await this.#send()
      timesMs.push(performance.now() - startMs)
      await delay(pauseMs)
    }
    return median(timesMs)
  }

  close(): void {
    for (const socket of this.#servers.flatMap(({ idleSockets }) => idleSockets)) socket.destroy()
  }

  async #send(): Promise<void> {
    const number = this.#sent
    this.#sent += 1
    const { port, idleSockets } = this.#servers[number % this.#servers.length]!
    const socket = idleSockets.pop() ?? connect({ port, host: '127.0.0.1', noDelay: true })
    socket.write(`GET / HTTP/1.1\r\nHost: bench\r\nUser: user-${number % userCount}\r\n\r\n`)
    const [response] = (await once(socket, 'data')) as [Buffer] // the response is short enough to arrive in one chunk
    if (!response.includes('200 OK')) throw new Error(`a request has failed: ${response.toString()}`)
    idleSockets.push(socket)
  }
}
