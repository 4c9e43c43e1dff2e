import type { Subscription } from 'rxjs'
import type { Address } from '../../lib/pure/address.js'
import type { Encoded } from '../../gossip/core/state/messages/codec.js'
import type { Message } from '../../gossip/core/state/messages/message.js'
import type { InboundLimits } from '../../gossip/network/transport/connections/inbound-limits.js'
import { nssocketDefaults } from '../../gossip/network/transport/tcp/options.js'
import type { AcceptQueue } from './accept-queue.js'
import type { Links } from './link.js'
import type { NodeTime } from './node-time.js'
import { ReliableStream } from './reliable-stream.js'

/** The default of the TCP transport on Linux. A simulation must take the same course on every system. */
const connectTimeoutMs = 2000

/** The TCP transport sends a keep-alive probe after 15 s of silence, and Node gives up after ten of them, a second apart. */
const keepAliveTimeoutMs = 25_000

/** What a connection carries: bytes, or the message itself if the network does not encode messages. */
export type Frame = Encoded | Message

/** What a process reads from its socket. While the process is paused, these events wait. */
export interface SocketEvents {
  readonly received: (frame: Frame) => void
  /** A packet of a longer frame has arrived. Only a link with a limited bandwidth delivers a frame in parts. */
  readonly receiving?: () => void
  /** There is room again after `write` has returned `false`. */
  readonly drained?: () => void
  /** The other end has closed the connection, or it has failed. It does not follow `close` or `destroy`. */
  readonly closed: (detail: string) => void
}

export interface SimulatedDialEvents {
  readonly connected: () => SocketEvents
  readonly failed: (detail: string, refused: boolean) => void
}

export interface SocketOwner {
  readonly links: Links
  readonly time: NodeTime
  /** Its sockets that can still write. Each adds and removes itself. */
  readonly sockets: Set<SimulatedSocket>
}

export interface Listener extends SocketOwner {
  readonly queue: AcceptQueue
  readonly limits: InboundLimits
  readonly accept: (socket: SimulatedSocket) => SocketEvents
}

/** A writer is asked to wait while the other process has not read this many bytes. */
const windowBytes = 1024 * 1024

const wasClosed = 'the other side closed the connection'
const wasReset = 'the connection was reset'
const timedOut = 'the connection timed out'

/**
 * One end of a simulated TCP connection, for gossip and for messages. It acts as the kernel does, so it accepts connections and data
 * for a paused process, and goes on sending for one that has ended.
 */
export class SimulatedSocket {
  #stage: 'connecting' | 'open' | 'ending' | 'closed' = 'connecting'
  #outgoing: ReliableStream
  #other: SimulatedSocket | undefined
  #events: SocketEvents | undefined
  #dialTimer: Subscription | undefined
  /** The events that wait for the process at this end. */
  readonly #unread: (() => void)[] = []
  /** Written here, and not yet read at the other end. */
  #unreadBytes = 0
  #isPaused = false
  /** Whether it waits in the queue of its listener. */
  #isQueued = false
  #onProof: (() => void) | undefined
  #onClose: (() => void) | undefined

  constructor(
    readonly owner: SocketOwner,
    readonly local: Address,
    readonly remote: Address,
    private readonly isDialler = true,
  ) {
    this.#outgoing = this.#newStream()
    owner.sockets.add(this)
  }

  /** Opens the connection, which takes one round trip. `findListener` is asked when the first packet arrives. */
  dial(findListener: () => Listener | undefined, { connected, failed }: SimulatedDialEvents): void {
    const fail = (detail: string, refused: boolean): void => {
      if (this.#stage !== 'connecting') return
      this.destroy()
      this.owner.time.whenRunning(() => failed(detail, refused))
    }
    this.#dialTimer = this.owner.links.later(() => fail(`no answer in ${connectTimeoutMs} ms`, false), connectTimeoutMs)
    const established = (): void => {
      if (this.#stage !== 'connecting') return
      this.#dialTimer?.unsubscribe()
      this.#stage = 'open'
      this.#whenReading(() => {
        this.#reportTo(connected())
      })
    }
    this.#outgoing.send(0, () => {
      const listener = this.owner.links.blocks.get(this.remote.host) === 'reject' ? undefined : findListener()
      if (listener === undefined) return this.#refusedBy(() => fail('nobody listens there', true))
      if (listener.queue.isFull) return
      // This end may be kept for long, and the whole listener would keep the other process in memory.
      const { links, time, sockets } = listener
      const other = new SimulatedSocket({ links, time, sockets }, this.remote, this.local, false)
      this.#other = other
      other.#other = this
      other.#stage = 'open'
      other.#outgoing.send(0, established)
      other.#isQueued = true
      listener.queue.add(() => (findListener() === listener ? other.#acceptBy(listener) : other.destroy()))
    })
  }

