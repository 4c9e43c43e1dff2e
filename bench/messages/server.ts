// A child process that runs one Socket.IO server. Its parent calls the commands below.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { Server } from 'socket.io'
import { Adapter } from 'socket.io-adapter'
import { serve } from '../lib/commands.js'
import { adapters, type Plan, type System } from './adapters.js'

/** A workload that sends `perTurn` messages every event loop turn, or every `intervalMs` if that's set. */
export interface Load {
  readonly messages: number
  readonly bytes: number
  readonly perTurn: number
  readonly intervalMs?: number
  /** Defaults to the room that every client is in. */
  readonly room?: string
}

/** Reads a clock that all processes on the machine share. */
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6

const http = createServer()
const io = new Server(http)
io.on('connection', (socket) => void socket.join('room'))

let withClients = true
let arrived: ((sentMs: number) => void) | undefined

// Every adapter eventually calls this base class method to write to its local clients, so this is where we record that
// a message has reached a server.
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

  /** Resolves once this server's client has connected and its adapter counts at least `servers` servers. */
  async ready(servers: number) {
    while (io.sockets.sockets.size === 0 || (await io.sockets.adapter.serverCount()) < servers) await setTimeout(20)
  },

  async join(room: string) {
    for (const socket of io.sockets.sockets.values()) await socket.join(room)
  },

  /** Returns this process's total CPU time so far. */
  cpuMs() {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1000
  },

  /**
   * Starts recording incoming messages. Latency is meaningless during a flood, so in that case we save the cost of
   * reading the clock.
   */
  record({ messages, intervalMs }: Load, clients: boolean) {
    withClients = clients
    const latenciesMs: number[] = []
    const before = process.cpuUsage()
    let missing = messages
    const all = new Promise<void>((resolve) => {
      arrived = (sentMs) => {
        if (intervalMs !== undefined) latenciesMs.push(nowMs() - sentMs)
        if (--missing === 0) resolve(setImmediate()) // wait for the final writes later in this turn
      }
    })
    recording = all.then(() => {
      const { user, system } = process.cpuUsage(before)
      return { latenciesMs, cpuMs: (user + system) / 1000, endMs: nowMs() }
    })
  },

  recorded: () => recording,

  /** Emits the messages, and returns the start time. */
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

  /** Emits the messages, and returns the peak growth in resident memory, in bytes. */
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
