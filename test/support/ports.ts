import { createServer } from 'node:net'

/** The operating system takes the ports for port 0 and for outgoing connections from above this range. */
const minPort = 20_000
const maxPort = 32_000
const blockSize = 16

/**
 * Reserves 15 consecutive ports until this process ends, and resolves to the first one.
 *
 * Use it if a test must know a port before it listens, or needs a port to stay closed. A listener on the port before them keeps
 * the tests in other processes away.
 */
export const reservePorts = async (): Promise<number> => {
  for (let port = minPort; port < maxPort; port += blockSize) if (await lock(port)) return port + 1
  throw new Error(`all ports from ${minPort} to ${maxPort} are reserved`)
}

const lock = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer().unref()
    server.once('error', () => resolve(false)).listen(port, '127.0.0.1', () => resolve(true))
  })
