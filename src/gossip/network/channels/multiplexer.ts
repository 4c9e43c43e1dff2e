import type { SchedulerLike } from 'rxjs'
import { type Address, formatAddress } from '../../../lib/pure/address.js'
import type { PeerName } from '../../core/state/messages/message.js'
import {
  type Channel,
  type ChannelEvents,
  type ChannelOptions,
  type Channels,
  type DialledChannelEvents,
  ignored,
} from './channel.js'

/**
 * The maximum number of bytes in flight on a multiplexed channel. Channels on a shared connection wait behind each
 * other's frames, so a service with more to send switches to its own connection. That bounds the wait without flow
 * control. Switching costs a handshake, so the limit must be large enough for the RPCs sent during a deploy, even on
 * slow links.
 */
export const maxMultiplexedBytes = 128 * 1024

export const multiplexerService = 'grapevine-rx:multiplexer'

export type MultiplexedService = Pick<ChannelOptions, 'service' | 'accept'>

/** Each frame on a shared connection starts with a one-byte kind and a four-byte channel ID. */
const frameKinds = { open: 0, data: 1, close: 2 } as const
const headerBytes = 5

/**
 * Multiplexes several services' channels over one connection per peer, so adding features doesn't add sockets or
 * handshakes. Each service has at most one channel to a peer at a time.
 *
 * - `end` and `destroy` never close another service's channel. `destroy` also marks the connection as possibly broken,
 *   so later channels get a new connection.
 * - The dialler resets a connection when its last channel closes, which drops any undelivered frames.
 * - `end` doesn't report faults. To reject invalid input, throw from `received`, which closes the whole connection.
 */
export class Multiplexer {
  readonly #services = new Map<string, MultiplexedService>()
  readonly #connections = new Set<SharedConnection>()
  /** The connection to use for new channels, keyed by address and peer. */
  readonly #dialled = new Map<string, SharedConnection>()
  /**
   * The underlying channels, each of which carries one shared connection. They stay open while at least one service is
   * registered.
   */
  #carriers: Channels | undefined

  constructor(
    private readonly openCarriers: (options: ChannelOptions) => Channels,
    private readonly scheduler: SchedulerLike,
  ) {}

  open(options: MultiplexedService): Channels {
    const { service } = options
    this.#carriers ??= this.openCarriers({
      service: multiplexerService,
      maxFrameBytes: 2 * maxMultiplexedBytes, // leaves room for headers
      accept: (carrier) => this.#accept(carrier),
    })
    const carriers = this.#carriers
    this.#services.set(service, options)
    return {
      listening: carriers.listening,
      connect: (peer, at, events) => this.#connectionTo(peer, at, carriers).connect(service, events),
      close: () => this.#close(service),
    }
  }

  #accept(carrier: Channel): ChannelEvents {
    const connection: SharedConnection = new SharedConnection(() => carrier, {
      services: this.#services,
      scheduler: this.scheduler,
      onClosed: () => this.#connections.delete(connection),
    })
    this.#connections.add(connection)
    return connection.carrierEvents
  }

  #connectionTo(peer: PeerName, at: Address, carriers: Channels): SharedConnection {
    const key = `${formatAddress(at)} ${peer}`
    const known = this.#dialled.get(key)
    if (known?.isReusable === true) return known
    const connection: SharedConnection = new SharedConnection((events) => carriers.connect(peer, at, events), {
      scheduler: this.scheduler,
      onClosed: () => {
        this.#connections.delete(connection)
        if (this.#dialled.get(key) === connection) this.#dialled.delete(key)
      },
    })
    this.#connections.add(connection)
    this.#dialled.set(key, connection)
    return connection
  }

  #close(service: string): void {
    this.#services.delete(service)
    for (const connection of this.#connections) connection.endChannelOf(service)
    if (this.#services.size > 0) return
    this.#carriers?.close()
    this.#carriers = undefined
    this.#connections.clear()
  }
}

interface SharedConnectionContext {
  /** The services that accept channels. Unset on the dialling side. */
  readonly services?: ReadonlyMap<string, MultiplexedService>
  readonly scheduler: SchedulerLike
  readonly onClosed: () => void
}

