import { interval, map, type Subscription, takeWhile, timer } from 'rxjs'
import { isSameAddress } from '../core/lib/address.js'
import { Backoff } from '../core/lib/pacing.js'
import type { PeerName } from '../index.js'
import type { Channel } from '../network/channels/channel.js'
import type { Endpoint } from './directory.js'
import { encode, envelopesIn, frameOf } from './envelope.js'
import type { MessagesContext } from './environment.js'
import type { Queue } from './queue.js'

/** What a sender tells the outbox. */
export interface OutgoingEvents {
  readonly confirmed: () => void
  /** A connection has ended or could not be opened. */
  readonly disconnected: () => void
  /** A live peer has confirmed nothing for `warnAfterMs`. */
  readonly delayed: (detail: string) => void
  /** The peer has confirmed nothing for `giveUpAfterMs`, or has no endpoint after `endpointTimeoutMs`. */
  readonly timedOut: (detail: string) => void
}

/** Timeouts count ticks, so a pause of this process counts as one tick at most. */
const tickMs = 1000
/** Gossip spreads the endpoint of a new peer well within this time. */
const endpointTimeoutMs = 3000
const warnAfterMs = 10_000
/** An interruption of 30 s, and time to connect again after it. */
const giveUpAfterMs = 45_000
/** A connection without confirmations is replaced: a NAT may have forgotten it, and TCP would retransmit for a quarter of an hour. */
const stallTimeoutMs = 5000
/** The receiver confirms whole frames only, so a long frame gets the time that it needs at this rate. */
const slowLinkBytesPerMs = 250
const maxStallTimeoutMs = 35_000
const firstRedialMs = 25
const maxRedialMs = 1000

interface Connection {
  readonly channel: Channel
  /** `opening` lasts until the receiver has said where to resume. */
  state: 'opening' | 'ready' | 'congested'
  silentMs: number
  /** Of the frames that were written since the queue was last empty. */
  longestFrameBytes: number
}

/** Delivers one queue to one endpoint, over as many connections as that takes. */
export class Outgoing {
  #endpoint: Endpoint | undefined
  #connection: Connection | undefined
  #ticks: Subscription | undefined
  #redial: Subscription | undefined
  /** These three describe the time since the last new confirmation. */
  readonly #backoff = new Backoff(firstRedialMs, maxRedialMs)
  #waitedMs = 0
  #lastFailure: string | undefined
  #isSuspended = false

  constructor(
    readonly peer: PeerName,
    readonly queue: Queue,
    private readonly queueId: number,
    private readonly context: MessagesContext,
    private readonly events: OutgoingEvents,
  ) {}

  /** `undefined` until the directory knows the peer. */
  get endpoint(): Endpoint | undefined {
    return this.#endpoint
  }

  get isSuspended(): boolean {
    return this.#isSuspended
  }

  get isReconnecting(): boolean {
    return this.#lastFailure !== undefined && !this.queue.isSettled
  }

  /** Takes the current address and status of the endpoint. */
  follow(endpoint: Endpoint): void {
    const before = this.#endpoint ?? endpoint
    this.#endpoint = endpoint
    if (endpoint.isAlive) this.resume()
    // The requests to a failed peer have failed, so the socket must not deliver them later.
    const isStale = (before.isAlive && !endpoint.isAlive) || !isSameAddress(before.address, endpoint.address)
    if (isStale || this.#connection === undefined) this.#disconnect()
  }

  /** Writes what waits, and connects if necessary. */
  flush(toFrame = frameOf): void {
    if (this.queue.isSettled || this.#isSuspended) return
    if (this.#ticks?.closed !== false) {
      const ticks$ = interval(tickMs, this.context.scheduler).pipe(
        map(() => this.queue.isSettled),
        takeWhile((isSettled) => !isSettled),
      )
      this.#ticks = ticks$.subscribe(() => this.#tick())
    }
    const connection = this.#connection
    if (connection === undefined) return this.#connect()
    while (connection.state === 'ready') {
      const envelopes = this.queue.nextFrame()
      if (envelopes.length === 0) return
      const frame = toFrame(envelopes)
      connection.longestFrameBytes = Math.max(connection.longestFrameBytes, frame.length)
      if (!connection.channel.write(frame)) connection.state = 'congested'
    }
  }

  /** Releases the connection and all timers. */
  suspend(): void {
    this.#isSuspended = true
    this.#ticks?.unsubscribe()
    this.#disconnect()
  }

  resume(): void {
    this.#isSuspended = false
  }

  #connect(): void {
    if (this.#endpoint === undefined || this.#redial?.closed === false) return
    const { connect, directory, gossip } = this.context
    const { endpointId, address } = this.#endpoint
    const { host, port } = gossip.address
    const hello = encode(['hello', directory.endpointId, endpointId, this.queueId, host, port])
    const channel = connect(this.peer, address, {
      opened: () => void channel.write(frameOf([hello])),
      received: (frame) => {
        for (const envelope of envelopesIn(frame))
          if (envelope?.[0] === 'confirm') this.#confirm(connection, envelope[1])
      },
      drained: () => {
        if (connection.state === 'congested') connection.state = 'ready'
        this.flush()
      },
      closed: (detail) => this.#redialLater(detail),
    })
    const connection: Connection = { channel, state: 'opening', silentMs: 0, longestFrameBytes: 0 }
    this.#connection = connection
  }

  #confirm(connection: Connection, number: number): void {
    if (this.queue.confirm(number)) {
      this.#waitedMs = 0
      this.#backoff.succeeded()
      this.#lastFailure = undefined
    }
    connection.silentMs = 0
    if (this.queue.isSettled) connection.longestFrameBytes = 0
    if (connection.state === 'opening') {
      connection.state = 'ready'
      this.queue.rewind(number)
    }
    this.flush()
    this.events.confirmed()
  }

  #disconnect(): void {
    this.#connection?.channel.destroy()
    this.#connection = undefined
    this.#redial?.unsubscribe()
  }

  #redialLater(detail: string): void {
    this.#disconnect()
    this.#lastFailure = detail
    const { scheduler } = this.context
    this.#redial = timer(this.#backoff.failed(scheduler.now()), scheduler).subscribe(() => {
      this.#redial = undefined
      this.flush()
    })
    this.events.disconnected()
  }

  #tick(): void {
    this.#waitedMs += tickMs
    const detail = `the peer has confirmed nothing for ${this.#waitedMs / 1000} s (${this.#lastFailure ?? 'no reply'})`
    if (this.#endpoint === undefined) {
      if (this.#waitedMs >= endpointTimeoutMs) this.events.timedOut('no live peer of this name takes messages')
    } else if (this.#waitedMs >= giveUpAfterMs) {
      this.#waitedMs = 0
      this.#disconnect()
      this.events.timedOut(detail)
    } else {
      this.#replaceStalledConnection()
      if (this.#waitedMs === warnAfterMs && this.#endpoint.isAlive) this.events.delayed(detail)
    }
  }

  #replaceStalledConnection(): void {
    const connection = this.#connection
    if (connection === undefined) return
    connection.silentMs += tickMs
    const timeoutMs = Math.min(maxStallTimeoutMs, stallTimeoutMs + connection.longestFrameBytes / slowLinkBytesPerMs)
    if (connection.silentMs > timeoutMs) this.#redialLater('no reply')
  }
}
