/** Runs real Socket.IO servers and clients in virtual time, connected by a simulated Engine.IO transport. */
import { EventEmitter } from 'node:events'
import { Transport } from 'engine.io-client'
import type { Gossip } from 'grapevine-rx'
import { type AdapterOptions, createAdapter } from 'grapevine-rx/socket.io'
import type { SimulatedCluster } from 'grapevine-rx/testing'
import { Server, type ServerOptions } from 'socket.io'
import { io as connect, type Socket } from 'socket.io-client'
import type { NodeTime } from '../../../src/tools/testing/node-time.js'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'

/**
 * A timeout long enough that it never fires. Socket.IO's timers run in real time, and a simulation can stall for
 * minutes on a busy CI machine.
 */
export const neverMs = 86_400_000

export interface SiteOptions extends AdapterOptions {
  readonly seed?: number
  readonly failedGraceMs?: number
  readonly recovery?: ServerOptions['connectionStateRecovery'] | undefined
}

/**
 * Creates a Socket.IO server on the node. With recovery, it greets each new client, because a client can't recover
 * until it has received an event.
 */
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

/** A simulated cluster of Socket.IO servers and their clients. */
export class Site extends SimulatedDeployment<Node, SiteOptions> {
  readonly #clients: Client[] = []

  constructor(options: SiteOptions = {}) {
    super(({ host, gossip, config }) => createServer(host, gossip, { ...options, ...config }), {
      seed: options.seed ?? 1,
      options: { tuning: { failedGraceMs: options.failedGraceMs } },
      diagnosticKinds: /^(messages|handler|leave|stopped|write-refused)/,
    })
  }

  /** Starts a server, and also its node if that isn't running yet. Draining nodes aren't used as seeds. */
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

  /** Shuts a server down gracefully, in the order that the Socket.IO guide recommends. */
  async shutDown(server: Node): Promise<void> {
    await server.gossip.drain()
    await server.close()
    await server.gossip.leave()
  }

  /** Connects a new client to the server and waits until it has joined the rooms. */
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

  /** Reconnects the client to `server` and returns whether its session was recovered. */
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

  /** Advances virtual time until the promise settles. */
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

  /** Closes every client, which clears Socket.IO's real timers. */
  async close(): Promise<void> {
    for (const client of this.#clients) client.close()
    await this.advance(10)
  }
}

/** Each server's simulated clock, used to hold back incoming packets while the server is paused. */
const timesByServer = new WeakMap<Server, NodeTime>()

export const withEngine = (io: Server, time?: NodeTime): Server => {
  if (time !== undefined) timesByServer.set(io, time)
  const connections = new Set<Connection>()
  const close = (): void => connections.forEach((connection) => connection.close())
  const engine = Object.assign(new EventEmitter(), { close })
  engine.on('connection', (connection: Connection) => connections.add(connection))
  return io.connectTimeout(neverMs).bind(engine)
}

/** The server side of a simulated Engine.IO connection. */
class Connection extends EventEmitter {
  readonly protocol = 4
  readonly transport = { writable: true }
  readyState = 'open'
  /** While true, all packets are silently dropped. */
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
  /** The first argument of each `x` event that the client has received. */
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

  /** Silently drops all further packets, so neither side notices the disconnect. */
  cut(): void {
    this.#connections.at(-1)!.isCut = true
  }

  /** Breaks the connection so that both sides notice. */
  drop(): void {
    this.cut()
    this.#connections.at(-1)!.close()
    this.socket.io.engine.close()
  }

  /** Drops the current connection and closes earlier ones too, since an unfinished handshake may still hold a timer. */
  close(): void {
    this.drop()
    for (const connection of this.#connections) connection.close()
  }

  reconnect(server: Server): void {
    this.socket.io.engine.close()
    // A real client would abandon an interrupted handshake when it times out, but this client has no timeout.
    if (this.socket.io._readyState === 'opening') this.socket.disconnect()
    this.server = server
    this.socket.connect()
  }
}
