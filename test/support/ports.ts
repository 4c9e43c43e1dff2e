import { createServer } from 'node:net'

/** The bottom of the range that we reserve from. The OS picks ephemeral ports from above that range. */
const minPort = 20_000
const maxPort = 32_000
const blockSize = 16

/**
 * Reserves 15 consecutive ports until this process exits, and resolves with the first.
 *
 * Use it when a test needs to know a port before listening, or needs a port to stay closed. A listener on the port just
 * below the block acts as a lock against other test processes.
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
