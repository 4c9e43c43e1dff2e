import { io as connect } from 'socket.io-client'
import { until } from '../../support/polling.js'
import { connected, type Node, startServer } from './servers.js'

/**
 * Keeps the default gossip intervals. A node reports a gap after pausing for 25 rounds, so with short rounds, a stall
 * on a busy machine would end every session.
 */
const defaultIntervals = {}

test.each(['websocket', 'polling'])(
  'Socket.IO clients using %s receive each event exactly once during a rolling deploy',
  async (transport) => {
    const servers: Node[] = []
    const add = async (name: string): Promise<void> => {
      const seeds = servers.map(({ gossip }) => `127.0.0.1:${gossip.address.port}`)
      const server = await startServer(name, seeds, { connectionStateRecovery: {} }, defaultIntervals)
      server.io.on('connection', (socket) => socket.recovered || socket.emit('welcome'))
      await server.gossip.joined()
      servers.push(server)
    }
    for (const name of ['a', 'b', 'c']) await add(name)
    let turn = 0
    const nextUrl = (): string => `http://127.0.0.1:${servers[turn++ % servers.length]!.port}`
    const clients = Array.from({ length: 6 }, () => {
      const socket = connect(nextUrl(), { transports: [transport], forceNew: true, reconnectionDelay: 20 })
      const client = { socket, heard: [] as number[], welcomes: 0 }
      socket.io.on('reconnect_attempt', () => Object.assign(socket.io, { uri: nextUrl() })) // round-robin, like a load balancer
      socket
        .on('welcome', () => {
          client.welcomes += 1
        })
        .on('x', (value: number) => client.heard.push(value))
      return client
    })
    await until(() => clients.every(({ welcomes }) => welcomes > 0))

    const sent: number[] = []
    const load = setInterval(() => servers[sent.length % servers.length]!.io.emit('x', sent.push(sent.length) - 1), 5)
    try {
      for (const name of ['d', 'e', 'f']) {
        await add(name)
        const { gossip, io } = servers.shift()!
        await gossip.drain()
        await io.close()
        await gossip.leave()
        await Promise.all(clients.map(({ socket }) => connected(socket)))
      }
      clearInterval(load)
      await until(() => clients.every(({ heard, welcomes }) => welcomes > 1 || heard.length >= sent.length))
      expect(clients.map(({ heard, welcomes }) => [welcomes, heard.sort((x, y) => x - y)])).toEqual(
        Array(6).fill([1, sent]),
      )
    } finally {
      clearInterval(load)
      for (const { socket } of clients) socket.disconnect()
      await Promise.all(servers.map(({ io, gossip }) => io.close().then(() => gossip.stop())))
    }
  },
)
