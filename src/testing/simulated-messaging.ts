import type { SchedulerLike } from 'rxjs'
import { type Address, formatAddress } from '../core/lib/address.js'
import { BindError } from '../lib/errors.js'
import type { Accept, Connection, ConnectionEvents, Connections, Listener } from '../messages/connections.js'
import type { NodeTime } from './node-time.js'
import type { SimulatedNetwork } from './simulated-network.js'

/** How often a connection across a partition tries again, as TCP does. */
const retryMs = 100
const firstFreePort = 20_000

/** One end of a connection. A process is identified by its `NodeTime`. */
interface End {
  readonly host: string
  process?: NodeTime
  events?: ConnectionEvents
  /** What will happen at the other end, in order. */
  readonly inTransit: (() => void)[]
}

/**
 * Connections for `grapevine-rx/messages` in virtual time, over the links of a simulated network. A partition holds back what is
 * written until it heals.
 */
export class SimulatedMessaging {
  readonly #listeners = new Map<string, { readonly process: NodeTime; readonly accept: Accept }>()
  /** Each open end, and its other end. */
  readonly #open = new Map<End, End>()
  readonly #crashed = new WeakSet<NodeTime>()

  constructor(
    private readonly network: SimulatedNetwork,
    private readonly scheduler: SchedulerLike,
  ) {}

  /** The connections of one process. */
  of(host: string, process: NodeTime): Connections {
    return {
      listen: ({ port }, accept) => this.#listen({ host, port }, process, accept),
      connect: (_peer, at, events) => this.#connect({ host, process, events, inTransit: [] }, at, events.connected),
    }
  }

  /** Closes the ports and connections of a process, as its operating system would. */
  crash(process: NodeTime): void {
    this.#crashed.add(process)
    for (const [key, listener] of this.#listeners) if (listener.process === process) this.#listeners.delete(key)
    for (const end of this.#open.keys()) if (end.process === process) this.#close(end)
  }

  #listen({ host, port }: Address, process: NodeTime, accept: Accept): Promise<Listener> {
    let free = port === 0 ? firstFreePort : port
    while (port === 0 && this.#listeners.has(formatAddress({ host, port: free }))) free += 1
    const key = formatAddress({ host, port: free })
    if (this.#listeners.has(key)) return Promise.reject(new BindError(`cannot listen on ${key}: the port is in use`))
    this.#listeners.set(key, { process, accept })
    const close = (): Promise<void> => {
      if (!this.#crashed.has(process)) this.#listeners.delete(key)
      return Promise.resolve()
    }
    return Promise.resolve({ port: free, close })
  }

  #connect(near: Required<End>, at: Address, connected: () => void): Connection {
    const far: End = { host: at.host, inTransit: [] }
    if (!this.#crashed.has(near.process)) this.#open.set(near, far).set(far, near)
    this.#send(near, () => {
      const listener = this.#listeners.get(formatAddress(at))
      if (listener === undefined) return this.#close(far, 'nobody listens there')
      const connection = { write: (bytes: Buffer) => this.#write(far, bytes), close: () => this.#close(far) }
      far.process = listener.process
      far.events = listener.accept(connection, { address: near.host })
      this.#send(far, connected)
    })
    const reset = (): void => {
      near.inTransit.fill(() => undefined)
      this.#close(near)
    }
    return { write: (bytes) => this.#write(near, bytes), close: reset }
  }

  #write(end: End, bytes: Buffer): void {
    this.#send(end, (other) => other.events?.received(bytes))
  }

  #close(end: End, detail = 'closed by the other side'): void {
    this.#send(end, (other) => {
      this.#open.delete(other)
      other.events?.closed(detail)
    })
    this.#open.delete(end)
  }

  /** Does something at the other end after the latency of the link, when the process there runs. */
  #send(from: End, work: (to: End) => void): void {
    const to = this.#open.get(from)
    if (to === undefined) return
    const arrive = (): void => {
      if (this.#open.has(to)) work(to)
    }
    const transmit = (): void => {
      if (!this.network.connects(from.host, to.host)) return void this.scheduler.schedule(transmit, retryMs)
      for (const next of from.inTransit.splice(0)) {
        if (to.process === undefined) next()
        else to.process.whenRunning(next)
      }
    }
    if (from.inTransit.push(arrive) === 1) this.network.later(transmit)
  }
}
