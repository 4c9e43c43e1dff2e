import { createSocket, type Socket } from 'node:dgram'
import { createServer, isIP, isIPv6 } from 'node:net'
import type { Address } from '../../../core/lib/address.js'
import { bindError } from '../../../lib/ports.js'
import type { HostNames } from '../host-names.js'

/**
 * Resolves the host and binds a socket to it; rejects with a `BindError`. Of several addresses it takes the first, as a TCP server
 * does: nodes that bind to the same name use the same IP version.
 */
export const bindSocket = async (bind: Address, names: HostNames, receiveBufferBytes: number): Promise<Socket> => {
  try {
    const [ip = ''] = await names.resolve(bind.host)
    const socket = await (bind.port === 0 ? openOnAnyPort(ip) : openSocket(ip, bind.port))
    setReceiveBuffer(socket, receiveBufferBytes)
    return socket
  } catch (error) {
    throw bindError(bind, error as NodeJS.ErrnoException)
  }
}

const maxPortAttempts = 20

/** Prefers a number that is free for TCP, too, because messages listen there. Gossip alone works with any number. */
const openOnAnyPort = async (ip: string): Promise<Socket> => {
  for (let attempt = 1; ; attempt++) {
    const socket = await openSocket(ip, 0)
    if (attempt === maxPortAttempts || !(await isInUseForTcp(ip, socket.address().port))) return socket
    socket.close()
  }
}

const isInUseForTcp = (host: string, port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy())
    server.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'EADDRINUSE'))
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(false)))
  })

/** Binds a socket to that IP address; port 0 takes a free one. */
export const openSocket = (ip: string, port: number): Promise<Socket> =>
  new Promise((resolve, reject) => {
    const socket = createSocket({ type: isIPv6(ip) ? 'udp6' : 'udp4', lookup: noLookup })
    const failed = (error: Error): void => {
      socket.close()
      reject(error)
    }
    socket.once('error', failed)
    socket.once('listening', () => {
      // The owner reports later errors. Without any listener they would end the process.
      socket.on('error', () => undefined)
      socket.off('error', failed)
      resolve(socket)
    })
    // Exclusive: workers of node:cluster would otherwise share the port, and with it the messages to one node.
    socket.bind({ address: ip, port, exclusive: true })
  })

/** Names are already resolved. Without this, Node would call the system's resolver for each datagram, even to an IP address. */
const noLookup = (host: string, _family: unknown, done: (error: null, address: string, family: number) => void): void =>
  done(null, host, isIP(host))

const setReceiveBuffer = (socket: Socket, bytes: number): void => {
  try {
    if (bytes > 0) socket.setRecvBufferSize(bytes)
  } catch {
    // The system's default size will do.
  }
}
