import { type Either, isRight, left, right } from 'fp-ts/lib/Either.js'
import { connect, type Socket } from 'node:net'
import { type Address, formatAddress } from '../../../core/lib/address.js'
import { pickSome } from '../../../core/lib/random.js'
import type { HostNames } from './host-names.js'
import { setIoTimeout } from './timeouts.js'
import { withoutMapping } from '../ip.js'
import { messageOf } from '../../../lib/show.js'
import type { Established } from './connection.js'
import { HandshakeTimeout, type Tls } from './tls.js'
import type { NssocketTransportOptions } from './options.js'

/** Why a connection attempt failed. */
export interface DialFailure {
  /** Whether all addresses of the host were tried and refused the connection. */
  readonly refused: boolean
  /** Only `unreachable` is evidence of a crash. `certificate` means that this node does not accept the other's. */
  readonly kind: 'unreachable' | 'not-sent' | 'stalled' | 'certificate' | 'cancelled'
  readonly detail: string
}

// A name may stand for hundreds of nodes. A few of them show whether it can be reached now.
const maxAttempts = 3

type DialOptions = Pick<NssocketTransportOptions, 'connectTimeoutMs' | 'random'>

/** Resolves the host, connects to one of its addresses at random, and makes the TLS handshake. Never rejects. `signal` gives up at once. */
export const dial = async (
  to: Address,
  names: HostNames,
  options: DialOptions,
  signal: AbortSignal,
  tls?: Tls,
): Promise<Either<DialFailure, Established>> => {
  try {
    const result = await connectToAny(to, names, options, signal)
    return isRight(result) && tls !== undefined ? await secure(result.right, tls, options, signal) : result
  } catch (cause) {
    return left({ kind: 'not-sent', refused: false, detail: messageOf(cause) })
  }
}

const secure = async (
  socket: Established,
  tls: Tls,
  { connectTimeoutMs }: DialOptions,
  signal: AbortSignal,
): Promise<Either<DialFailure, Established>> => {
  const destroy = (): void => void socket.tcp.destroy()
  const fail = (kind: DialFailure['kind'], detail: string): Either<DialFailure, never> => {
    destroy()
    return left({ kind, refused: false, detail })
  }
  signal.addEventListener('abort', destroy)
  try {
    const secured = await tls.connect(socket.tcp, connectTimeoutMs)
    const { fault } = secured.certificate
    return fault === undefined ? right({ ...socket, ...secured }) : fail('certificate', fault)
  } catch (cause) {
    return fail(cause instanceof HandshakeTimeout ? 'stalled' : 'unreachable', (cause as Error).message)
  } finally {
    signal.removeEventListener('abort', destroy)
  }
}

const connectToAny = async (
  to: Address,
  names: HostNames,
  { connectTimeoutMs, random }: DialOptions,
  signal: AbortSignal,
): Promise<Either<DialFailure, Established>> => {
  const resolved = await names.resolve(to.host, signal).then(right, left<NodeJS.ErrnoException>)
  if (!isRight(resolved)) return left(failureOf([resolved.left]))

  const tried = pickSome(random, resolved.right, maxAttempts)
  const failures: NodeJS.ErrnoException[] = []
  for (const host of tried) {
    const attempt = await connectTo({ host, port: to.port }, Math.ceil(connectTimeoutMs / tried.length), signal)
    if (isRight(attempt)) {
      const remote = formatAddress({ host: withoutMapping(host), port: to.port })
      return right({ tcp: attempt.right, stream: attempt.right, remote, dialled: formatAddress(to) })
    }
    failures.push(attempt.left)
    if (signal.aborted) break
  }
  return left(failureOf(failures, resolved.right.length - failures.length))
}

/** This process lacks a file descriptor, a port or a buffer. Such an error must not count as a failed probe of the peer. */
const resourceCodes: readonly unknown[] = ['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM', 'EADDRNOTAVAIL']

const failureOf = (failures: readonly NodeJS.ErrnoException[], untried = 0): DialFailure => ({
  refused: untried === 0 && failures.every(({ code }) => code === 'ECONNREFUSED'),
  kind: failures.every(({ code }) => resourceCodes.includes(code)) ? 'not-sent' : 'unreachable',
  detail: failures.map(({ message }) => message).join('; '),
})

/** The error listener of a socket without an owner. An error without a listener would end the process. */
export const ignoreError = (): void => undefined

const timedOut = (ms: number): Error => new Error(`no answer in ${ms} ms`)
const givenUp = (): Error => new Error('given up')

/**
 * Whether a socket is connected to itself (simultaneous open, RFC 9293 section 3.5). This happens if nobody listens on a
 * local port and the system picks that port as the source port. The socket then blocks the port.
 */
const isToItself = (socket: Socket, port: number): boolean =>
  socket.localPort === port && socket.localAddress === socket.remoteAddress

/** The error that any other source port would have caused. */
const refusal = (to: Address): NodeJS.ErrnoException =>
  Object.assign(new Error(`connect ECONNREFUSED ${formatAddress(to)}`), { code: 'ECONNREFUSED' })

const connectTo = (to: Address, ms: number, signal: AbortSignal): Promise<Either<NodeJS.ErrnoException, Socket>> =>
  new Promise((done) => {
    if (signal.aborted) {
      done(left(givenUp()))
      return
    }
    const socket = connect({ ...to, noDelay: true })
    const cancelTimeout = setIoTimeout(ms, () => socket.destroy(timedOut(ms)))
    const abort = (): unknown => socket.destroy(givenUp())
    const settle = (result: Either<NodeJS.ErrnoException, Socket>): void => {
      cancelTimeout()
      signal.removeEventListener('abort', abort)
      socket.off('error', failed)
      done(result)
    }
    const failed = (error: NodeJS.ErrnoException): void => settle(left(error))
    signal.addEventListener('abort', abort)
    socket.once('connect', () => {
      if (!isToItself(socket, to.port)) {
        settle(right(socket))
        return
      }
      // A normal close would block the port for a minute.
      socket.resetAndDestroy()
      settle(left(refusal(to)))
    })
    socket.on('error', ignoreError)
    socket.on('error', failed)
  })
