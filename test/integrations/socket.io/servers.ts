import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createGossip, type Gossip } from 'grapevine-rx'
import { createAdapter } from 'grapevine-rx/socket.io'
import { Server, type ServerOptions, type Socket as ServerSocket } from 'socket.io'
import { io as connect, type Socket } from 'socket.io-client'
import { until } from '../../support/polling.js'

/** Shortens the gossip intervals to keep the tests fast. */
const shortIntervals = { roundIntervalMs: 50, heartbeatIntervalMs: 50 }

export interface Node {
  readonly gossip: Gossip
  readonly io: Server
  readonly port: number
}

export let nodes: Node[] = []
export let clients: Socket[] = []
/** The server-side socket for each entry in `clients`. */
export let sockets: ServerSocket[] = []

export const startServer = async (
  name: string,
  seeds: readonly string[],
  options: Partial<ServerOptions> = {},
  tuning: Partial<typeof shortIntervals> = shortIntervals,
): Promise<Node> => {
  const gossip = createGossip({ cluster: 'sockets', name, seeds, tuning })
  const http = createServer()
  const io = new Server(http, { adapter: createAdapter(gossip), ...options })
  await gossip.start()
  await new Promise<void>((resolve) => http.listen(0, resolve))
  return { gossip, io, port: (http.address() as AddressInfo).port }
}

/** Starts three servers with one client each, and waits for the servers to discover each other. */
export const startServers = async (): Promise<void> => {
  const first = await startServer('a', [])
  const seeds = [`127.0.0.1:${first.gossip.address.port}`]
  nodes = [first, await startServer('b', seeds), await startServer('c', seeds)]
  clients = nodes.map(({ port }) => connect(`http://127.0.0.1:${port}`, { transports: ['websocket'] }))
  sockets = await Promise.all(
    nodes.map(({ io }) => new Promise<ServerSocket>((resolve) => io.once('connection', resolve))),
  )
  await Promise.all(clients.map(connected))
  await until(
    async () => (await Promise.all(nodes.map(({ io }) => io.of('/').adapter.serverCount()))).join() === '3,3,3',
  )
}

export const stopServers = async (): Promise<void> => {
  for (const client of clients) client.disconnect()
  await Promise.all(nodes.map(({ io }) => io.close()))
  await Promise.all(nodes.map(({ gossip }) => gossip.stop()))
}

export const once = <T = unknown>(client: Pick<Socket, 'once'>, event: string): Promise<T> =>
  new Promise((resolve) => client.once(event, (value: T) => resolve(value)))

/** Resolves once the client is connected. */
export const connected = async (client: Socket): Promise<void> => {
  if (!client.connected) await once(client, 'connect')
}

export const ioOf = (node: number): Server => nodes[node]!.io
