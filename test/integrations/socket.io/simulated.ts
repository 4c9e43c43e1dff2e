/** Real Socket.IO servers and clients in virtual time. Only the connection between the two, Engine.IO's transport, is simulated. */
import { EventEmitter } from 'node:events'
import { Transport } from 'engine.io-client'
import type { Gossip } from 'grapevine-rx'
import { type AdapterOptions, createAdapter } from 'grapevine-rx/socket.io'
import type { SimulatedCluster } from 'grapevine-rx/testing'
import { Server, type ServerOptions } from 'socket.io'
import { io as connect, type Socket } from 'socket.io-client'
import type { NodeTime } from '../../../src/tools/testing/node-time.js'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'

/** The timers of Socket.IO are real, and CI lets a simulation wait for the CPU for minutes. So none of them may fire. */
export const neverMs = 86_400_000

export interface SiteOptions extends AdapterOptions {
  readonly seed?: number
  readonly failedGraceMs?: number
  readonly recovery?: ServerOptions['connectionStateRecovery'] | undefined
}

/** The server greets each client, because a client can recover only after its first event. */
const createServer = (
  name: string,
  gossip: Gossip,
  { recovery, seed: _, failedGraceMs: _graceMs, ...options }: SiteOptions,
) => {
  const adapter = createAdapter(gossip, options)
  const io = withEngine(new Server({ adapter, ...(recovery && { connectionStateRecovery: recovery }) }))
  if (recovery) io.on('connection', (socket) => socket.recovered || socket.emit('welcome'))
  return Object.assign(io, { name, gossip, gossipAdapter: adapter })
}

export type Node = ReturnType<typeof createServer>

/** A cluster of servers, and their clients. */
export class Site extends SimulatedDeployment<Node, SiteOptions> {
  readonly #clients: Client[] = []

  constructor(options: SiteOptions = {}) {
    super(({ host, gossip, config }) => createServer(host, gossip, { ...options, ...config }), {
      seed: options.seed ?? 1,
      options: { tuning: { failedGraceMs: options.failedGraceMs } },
      diagnosticKinds: /^(messages|handler|leave|stopped)/,
    })
  }

  /** Starts a server, and its node unless that already runs. A draining node is not used as a seed. */
  override start(name: string, overrides?: SiteOptions): Node {
    if (this.cluster.names.includes(name)) return this.create(name, overrides)
    const seeds = this.cluster.names.filter((other) => this.cluster.gossip(other).status !== 'draining')
    return super.start(name, overrides, { seeds })
  }

  async startThree() {
    const servers = [this.start('a'), this.start('b'), this.start('c')] as const
    await this.advance(1000)
    return servers
  }

  /** Shuts a server down as the guide says. */
  async shutDown(server: Node): Promise<void> {
    await server.gossip.drain()
    await server.close()
    await server.gossip.leave()
  }

  /** Resolves when the client has connected, and is in the rooms. */
  async connect(server: Server, rooms: string[] = [], namespace = '/'): Promise<Client> {
    const client = this.client(server, namespace)
    await this.until(() => client.socket.connected)
    await this.settle(Promise.resolve(client.onServer().join(rooms)))
    await this.advance(5)
    return client
  }

  client(server: Server, namespace = '/'): Client {
    const client = new Client(this.cluster, server, namespace)
    this.#clients.push(client)
    return client
  }

  /** Connects again, and resolves to `recovered`. */
  async reconnect(client: Client, server: Server): Promise<boolean> {
    client.reconnect(server)
    await this.until(() => client.socket.connected)
    await this.advance(20)
    return client.socket.recovered
  }

  advance(ms: number): Promise<void> {
    return this.cluster.advanceByAsync(ms)
  }

  override until(condition: () => boolean, stepMs = 2): Promise<void> {
    return super.until(condition, stepMs)
  }

  /** Advances until the promise has settled. */
  async settle<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    promise
      .finally(() => {
        isSettled = true
      })
      .catch(() => undefined)
    await this.until(() => isSettled)
    return promise
  }

  /** Ends the real timers of Socket.IO. */
  async close(): Promise<void> {
    for (const client of this.#clients) client.close()
    await this.advance(10)
  }
}

