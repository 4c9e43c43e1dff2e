// A child process that hosts some of a large cluster's nodes. `hosts.ts` controls it over IPC.
import { subscribe } from 'node:diagnostics_channel'
import { createRequire } from 'node:module'
import type { Socket } from 'node:net'
import { resolve } from 'node:path'
import type * as Library from '../../src/gossip/index.js'
import { type BenchNode, type NodeEvent, startReporting } from '../lib/systems.js'

export interface HostSetup {
  readonly key: string
  /** The factor by which clocks and timers are slowed down. */
  readonly slowdown: number
  /** The moment at which every process's slowed clock agrees with the real one. */
  readonly epochMs: number
}

/** A command for the node whose address is `host`. */
export type Order = { readonly host: string } & (
  | { readonly kind: 'start'; readonly seeds: readonly string[] }
  | { readonly kind: 'set'; readonly key: string; readonly value: number }
  | { readonly kind: 'kill' | 'leave' }
)

/** Measurements for a group of nodes, covering the time since their previous sample. */
export interface Sample {
  /** The peak number of sockets held by any one node. */
  readonly sockets: number
  /** How long a busy event loop delayed this sample. Not available for Serf. */
  readonly lagMs?: number
  readonly warnings?: readonly string[]
}

export type HostMessage =
  | { readonly kind: 'started'; readonly host: string; readonly name: string }
  | { readonly kind: 'events'; readonly events: readonly (NodeEvent & { readonly host: string })[] }
  | { readonly kind: 'sample'; readonly sample: Sample }

const port = 7300
const sampleEveryMs = 250
const realMs = performance.now.bind(performance)

const { key, slowdown, epochMs } = JSON.parse(process.argv[2]!) as HostSetup
const send = (message: HostMessage): void => void process.send!(message)

/**
 * Slows down this process's clocks and timeouts. Kernel timers and `setInterval`, which these nodes don't use, still run at
 * normal speed.
 */
const slowClocksDown = (): void => {
  const { setTimeout: later } = globalThis
  const wallMs = Date.now.bind(Date)
  performance.now = () => realMs() / slowdown
  Date.now = () => Math.floor(epochMs + (wallMs() - epochMs) / slowdown)
  const slowly = (work: () => void, ms = 0) => later(work, Math.min(2 ** 31 - 1, ms * slowdown))
  globalThis.setTimeout = slowly as typeof setTimeout
}

/** Counts sockets per node. File descriptors can't tell us this, because several nodes share the process. */
class Sockets {
  /**
   * The last node to call `send`, which owns any new outgoing socket: dialling starts in the microtasks right after
   * `send`, before another node can run.
   */
  sender = ''
  readonly #open = new Map<string, number>()
  #most = 0

  constructor() {
    const socketOf = (message: unknown): Socket => (message as { socket: Socket }).socket
    subscribe('net.client.socket', (message) => this.#add(this.sender, socketOf(message)))
    subscribe('net.server.socket', (message) => this.#add(socketOf(message).localAddress ?? '', socketOf(message)))
  }

  /** Returns the peak number of sockets held by any one node since the last call. */
  takeMost(): number {
    const most = this.#most
    this.#most = Math.max(0, ...this.#open.values())
    return most
  }

  #add(host: string, socket: Socket): void {
    const count = (this.#open.get(host) ?? 0) + 1
    this.#open.set(host, count)
    this.#most = Math.max(this.#most, count)
    socket.on('close', () => this.#open.set(host, this.#open.get(host)! - 1))
  }
}

if (slowdown > 1) slowClocksDown()
const library = createRequire(resolve('package.json'))('grapevine-rx') as typeof Library
const nodes = new Map<string, BenchNode>()
const sockets = new Sockets()
const warnings = new Set<string>()
const events: (NodeEvent & { readonly host: string })[] = []

const start = async (host: string, seeds: readonly string[]): Promise<void> => {
  const tcp = library.nssocketTransport()
  const transport: typeof tcp = {
    ...tcp,
    send: (...parameters) => {
      sockets.sender = host
      tcp.send(...parameters)
    },
  }
  const gossip = library.createGossip({ cluster: 'bench', host, port, seeds, encryptionKeys: [key] }, { transport })
  gossip.diagnostics$.subscribe(({ kind, severity }) => {
    if (severity !== 'info') warnings.add(kind)
  })
  const node = await startReporting(gossip, (event) => {
    if (events.push({ ...event, host }) === 1) setImmediate(() => send({ kind: 'events', events: events.splice(0) }))
  })
  nodes.set(host, node)
  send({ kind: 'started', host, name: node.name })
}

process.on('message', (order: Order) => {
  if (order.kind === 'start') void start(order.host, order.seeds)
  else if (order.kind === 'set') nodes.get(order.host)!.set(order.key, order.value)
  else nodes.get(order.host)![order.kind]()
})
process.on('disconnect', () => process.exit())

let sampledMs = realMs()
const sendSample = (): void => {
  const lagMs = Math.max(0, realMs() - sampledMs - sampleEveryMs)
  sampledMs = realMs()
  send({ kind: 'sample', sample: { sockets: sockets.takeMost(), lagMs, warnings: [...warnings] } })
  warnings.clear()
}
setInterval(sendSample, sampleEveryMs)
sendSample()
