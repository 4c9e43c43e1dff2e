// One Socket.IO server in a process of its own. Its parent calls the commands below.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { Server } from 'socket.io'
import { Adapter } from 'socket.io-adapter'
import { serve } from '../lib/commands.js'
import { adapters, type Plan, type System } from './adapters.js'

/** `perTurn` messages in each turn of the event loop, or every `intervalMs`. */
export interface Load {
  readonly messages: number
  readonly bytes: number
  readonly perTurn: number
  readonly intervalMs?: number
  /** By default the room that all clients are in. */
  readonly room?: string
}

/** All processes of a machine share this clock. */
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6

const http = createServer()
const io = new Server(http)
io.on('connection', (socket) => void socket.join('room'))

let withClients = true
let arrived: ((sentMs: number) => void) | undefined

// Each adapter ends in this method of its base class, which writes to the local clients. The path between servers ends here.
const toClients = Adapter.prototype.broadcast
Adapter.prototype.broadcast = function (packet: { data: [event: string, sentMs: number] }, options) {
  arrived?.(packet.data[1])
  if (withClients) toClients.call(this, packet, options)
}

let recording: Promise<{ latenciesMs: number[]; cpuMs: number; endMs: number }>

const commands = {
  async start(system: System, plan: Plan) {
    const { adapter, seed } = await adapters[system](plan)
    io.adapter(adapter)
    await once(http.listen(0, '127.0.0.1'), 'listening')
    return { seed, port: (http.address() as AddressInfo).port }
  },

  /** Resolves when this server has its client and knows so many servers. */
  async ready(servers: number) {
    while (io.sockets.sockets.size === 0 || (await io.sockets.adapter.serverCount()) < servers) await setTimeout(20)
  },

  async join(room: string) {
    for (const socket of io.sockets.sockets.values()) await socket.join(room)
  },

  /** The CPU time of this process so far. */
  cpuMs() {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1000
  },

  /** Records the next messages. A flood has no meaningful latency, so it is spared the cost of the clock. */
  record({ messages, intervalMs }: Load, clients: boolean) {
    withClients = clients
    const latenciesMs: number[] = []
    const before = process.cpuUsage()
    let missing = messages
    const all = new Promise<void>((resolve) => {
      arrived = (sentMs) => {
        if (intervalMs !== undefined) latenciesMs.push(nowMs() - sentMs)
        if (--missing === 0) resolve(setImmediate()) // the last writes follow in this turn
      }
    })
    recording = all.then(() => {
      const { user, system } = process.cpuUsage(before)
      return { latenciesMs, cpuMs: (user + system) / 1000, endMs: nowMs() }
    })
  },

  recorded: () => recording,

  /** Returns when it began. */
  async emit({ messages, bytes, perTurn, intervalMs, room = 'room' }: Load) {
    const text = 'x'.repeat(bytes)
    const startMs = nowMs()
    for (let sent = 0; sent < messages; sent += perTurn) {
      const sentMs = nowMs()
      for (let i = 0; i < perTurn; i++) io.to(room).emit('message', sentMs, text)
      await (intervalMs === undefined ? setImmediate() : setTimeout(intervalMs))
    }
    return startMs
  },

  /** By how many bytes the resident memory grows at most while this server emits. */
  async growth(load: Load) {
    const samples = [process.memoryUsage.rss()]
    const sampling = setInterval(() => samples.push(process.memoryUsage.rss()), 50)
    await commands.emit(load)
    clearInterval(sampling)
    return Math.max(...samples) - samples[0]!
  },

  async fetchSockets() {
    const startMs = nowMs()
    const sockets = await io.fetchSockets().catch(() => undefined)
    return { tookMs: nowMs() - startMs, sockets: sockets?.length }
  },
}

export type Commands = typeof commands

serve(commands)
