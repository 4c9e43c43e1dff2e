import { isLeft } from 'fp-ts/lib/Either.js'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { isNamed } from '../api/security/admission.js'
import { type Address, BindError, type PeerName } from '../index.js'
import { withoutMapping } from '../network/transport/ip.js'
import { readCertificate } from '../network/transport/tcp/tls/certificate.js'
import type { Tls } from '../network/transport/tcp/tls/tls.js'
import type { Accept, Caller, Connection, ConnectionEvents, Connections, DialEvents, Listener } from './connections.js'

const handshakeTimeoutMs = 10_000
/** Twenty times the size of the clusters that a full mesh suits. */
const maxConnections = 1000
/** How long a caller has to read why it was refused. */
const lingerMs = 1000

/** Connections over TCP, with TLS if the node has certificates. */
export const tcpConnections = (tls?: Tls): Connections => ({
  listen: (at, accept) => listen(at, accept, tls),
  connect: (peer, at, events) => {
    const socket = connect({ host: at.host, port: at.port, noDelay: true })
    if (tls !== undefined) return secure(socket, peer, events, tls)
    follow(socket.once('connect', events.connected), events)
    return { write: (bytes) => void socket.write(bytes), close: () => reset(socket) }
  },
})

const listen = (at: Address, accept: Accept, tls: Tls | undefined): Promise<Listener> => {
  const serve = (socket: Socket, certificate?: Caller['certificate']): void => {
    const address = withoutMapping(socket.remoteAddress ?? 'unknown')
    follow(socket, accept(accepted(socket), { address, certificate }))
  }
  const tlsServer = tls?.serve(
    handshakeTimeoutMs,
    (socket) => serve(socket, readCertificate(socket)),
    (_error, socket) => socket.destroy(),
  )
  const sockets = new Set<Socket>()
  const server = createServer({ noDelay: true }, (socket) => {
    sockets.add(socket.on('close', () => sockets.delete(socket)))
    if (tlsServer === undefined) serve(socket)
    else tlsServer.accept(socket)
  })
  server.maxConnections = maxConnections
  const close = (): Promise<void> =>
    new Promise((resolve) => {
      server.close(() => resolve())
      for (const socket of sockets) socket.destroy()
    })
  return new Promise((resolve, reject) => {
    server.on('error', (cause) => {
      reject(new BindError(`cannot listen for messages: ${cause.message}; choose another port, or port 0`, { cause }))
    })
    // Without `exclusive`, the workers of node:cluster would share the port.
    server.listen({ ...at, exclusive: true }, () => resolve({ port: (server.address() as AddressInfo).port, close }))
  })
}

const accepted = (socket: Socket): Connection => ({
  // This side writes only confirmations. They fill the buffers only if the caller never reads.
  write: (bytes) => {
    if (!socket.write(bytes)) socket.destroy()
  },
  close: () => {
    socket.end()
    setTimeout(() => socket.destroy(), lingerMs).unref()
  },
})

/** The connection is established when the other side has presented a valid certificate for that peer. */
const secure = (socket: Socket, peer: PeerName, events: DialEvents, tls: Tls): Connection => {
  const handshake = new AbortController()
  let secured: Socket | undefined
  const fail = ({ message }: Error): void => {
    if (handshake.signal.aborted || secured !== undefined) return
    handshake.abort()
    socket.destroy()
    events.closed(message)
  }
  const shakeHands = async (): Promise<void> => {
    const result = await tls.client.secure(socket, handshakeTimeoutMs, handshake.signal)
    if (isLeft(result)) throw result.left
    const { names } = result.right.certificate
    if (!isNamed(peer, names)) throw new Error(`its certificate is for ${names.join(', ') || 'no name'}`)
    secured = result.right.socket
    follow(secured, events)
    events.connected()
  }
  socket.on('error', fail).once('connect', () => void shakeHands().catch((cause: unknown) => fail(cause as Error)))
  return {
    write: (bytes) => void secured?.write(bytes),
    close: () => {
      handshake.abort()
      reset(socket, secured)
    },
  }
}

/** After a normal close the kernel keeps retransmitting, and would deliver stale messages when a partition heals. A reset drops them. */
const reset = (socket: Socket, stream = socket): void => {
  if (!socket.pending && stream.writable) socket.resetAndDestroy()
  stream.destroy()
}

const follow = (socket: Socket, { received, closed }: ConnectionEvents): void => {
  let detail = 'closed by the other side'
  socket.on('data', received)
  socket.on('error', ({ message }) => (detail = message))
  socket.on('close', () => closed(detail))
}
