import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { filter, type Observable, take, timeout, toArray } from 'rxjs'
import type { Address } from '../../../../src/lib/pure/address.js'
import type { Codec } from '../../../../src/gossip/network/codec.js'
import type { Keyring } from '../../../../src/gossip/network/security/keyring.js'
import { nssocketTransport } from '../../../../src/gossip/network/transport/tcp/transport.js'
import type { NssocketTransportOptions } from '../../../../src/gossip/network/transport/tcp/options.js'
import type { Transport, TransportProblem } from '../../../../src/gossip/network/transport/transport.js'
import { reservePorts } from '../../../support/ports.js'
import { jsonCodec, testSessions } from './json-codec.js'

// How long to wait for a stream's values. Only a failing test should wait this long.
const maxWaitMs = 10_000

const cleanups: (() => unknown)[] = []

/** Registers a cleanup function for `closeAll` to run after the test. */
export const cleanUp = (close: () => unknown): void => void cleanups.push(close)

/** Runs the registered cleanup functions in reverse order. */
export const closeAll = async (): Promise<void> => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
}

export interface Node {
  readonly transport: Transport
  readonly address: Address
}

/** Returns an address that nothing is listening on, and that no other test will use. */
export const unusedAddress = async (host = '127.0.0.1'): Promise<Address> => ({ host, port: await reservePorts() })

/** Starts a transport, listening on loopback by default. */
export const listening = async (
  options: Partial<NssocketTransportOptions> = {},
  codec: Codec = jsonCodec(),
  bind: Address = { host: '127.0.0.1', port: 0 },
  keyring?: Keyring,
): Promise<Node> => {
  const transport = nssocketTransport(options)
  cleanUp(() => transport.close(0))
  return { transport, address: await transport.listen(testSessions(codec, keyring), bind) }
}

/** Resolves to the next `count` values, or rejects if they don't arrive in time. */
export const several = <T>(stream$: Observable<T>, count: number): Promise<T[]> =>
  new Promise((resolve, reject) => {
    stream$.pipe(take(count), toArray(), timeout(maxWaitMs)).subscribe({ next: resolve, error: reject })
  })

/** Resolves to the next value that matches `fits`, or rejects if none arrives in time. */
export const next = async <T>(stream$: Observable<T>, fits: (value: T) => boolean = () => true): Promise<T> => {
  const [value] = await several(stream$.pipe(filter(fits)), 1)
  if (value === undefined) throw new Error('the stream ended')
  return value
}

/** Resolves to the transport's next problem of the given kind. */
export const problem = ({ transport }: Node, kind: TransportProblem['kind']): Promise<TransportProblem> =>
  next(transport.problems$, (told) => told.kind === kind)

export interface RawSocket {
  readonly socket: Socket
  /** Resolves to everything the socket received, once it has closed. */
  readonly heard: Promise<string>
  /** Resolves when the socket closes, for any reason. */
  readonly closed: Promise<void>
}

const watch = (socket: Socket): RawSocket => {
  socket.setNoDelay(true)
  socket.on('error', () => undefined)
  const chunks: Buffer[] = []
  socket.on('data', (chunk: Buffer) => chunks.push(chunk))
  const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()))
  cleanUp(() => socket.destroy())
  return { socket, closed, heard: closed.then(() => Buffer.concat(chunks).toString()) }
}

/** Opens a raw TCP connection, so that a test can send what a well-behaved peer wouldn't. */
export const rawClient = async (
  { host, port }: Address,
  options: { readonly allowHalfOpen?: boolean; readonly localAddress?: string } = {},
): Promise<RawSocket> => {
  const raw = watch(connect({ host, port, ...options }))
  await once(raw.socket, 'connect')
  return raw
}

export interface RawServer {
  readonly server: Server
  readonly address: Address
  /** The connections accepted so far. */
  readonly accepted: readonly RawSocket[]
  /** Resolves once the server has accepted at least `count` connections. */
  readonly connections: (count: number) => Promise<void>
}

/** Starts a raw TCP server. */
export const rawServer = async (bind: Address = { host: '127.0.0.1', port: 0 }): Promise<RawServer> => {
  const accepted: RawSocket[] = []
  const server = createServer((socket) => accepted.push(watch(socket)))
  server.listen(bind)
  await once(server, 'listening')
  cleanUp(() => server.close())
  const connections = async (count: number): Promise<void> => {
    while (accepted.length < count) await once(server, 'connection')
  }
  return { server, address: { host: bind.host, port: (server.address() as AddressInfo).port }, accepted, connections }
}
