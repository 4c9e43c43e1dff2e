// The server process being measured.
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { createServer, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Server as SocketServer } from 'socket.io'
import { serve } from '../lib/commands.js'
import { cpuMs, liveHeapBytes } from '../lib/usage.js'
import { flagKeys, type NodePlan, type PagesNode, type Scene, startNode } from './node.js'

const feedOf$ = ({ library, gossip, presence, flags }: PagesNode, scene: Scene, user?: string) => {
  if (scene === 'leases') return library.clusterFeed(gossip, { families: ['lease:*'] })
  if (scene === 'flags') return library.clusterFeed(gossip, { maps: { flags: { from: flags, keys: flagKeys } } })
  return library.clusterFeed(gossip, {
    presence: {
      from: presence,
      url: '/?topic=hall',
      allow: () => true,
      select: ({ name, typing, isHidden }, { id }) => (!isHidden || id === user) && { name, typing },
    },
  })
}

let userCount = 0

/** Adds a user, and returns their name. */
const addUser = ({ presence }: PagesNode, scene: Scene): string => {
  userCount += 1
  const name = `user-${userCount}`
  if (scene === 'room') presence.track('hall', name, { name, typing: false, isHidden: false })
  return name
}

const sendFeed = (node: PagesNode, scene: Scene, response: ServerResponse): void =>
  node.library.sendEvents(response, feedOf$(node, scene, addUser(node, scene)))

/**
 * The servers being compared. The last two broadcast a single feed to every client, with no per-client snapshot or
 * filter.
 */
const servers = {
  feed: (node, scene) => createServer((_, response) => sendFeed(node, scene, response)),
  'feed with io-ts': (node, scene) => {
    const requests = new AsyncLocalStorage()
    return createServer((request, response) => requests.run(request, sendFeed, node, scene, response))
  },
  floor: (node, scene) => {
    const responses: ServerResponse[] = []
    void feedOf$(node, scene).forEach((message) => {
      const event = Buffer.from(`data: ${JSON.stringify(message)}\n\n`)
      for (const response of responses) response.write(event)
    })
    return createServer((_, response) => {
      addUser(node, scene)
      responses.push(response)
      response.write('data: {}\n\n')
    })
  },
  'Socket.IO': (node, scene) => {
    const server = createServer()
    const io = new SocketServer(server).on('connection', () => void addUser(node, scene))
    void feedOf$(node, scene).forEach((message) => io.emit('feed', message))
    return server
  },
} satisfies Record<string, (node: PagesNode, scene: Scene) => Server>

export type System = keyof typeof servers

let stallMs = 0
let lastCpuMs = cpuMs()
setInterval(() => {
  const nowMs = cpuMs()
  stallMs = Math.max(stallMs, nowMs - lastCpuMs)
  lastCpuMs = nowMs
}, 5)

const commands = {
  /** Starts the server, and resolves to the port that clients should connect to. */
  async listen(system: System, scene: Scene, plan: NodePlan): Promise<number> {
    const server = servers[system](await startNode(plan), scene)
    await once(server.listen({ port: 0, host: '127.0.0.1', backlog: 4096 }), 'listening')
    return (server.address() as AddressInfo).port
  },
  /** Returns the CPU time so far, and the longest stall (CPU time between two 5 ms ticks) since the last call. */
  takeUsage() {
    const usage = { cpuMs: cpuMs(), atMs: performance.now(), stallMs }
    stallMs = 0
    return usage
  },
  liveHeapBytes,
}

export type Commands = typeof commands

serve(commands)
