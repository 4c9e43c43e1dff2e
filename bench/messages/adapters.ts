import { type EventEmitter, once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { Adapter, type BroadcastOptions } from 'socket.io-adapter'
import { createGossip } from '../../src/gossip/index.js'
import { type AdapterFactory, type AdapterOptions, createAdapter } from '../../src/integrations/socket.io/index.js'
import { loadClient } from './broker-clients.js'

/** How a server finds the others. */
export interface Plan {
  /** The first server's port, or `undefined` if this is the first server. */
  readonly seed: number | undefined
  readonly redisPort: number
}

type Start = (plan: Plan) => Promise<{ readonly adapter: AdapterFactory | typeof Adapter; readonly seed: number }>

const gossipWith =
  (options: AdapterOptions): Start =>
  async ({ seed }) => {
    const encryptionKeys = [Buffer.alloc(32, 'bench').toString('base64')]
    const gossip = createGossip({
      cluster: 'bench',
      encryptionKeys,
      seeds: seed === undefined ? [] : [`127.0.0.1:${seed}`],
    })
    const adapter = createAdapter(gossip, options)
    await gossip.start()
    return { adapter, seed: gossip.address.port }
  }

const redisWith =
  (create: 'createAdapter' | 'createShardedAdapter'): Start =>
  async ({ redisPort: port }) => {
    const { createClient } = loadClient('redis') as {
      createClient: (options: object) => EventEmitter & { connect(): Promise<unknown> }
    }
    const theirs = loadClient('@socket.io/redis-adapter') as Record<
      typeof create,
      (...clients: unknown[]) => AdapterFactory
    >
    // Ignore errors, because Redis may be killed before this process during teardown.
    const client = () =>
      createClient({ socket: { host: '127.0.0.1', port } })
        .on('error', () => undefined)
        .connect()
    return { adapter: theirs[create](await client(), await client()), seed: port }
  }

/**
 * The lower bound: the first server just writes JSON lines to sockets, with no rooms, binary data, limits,
 * acknowledgments or membership.
 */
const bare: Start = async ({ seed }) => {
  const sockets: Socket[] = []
  const server = createServer({ noDelay: true }, (socket) => sockets.push(socket.on('error', () => undefined)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const write = (events: readonly unknown[]): void => {
    if (events.length === 0) return
    const line = `${JSON.stringify(events)}\n`
    for (const socket of sockets) socket.write(line)
  }

  class BareAdapter extends Adapter {
    #batch: unknown[] | undefined

    override init(): void {
      if (seed === undefined) return
      const options = { rooms: new Set(['room']) }
      let rest = ''
      const socket = connect(seed, '127.0.0.1').setEncoding('utf8')
      socket.on('data', (text: string) => {
        const lines = (rest + text).split('\n')
        rest = lines.pop()!
        for (const line of lines) {
          for (const data of JSON.parse(line) as unknown[]) super.broadcast({ type: 2, data }, options)
        }
      })
    }

    override serverCount(): Promise<number> {
      return Promise.resolve(1 + sockets.length)
    }

    override broadcast(packet: { data: unknown }, options: BroadcastOptions): void {
      if (this.#batch === undefined) {
        write([packet.data])
        this.#batch = []
        setImmediate(() => {
          write(this.#batch!)
          this.#batch = undefined
        })
      } else this.#batch.push(packet.data)
      super.broadcast(packet, options)
    }
  }
  return { adapter: BareAdapter, seed: (server.address() as AddressInfo).port }
}

/** The adapters being compared. */
export const adapters = {
  ours: gossipWith({}),
  routed: gossipWith({ routeByRoom: true }),
  redis: redisWith('createAdapter'),
  sharded: redisWith('createShardedAdapter'),
  bare,
  inMemory: (() => Promise.resolve({ adapter: Adapter, seed: 0 })) satisfies Start,
}

export type System = keyof typeof adapters