  /** The bytes that would not fit into the buffers of the two kernels. */
  get queuedBytes(): number {
    return Math.max(0, this.#unreadBytes - windowBytes)
  }

  /** Tells the limits of an inbound connection that it has sent a valid message. */
  prove(): void {
    this.#onProof?.()
  }

  /** Sends a frame, unless the connection is closing. Returns whether there is room for more. */
  write(frame: Frame, bytes: number): boolean {
    const other = this.#other
    if (this.#stage !== 'open' || other === undefined) return false
    this.#unreadBytes += bytes
    const hasRoom = this.#unreadBytes < windowBytes
    const deliverPart = (): void => {
      other.#resetIfClosed()
      if (other.#events?.receiving !== undefined) other.#whenReading(() => other.#events?.receiving?.())
    }
    const deliver = (): void => {
      other.#resetIfClosed()
      other.#whenReading(() => {
        this.#unreadBytes -= bytes
        if (!hasRoom) this.#drainSoon()
        other.#events?.received(frame)
      })
    }
    this.#outgoing.send(bytes, deliver, deliverPart)
    return hasRoom
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused
    if (!isPaused) this.owner.links.later(() => this.#readAll(), 0)
  }

  /** Closes after the frames in transit, and still receives. */
  end(): void {
    if (this.#stage === 'connecting') return this.destroy()
    if (this.#stage !== 'open') return
    this.#stopWriting()
    const other = this.#other
    if (other !== undefined && other.#stage !== 'closed') this.#outgoing.send(0, () => other.#lose(wasClosed))
  }

  /** Like `end`, but receives nothing more. This also happens to the sockets of a process that is killed. */
  close(): void {
    this.end()
    this.#markClosed()
  }

  /** Closes at once, and drops the frames that have not arrived. */
  destroy(): void {
    if (this.#stage === 'closed') return
    this.#stopWriting()
    this.#markClosed()
    this.#sendReset()
  }

  /**
   * Disappears with its machine, and sends nothing more. Once the machine is back, a frame from the other end causes a reset. If the
   * other end has nothing to send, its keep-alive probes end the connection.
   */
  vanish(): void {
    this.#stopWriting()
    this.#markClosed()
    this.#outgoing.abort()
    const other = this.#other
    this.owner.links.later(() => {
      if (other !== undefined && other.#outgoing.isIdle) other.#lose(timedOut)
    }, keepAliveTimeoutMs)
  }

  /** Breaks an open connection from outside. The frames in transit are lost in both directions, and both ends notice it. */
  reset(): void {
    if (this.#stage !== 'open' || this.#other === undefined) return
    for (const end of [this, this.#other]) {
      end.#outgoing.abort()
      this.owner.links.later(() => end.#lose(wasReset), 0)
    }
  }

  #acceptBy({ accept, limits }: Listener): void {
    this.#isQueued = false
    this.#reportTo(accept(this))
    this.#limitBy(limits)
    this.#readAll()
  }

  /** A process that has left closes a new connection at once, and a closed socket must not keep that process in memory. */
  #reportTo(events: SocketEvents): void {
    if (this.#stage !== 'closed') this.#events = events
  }

  #limitBy(limits: InboundLimits): void {
    const inbound = {
      remoteAddress: this.remote.host,
      remotePort: this.remote.port,
      writable: true,
      on: (_event: 'close', listener: () => void): void => {
        this.#onClose = listener
      },
      destroy: () => this.#lose('a limit for inbound connections has closed it'),
    }
    this.#onProof = () => limits.prove(inbound)
    if (this.#stage === 'open') limits.add(inbound)
  }

  #refusedBy(refused: () => void): void {
    const answer = new ReliableStream(this.owner.links, this.remote.host, this.local.host, () => undefined)
    answer.isOrphan = true
    answer.send(0, refused)
  }

  #drainSoon(): void {
    const { latencyMs } = this.owner.links.ruleOf(this.remote.host, this.local.host)
    this.owner.links.later(() => this.owner.time.whenRunning(() => this.#events?.drained?.()), latencyMs)
  }

  /** The other end may be kept for long, and must not keep this process in memory. */
  #markClosed(): void {
    this.#stage = 'closed'
    this.#events = undefined
    this.#dialTimer = undefined
    this.#onClose?.()
    this.#onClose = undefined
    this.#onProof = undefined
  }

  #stopWriting(): void {
    this.#stage = 'ending'
    this.#outgoing.isOrphan = true
    this.#dialTimer?.unsubscribe()
    this.owner.sockets.delete(this)
  }

  /** A packet makes a closed socket drop its queue. Its last frames first get the time for which a real connection lingers. */
  #resetIfClosed(): void {
    if (this.#stage !== 'closed') return
    if (this.#outgoing.isIdle || this.#outgoing.backlogMs > nssocketDefaults.lingerMs) this.#sendReset()
  }

  /** A real reset is sent only once, and keep-alive probes make up for a lost one. Here it is repeated instead. */
  #sendReset(): void {
    this.#outgoing.abort()
    this.#outgoing = this.#newStream()
    this.#outgoing.isOrphan = true
    const other = this.#other
    if (other === undefined || (other.#stage === 'closed' && other.#outgoing.backlogMs === 0)) return
    this.#outgoing.send(0, () => {
      other.#outgoing.abort()
      other.#lose(wasReset)
    })
  }

  #lose(detail: string): void {
    this.#whenReading(() => {
      const events = this.#events
      this.close()
      events?.closed(detail)
    })
  }

  #whenReading(work: () => void): void {
    if (this.#stage === 'closed') return
    this.#unread.push(work)
    if (!this.#isQueued) this.#readOldest()
  }

  #readAll(): void {
    for (let left = this.#unread.length; left > 0; left--) this.#readOldest()
  }

  /** A pause can reorder the work that waits for a busy core, so each turn takes the oldest event. */
  #readOldest(): void {
    this.owner.time.runFrom(this, () => {
      const oldest = this.#isPaused ? undefined : this.#unread.shift()
      if (this.#stage !== 'closed') oldest?.()
    })
  }

  #newStream(): ReliableStream {
    const gaveUp = (): void => this.#lose(timedOut)
    return new ReliableStream(this.owner.links, this.local.host, this.remote.host, gaveUp, this.isDialler)
  }
}