interface ChannelEntry {
  readonly service: string
  events: ChannelEvents
  /** Set until the dialler has sent the frame that opens the channel. */
  opened?: (() => void) | undefined
}

/**
 * One end of a connection shared by several channels. Only the dialler opens channels, and doing so doesn't require a
 * round trip.
 */
class SharedConnection {
  isReusable = true
  readonly #channels = new Map<number, ChannelEntry>()
  readonly #carrier: Channel
  #hasOpened = false
  #lastId = 0

  readonly carrierEvents: DialledChannelEvents = {
    opened: () => {
      this.#hasOpened = true
      for (const id of this.#channels.keys()) this.#sendOpen(id)
    },
    received: (frame) => this.#receive(frame),
    receiving: () => this.#channels.forEach(({ events }) => events.receiving?.()),
    drained: () => this.#channels.forEach(({ events }) => events.drained()),
    closed: (detail) => {
      this.context.onClosed()
      for (const id of this.#channels.keys()) this.#remove(id)?.events.closed(detail)
    },
  }

  constructor(
    carrierWith: (events: DialledChannelEvents) => Channel,
    private readonly context: SharedConnectionContext,
  ) {
    this.#carrier = carrierWith(this.carrierEvents)
  }

  connect(service: string, events: DialledChannelEvents): Channel {
    this.#lastId += 1
    const id = this.#lastId
    this.#channels.set(id, { service, events, opened: events.opened })
    if (this.#hasOpened) this.context.scheduler.schedule(() => this.#sendOpen(id))
    return this.#channelOf(id)
  }

  endChannelOf(service: string): void {
    for (const [id, entry] of this.#channels) if (entry.service === service) this.#end(id)
  }

  #channelOf(id: number): Channel {
    return {
      peer: this.#carrier.peer,
      write: (frame) => this.#channels.has(id) && this.#write('data', id, frame),
      end: () => this.#end(id),
      destroy: () => {
        if (this.#channels.has(id)) this.isReusable = false
        this.#end(id)
      },
    }
  }

  #sendOpen(id: number): void {
    const entry = this.#channels.get(id)
    if (entry?.opened === undefined) return
    const { service, opened } = entry
    entry.opened = undefined
    this.#write('open', id, Buffer.from(service))
    opened()
  }

  /**
   * Handles a frame. Frames for unknown channels are ignored, since they may have been in flight when we sent `close`.
   */
  #receive(frame: Buffer): void {
    if (frame.length < headerBytes) throw new Error('a multiplexed frame has no header')
    const id = frame.readUInt32BE(1)
    const payload = frame.subarray(headerBytes)
    switch (frame[0]) {
      case frameKinds.open:
        return this.#accept(id, payload.toString())
      case frameKinds.data:
        return this.#channels.get(id)?.events.received(payload)
      case frameKinds.close:
        return this.#remove(id)?.events.closed('the peer closed the channel or is not running the requested service')
      default:
        throw new Error('a multiplexed frame has an unknown kind')
    }
  }

  #accept(id: number, service: string): void {
    const isDuplicate = this.#channels.has(id) || [...this.#channels.values()].some((one) => one.service === service)
    if (isDuplicate) throw new Error('a multiplexed channel is already open')
    const entry: ChannelEntry = { service, events: ignored }
    this.#channels.set(id, entry)
    const acceptor = this.context.services?.get(service)
    if (acceptor === undefined) this.#end(id)
    else entry.events = acceptor.accept(this.#channelOf(id))
  }

  #end(id: number): void {
    const entry = this.#remove(id)
    if (entry !== undefined && entry.opened === undefined) this.#write('close', id)
  }

  #remove(id: number): ChannelEntry | undefined {
    const entry = this.#channels.get(id)
    this.#channels.delete(id)
    const isDialler = this.context.services === undefined
    if (isDialler && this.#channels.size === 0) {
      this.#carrier.destroy()
      this.context.onClosed()
    }
    return entry
  }

  #write(kind: keyof typeof frameKinds, id: number, payload?: Buffer): boolean {
    const frame = Buffer.allocUnsafe(headerBytes + (payload?.length ?? 0))
    frame[0] = frameKinds[kind]
    frame.writeUInt32BE(id, 1)
    payload?.copy(frame, headerBytes)
    return this.#carrier.write(frame)
  }
}