/** A paused server reads its connections only when it runs again. */
const timesByServer = new WeakMap<Server, NodeTime>()

export const withEngine = (io: Server, time?: NodeTime): Server => {
  if (time !== undefined) timesByServer.set(io, time)
  const connections = new Set<Connection>()
  const close = (): void => connections.forEach((connection) => connection.close())
  const engine = Object.assign(new EventEmitter(), { close })
  engine.on('connection', (connection: Connection) => connections.add(connection))
  return io.connectTimeout(neverMs).bind(engine)
}

/** The server's end of a connection. */
class Connection extends EventEmitter {
  readonly protocol = 4
  readonly transport = { writable: true }
  readyState = 'open'
  /** While this is set, nothing reaches the other end. */
  isCut = false

  constructor(
    readonly write: (data: unknown) => void,
    private readonly closed: () => void,
  ) {
    super()
  }

  close(): void {
    if (this.readyState !== 'open') return
    this.readyState = 'closed'
    this.emit('close', 'transport close')
    this.closed()
  }
}

export class Client {
  readonly socket: Socket
  /** The first argument of each event `x`. */
  readonly heard: unknown[] = []
  readonly #connections: Connection[] = []

  constructor(
    cluster: SimulatedCluster,
    public server: Server,
    private readonly namespace: string,
  ) {
    const transmit = (connection: Connection, work: () => void): void => {
      if (!connection.isCut) cluster.scheduler.schedule(work, 1)
    }
    const atServer = (connection: Connection, work: () => void): void => {
      const time = timesByServer.get(this.server)
      transmit(connection, () => (time === undefined ? work() : time.whenRunning(work)))
    }
    const open = (receive: (packet: object) => void, closed: () => void): Connection => {
      const connection: Connection = new Connection(
        (data) => transmit(connection, () => receive({ type: 'message', data })),
        () => transmit(connection, closed),
      )
      this.#connections.push(connection)
      this.server.engine.emit('connection', connection)
      const handshake = { sid: 'id', upgrades: [], pingInterval: neverMs, pingTimeout: neverMs }
      transmit(connection, () => receive({ type: 'open', data: JSON.stringify(handshake) }))
      return connection
    }

    class SimulatedTransport extends Transport {
      readonly name = 'simulated'
      #end!: Connection

      override doOpen(): void {
        const isOpen = (): boolean => this.readyState === 'open'
        this.#end = open(
          (packet) => isOpen() && this.onPacket(packet as never),
          () => isOpen() && this.onClose(),
        )
        this.onOpen()
      }

      override write(packets: readonly { data?: unknown }[]): void {
        for (const { data } of packets) atServer(this.#end, () => this.#end.emit('data', data))
        this.writable = false
        queueMicrotask(() => {
          this.writable = true
          this.emitReserved('drain')
        })
      }

      override doClose(): void {
        atServer(this.#end, () => this.#end.close())
      }
    }

    const options = { transports: [SimulatedTransport], forceNew: true, reconnection: false, timeout: false as never }
    this.socket = connect(`http://server${namespace}`, options)
    this.socket.on('x', (value) => this.heard.push(value))
  }

  onServer() {
    return this.server.of(this.namespace).sockets.get(this.socket.id!)!
  }

  /** The network loses everything from now on, and neither end notices. */
  cut(): void {
    this.#connections.at(-1)!.isCut = true
  }

  /** The connection breaks, and both ends notice. */
  drop(): void {
    this.cut()
    this.#connections.at(-1)!.close()
    this.socket.io.engine.close()
  }

  /** Also ends the earlier connections, whose handshake may still hold a timer. */
  close(): void {
    this.drop()
    for (const connection of this.#connections) connection.close()
  }

  reconnect(server: Server): void {
    this.socket.io.engine.close()
    // A real client leaves an interrupted handshake at its timeout, which this one lacks.
    if (this.socket.io._readyState === 'opening') this.socket.disconnect()
    this.server = server
    this.socket.connect()
  }
}
