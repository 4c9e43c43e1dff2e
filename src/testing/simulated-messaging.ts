import type { SchedulerLike } from 'rxjs'
import { type Address, formatAddress } from '../core/lib/address.js'
import { BindError } from '../lib/errors.js'
import type { ChannelEvents } from '../network/channels/channel.js'
import type { Attach, Connections, FrameConnection } from '../network/channels/connections.js'
import type { NodeTime } from './node-time.js'

/** How often a connection across a partition tries again, as TCP does. */
const retryMs = 100

/** A writer is asked to wait while the other process has not read this many bytes. */
const windowBytes = 1024 * 1024
const sourcePort = 50_000

const wasReset = 'the connection was reset'
const ignore = (): void => undefined

/** What connections need of their network. */
interface Links {
  readonly connects: (from: string, to: string) => boolean
  /** Does something after the usual latency. */
  readonly later: (work: () => void) => void
}

/** One end of a connection. A process is identified by its `NodeTime`. */
interface End {
  readonly host: string
  readonly port: number
  process?: NodeTime
  events?: Partial<ChannelEvents>
  /** Written here, and not yet read at the other end. */
  unreadBytes: number
  /** What will happen at the other end, in order. */
  readonly inTransit: (() => void)[]
}

/**
 * Connections for `grapevine-rx/messages` in virtual time, over the links of a simulated network. A partition holds back what is
 * written until it heals.
 */
export class SimulatedMessaging {
  readonly #listeners = new Map<string, { readonly process: NodeTime; readonly attach: Attach }>()
  /** Each open end, and its other end. */
  readonly #open = new Map<End, End>()
  readonly #crashed = new WeakSet<NodeTime>()

  constructor(
    private readonly network: Links,
    private readonly scheduler: SchedulerLike,
  ) {}

  /** The connections of one process. */
  of(host: string, process: NodeTime): Connections {
    return {
      listen: ({ port }, attach) => this.#listen({ host, port }, process, attach),
      dial: (to, attach, closed) =>
        this.#dial({ host, port: sourcePort, process, events: { closed }, unreadBytes: 0, inTransit: [] }, to, attach),
    }
  }

  /** Closes the ports and connections of a process, as its operating system would. */
  crash(process: NodeTime): void {
    this.#crashed.add(process)
    for (const [key, listener] of this.#listeners) if (listener.process === process) this.#listeners.delete(key)
    for (const end of this.#open.keys()) if (end.process === process) this.#close(end)
  }

  /** Resets the connections of a process. Both ends notice it. */
  reset(process: NodeTime): void {
    for (const [end, other] of this.#open) {
      if (end.process !== process) continue
      this.#destroy(end)
      other.inTransit.fill(ignore)
      process.schedule(() => end.events?.closed?.(wasReset))
    }
  }

  #listen(at: Address, process: NodeTime, attach: Attach): Promise<() => Promise<void>> {
    const key = formatAddress(at)
    if (this.#listeners.has(key)) return Promise.reject(new BindError(`cannot listen on ${key}: the port is in use`))
    this.#listeners.set(key, { process, attach })
    return Promise.resolve(() => {
      if (this.#listeners.get(key)?.attach === attach) this.#listeners.delete(key)
      return Promise.resolve()
    })
  }

  #dial(near: Required<End>, to: Address, attach: Attach): () => void {
    const far: End = { ...to, unreadBytes: 0, inTransit: [] }
    if (!this.#crashed.has(near.process)) this.#open.set(near, far).set(far, near)
    this.#send(near, () => {
      const listener = this.#listeners.get(formatAddress(to))
      if (listener === undefined) return this.#close(far, 'nobody listens there')
      far.process = listener.process
      far.events = listener.attach(this.#connection(far, near))
      this.#send(far, () => (near.events = attach(this.#connection(near, far))))
    })
    return () => this.#destroy(near)
  }

  #connection(end: End, other: End): FrameConnection {
    return {
      remote: formatAddress(other),
      write: (parts) => this.#write(end, Buffer.concat(parts)),
      prove: ignore,
      end: () => this.#close(end),
      destroy: () => this.#destroy(end),
    }
  }

  #write(end: End, frame: Buffer): boolean {
    end.unreadBytes += frame.length
    const hasRoom = end.unreadBytes < windowBytes
    this.#send(end, (other) => {
      end.unreadBytes -= frame.length
      if (!hasRoom) this.#send(other, () => end.events?.drained?.())
      other.events?.received?.(frame)
    })
    return hasRoom
  }

  #destroy(end: End): void {
    if (!this.#open.has(end)) return
    end.inTransit.fill(ignore)
    this.#close(end, wasReset)
  }

  #close(end: End, detail = 'closed by the other side'): void {
    this.#send(end, (other) => {
      this.#open.delete(other)
      other.events?.closed?.(detail)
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
