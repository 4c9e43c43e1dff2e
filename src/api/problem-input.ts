import { hostOf } from '../core/lib/address.js'
import type { Input } from '../core/inputs.js'
import type { TransportProblem } from '../network/transport/transport.js'

type ProblemInput = Extract<Input, { kind: 'unreachable' | 'disconnected' | 'unsent' | 'dropped' }>

/**
 * Converts a problem of the transport to an input of the node.
 *
 * Reports about inbound connections are throttled by host, because each connection has a different source port.
 */
export const problemInput = ({ kind, address, outbound, refused, detail }: TransportProblem): ProblemInput => {
  switch (kind) {
    case 'unreachable':
      return { kind, address, detail, isClosed: refused }
    case 'disconnected':
      return { kind, address }
    case 'not-sent':
      return { kind: 'unsent', address, detail }
    default:
      return {
        kind: 'dropped',
        address,
        detail: `${kind}: ${detail}; ${advice[kind]}`,
        ...(outbound ? {} : { about: hostOf(address) }),
      }
  }
}

const advice: Readonly<Record<Exclude<TransportProblem['kind'], 'unreachable' | 'disconnected' | 'not-sent'>, string>> =
  {
    'slow-reader': 'that process or its network link is too slow',
    oversized: 'keep "maxMessageBytes" of every node within what the transport carries',
    stalled: 'check the network, and which programs connect to this port',
    'too-many-connections': 'find out who connects to this port, or raise the limits of the transport',
    credentials: 'correct what the option "tls" emits',
    'socket-error': 'check the network',
  }
