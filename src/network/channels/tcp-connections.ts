import type { Address } from '../../core/lib/address.js'
import { BindError } from '../../lib/errors.js'
import type { Connection, Handler } from '../transport/tcp/connection.js'
import { binaryFrame, binaryHeaderBytes, isBinary } from '../transport/tcp/frame.js'
import { nssocketDefaults } from '../transport/tcp/options.js'
import { boundPorts, TcpPort } from '../transport/tcp/tcp-port.js'
import type { TransportProblem } from '../transport/transport.js'
import type { ChannelEvents } from './channel.js'
import type { Attach, Connections } from './connections.js'
import { maxHandshakeBytes } from '../security/records.js'

/** A writer that waits for `drained` stays far below this. It stops a peer that asks for replies and never reads them. */
const maxBacklogBytes = 64 * 1024 * 1024

/**
 * Connections over the node's TCP port. With a custom transport, this opens the TCP port of the same number.
 *
 * @param report Takes the problems of such a port. A transport reports those of its own.
 */
export const tcpConnections = (bound: Address, report: (problem: TransportProblem) => void): Connections => {
  const shared = boundPorts.get(bound)
  const port = shared ?? new TcpPort(nssocketDefaults, report)
  return {
    listen: async (at, attach) => {
      const accept = (connection: Connection): Handler => handlerOf(connection, attach)
      const stopServing = port.serve({ maxFirstFrameBytes: maxHandshakeBytes, matches: isBinary, accept })
      if (shared === undefined) await port.listen(at).catch(explain)
      return async () => {
        stopServing()
        if (shared === undefined) await port.close(nssocketDefaults.flushMs)
      }
    },
    dial: (to, attach, failed) =>
      port.dial(to, {
        connected: (connection) => connection.use(handlerOf(connection, attach)),
        failed: ({ detail }) => failed(detail),
      }),
  }
}

const explain = (error: unknown): never => {
  const { message, cause } = error as BindError
  throw new BindError(`messages need the TCP port with the number of the gossip port, but ${message}`, { cause })
}

const handlerOf = (connection: Connection, attach: Attach): Handler => {
  let detail = 'this node closed the connection'
  const handler: Handler = {
    maxFrameBytes: maxHandshakeBytes,
    idleTimeoutMs: Infinity,
    stop: () => undefined, // the channel closes it after its last frames
    received: (frame) => {
      if (isBinary(frame)) events.received(frame.subarray(binaryHeaderBytes))
      else connection.drop('socket-error', 'a line of text on a connection for messages')
    },
    drained: () => events.drained(),
    ended: (lost) => (detail = lost ?? detail),
    closed: () => events.closed(detail),
  }
  const events: ChannelEvents = attach({
    remote: connection.socket.remote,
    certificate: connection.socket.certificate,
    write: (parts) => connection.write(binaryFrame(parts)),
    prove: (maxBytes) => {
      connection.prove()
      connection.use({
        ...handler,
        maxFrameBytes: binaryHeaderBytes + maxBytes,
        maxQueuedBytes: maxBacklogBytes + maxBytes,
      })
    },
    end: () => connection.end('muted'),
    destroy: () => connection.reset(),
  })
  return handler
}
