import { Observable, repeat, type Subject, type Subscription, timer } from 'rxjs'
import { tickMs } from '../../../lib/pure/clock.js'
import { isSameAddress } from '../../../lib/pure/address.js'
import { backoffMs } from '../../../lib/pure/backoff.js'
import type { PeerName } from '../../../gossip/index.js'
import type { Channel } from '../../../gossip/for-features.js'
import type { MessagesContext } from '../context.js'
import type { Connector } from './connector.js'
import type { Endpoint } from './directory.js'
import { encode, envelopesIn, frameOf } from './frame.js'
import { type LossCause, causes } from './losses.js'
import { SendQueue } from './queue.js'

/** What a sender reports about its peer. */
export type DeliveryEvent =
  /** A connection has ended, could not be opened, or takes seconds to open. The queue stays. */
  | { readonly kind: 'disconnected'; readonly peer: PeerName }
  /** The peer has failed, or the sender has emptied its queue. The peer may come back. */
  | { readonly kind: 'interrupted'; readonly peer: PeerName; readonly detail: string }
  /** The endpoint is gone, and its queue with it. */
  | { readonly kind: 'ended'; readonly peer: PeerName; readonly detail: string }

export interface SenderContext {
  readonly connector: Connector
  /** A sender removes itself at its end. */
  readonly byPeer: Map<PeerName, PeerSender>
  /** The size of all queues. */
  bytes: number
  readonly events: Subject<DeliveryEvent>
  /** Emits when a queue has shrunk, or its peer has changed. */
  readonly shrunk: Subject<void>
}

/** Gossip spreads the endpoint of a new peer well within this time. */
const endpointTimeoutMs = 3000
const warnAfterMs = 10_000
/** An interruption of 30 s, and time to connect again after it. */
const giveUpAfterMs = 45_000
const idleTimeoutMs = 10_000
/** A connection without acknowledgements is replaced: a NAT may have forgotten it, and TCP would retransmit for a quarter of an hour. */
const stallTimeoutMs = 2000
const redialBackoff = { firstMs: 25, maxMs: 1000 }

interface OutgoingConnection {
  readonly channel: Channel
  readonly isMultiplexed: boolean
  /** Closes the connection, which causes a reconnect. */
  readonly close: (detail: string) => void
  /** `handshake` lasts until the receiver has said where to resume. */
  state: 'handshake' | 'ready' | 'congested'
  silentMs: number
  /** Whether the receiver has said since the last tick that a long frame is arriving. */
  isArriving: boolean
}

/** Delivers one queue to one endpoint, over as many connections as that takes. It has no connection and no timer while it is idle. */
export class PeerSender {
  /** The peer has failed and its queue was given up. Further messages are lost at once. */
  isSuspended = false
  readonly queue: SendQueue
  /** `undefined` until the directory knows the peer. */
  endpoint: Endpoint | undefined
  #ticks: Subscription | undefined
  #dials: Subscription | undefined
  #connection: OutgoingConnection | undefined
  /** The time since the last tick, on the load-aware clock. */
  #sinceTickMs: (() => number) | undefined
  /** These five describe the time since the last new acknowledgement. */
  #failedDials = 0
  #waitedMs = 0
  /** The part of `#waitedMs` that load does not explain. Only it is a sign of a broken link. */
  #silentMs = 0
  #idleMs = 0
  #lastFailure: string | undefined

  constructor(
    private readonly peer: PeerName,
    private readonly queueId: number,
    private readonly context: MessagesContext,
    private readonly senders: SenderContext,
  ) {
    this.queue = new SendQueue(senders)
    this.endpoint = context.directory.find(peer)
  }

  get isReconnecting(): boolean {
    return (this.#lastFailure !== undefined || this.isStalled) && !this.queue.isFullyAcked
  }

  /** Whether the peer has acknowledged nothing for a whole tick. */
  get isStalled(): boolean {
    return this.#waitedMs > tickMs
  }

  /** Takes the current address and status of the endpoint from the directory. */
  follow(): void {
    const { directory } = this.context
    const before = this.endpoint
    const now = directory.find(this.peer)
    if (before !== undefined && before.endpointId !== now?.endpointId) return this.end(causes.gone)
    if (now === undefined && directory.isDown(this.peer)) return this.end(causes.gone)
    if (now === undefined) return
    const incompatibility = directory.incompatibility(this.peer)
    if (incompatibility !== undefined) return this.end({ reason: 'invalid', detail: incompatibility })
    if (now.isAlive) this.isSuspended = false
    else if (this.queue.isFullyAcked) this.#stop()
    this.endpoint = now
    // The requests to a failed peer have failed, so its socket must not deliver them later. A recovered peer is dialled at once.
    const isSameRoute = before?.isAlive === now.isAlive && isSameAddress(before.address, now.address)
    if (this.#ticks !== undefined && !isSameRoute) this.#dial()
    if (before?.isAlive !== false && !now.isAlive) this.#reportInterruption(causes.failed.detail)
    this.senders.shrunk.next()
  }

  /** Writes what waits, and connects if necessary. */
  flush(toFrame = frameOf): void {
    if (this.queue.isFullyAcked || this.isSuspended) return
    if (this.#ticks === undefined) {
      this.#ticks = this.context.host.ticks$.subscribe(() => this.#tick())
      return this.#dial()
    }
    const connection = this.#connection
    while (connection?.state === 'ready') {
      if (connection.isMultiplexed && !this.senders.connector.canMultiplex(this.peer, this.queue.bytes)) {
        // The backlog would delay the other namespaces, so the queue resumes on a connection of its own.
        connection.channel.end()
        return this.#dial()
      }
      const envelopes = this.queue.nextFrame()
      if (envelopes.length === 0) return
      const hasRoom = connection.channel.write(toFrame(envelopes))
      if (!hasRoom) connection.state = 'congested'
    }
  }

  /** A reply will follow, so the connection is not idle. */
  keepOpen(): void {
    this.#idleMs = 0
  }

  end(cause: LossCause): void {
    this.senders.byPeer.delete(this.peer)
    this.isSuspended = true
    this.#stop()
    for (const outgoing of this.queue.dropAll()) this.context.losses.lost(this.peer, outgoing, cause)
    this.senders.events.next({ kind: 'ended', peer: this.peer, detail: cause.detail })
    this.senders.shrunk.next()
  }

  /** Empties the queue. A live peer is then told what it has missed. */
  #giveUp(detail: string): void {
    const { losses } = this.context
    this.#stop()
    for (const outgoing of this.queue.dropAll()) losses.lost(this.peer, outgoing, { reason: 'unreachable', detail })
    this.#reportInterruption(detail)
    this.isSuspended = this.endpoint?.isAlive !== true
    if (this.isSuspended) this.#stop()
    else this.flush()
    this.senders.shrunk.next()
  }

  #reportInterruption(detail: string): void {
    this.senders.events.next({ kind: 'interrupted', peer: this.peer, detail })
  }

  #reportDisconnection(): void {
    this.senders.events.next({ kind: 'disconnected', peer: this.peer })
  }

  #stop(): void {
    this.#ticks?.unsubscribe()
    this.#ticks = undefined
    this.#dials?.unsubscribe()
    this.#sinceTickMs = undefined
    this.#waitedMs = 0
    this.#silentMs = 0
    this.#idleMs = 0
  }

  /** Replaces the connection, and again whenever it ends. */
  #dial(): void {
    const { scheduler, namespace } = this.context
    const redial$ = (): Observable<unknown> => {
      this.#failedDials += 1
      return timer(backoffMs(this.#failedDials, redialBackoff, namespace.random), scheduler)
    }
    this.#dials?.unsubscribe()
    const connections$ = this.endpoint && this.#connect$(this.endpoint).pipe(repeat({ delay: redial$ }))
    this.#dials = connections$?.subscribe()
  }

  /** One connection. Completes when it has closed or stalled. */
  #connect$({ endpointId, address }: Endpoint): Observable<never> {
    const { peer, queueId } = this
    const { connector } = this.senders
    const { directory, gossip } = this.context
    return new Observable((subscriber) => {
      const closed = (detail: string): void => {
        this.#lastFailure = detail
        // A connection that has worked is replaced even while it is idle, because the way through a relay takes seconds to open.
        if (this.queue.isFullyAcked && connection.state === 'handshake') this.#stop()
        subscriber.complete()
        this.#reportDisconnection()
        gossip.suspect(peer)
      }
      const isMultiplexed = connector.canMultiplex(peer, this.queue.bytes)
      const channel = connector.connect(peer, address, isMultiplexed, {
        opened: () => {
          const { host, port } = gossip.address
          const hello = encode({ kind: 'hello', from: directory.endpointId, to: endpointId, queueId, host, port })
          channel.write(frameOf([hello]))
          this.#connection = connection
        },
        received: (frame) => {
          for (const envelope of envelopesIn(frame)) if (envelope.kind === 'ack') this.#ack(connection, envelope.number)
        },
        drained: () => {
          if (connection.state === 'congested') connection.state = 'ready'
          this.flush()
        },
        closed,
      })
      const connection: OutgoingConnection = {
        channel,
        isMultiplexed,
        close: closed,
        state: 'handshake',
        silentMs: 0,
        isArriving: false,
      }
      return () => {
        this.#connection = undefined
        channel.destroy()
      }
    })
  }

  #ack(connection: OutgoingConnection, number: number): void {
    const isNew = this.queue.ack(number)
    connection.isArriving = !isNew && connection.state !== 'handshake'
    if (isNew) {
      this.#waitedMs = 0
      this.#silentMs = 0
      this.#idleMs = 0
      this.#failedDials = 0
      this.#lastFailure = undefined
    }
    connection.silentMs = 0
    if (connection.state === 'handshake') {
      connection.state = 'ready'
      this.queue.rewind(number)
    }
    this.flush()
    this.senders.shrunk.next()
  }

  /** Timeouts count ticks, so a pause of this process counts as one tick at most. */
  #tick(): void {
    const elapsedMs = Math.min(tickMs, Math.ceil(this.#sinceTickMs?.() ?? tickMs))
    this.#sinceTickMs = this.context.host.stopwatch()
    const connection = this.#connection
    if (this.queue.isFullyAcked) this.#countIdleTick(elapsedMs)
    else if (connection?.isArriving === true) connection.isArriving = false
    else this.#countSilentTick(elapsedMs)
  }

  #countIdleTick(elapsedMs: number): void {
    this.#idleMs += elapsedMs
    if (this.#idleMs < idleTimeoutMs) return
    // Unlike `destroy`, this lets later channels use the same connection.
    if (this.#connection?.isMultiplexed === true) this.#connection.channel.end()
    this.#stop()
  }

  #countSilentTick(elapsedMs: number): void {
    const { peer, endpoint, context } = this
    const isProbeDue = this.#silentMs <= tickMs && this.#silentMs + elapsedMs > tickMs
    const isWarningDue = this.#silentMs < warnAfterMs && this.#silentMs + elapsedMs >= warnAfterMs
    this.#waitedMs += tickMs
    this.#silentMs += elapsedMs
    const detail = `the peer has acknowledged nothing for ${this.#waitedMs / 1000} s (${this.#lastFailure ?? 'no reply'})`
    if (endpoint === undefined && this.#waitedMs >= endpointTimeoutMs)
      return this.end({ reason: 'gone', detail: 'no live peer of this name takes messages' })
    if (this.#waitedMs >= giveUpAfterMs) return this.#giveUp(detail)
    if (isWarningDue && endpoint?.isAlive === true) context.losses.delayed(peer, detail)
    if (this.#connection !== undefined) return this.#countSilenceOf(this.#connection, elapsedMs)
    if (!this.isStalled) return
    this.#reportDisconnection()
    // One probe is enough for a slow dial. The peer may be overloaded, and each failed dial causes a further probe.
    if (isProbeDue) context.gossip.suspect(peer)
  }

  /** Each further connection gets more time, because the peer may just be busy. */
  #countSilenceOf(connection: OutgoingConnection, elapsedMs: number): void {
    connection.silentMs += elapsedMs
    if (connection.silentMs > Math.max(stallTimeoutMs, this.#silentMs / 2)) connection.close('no reply')
  }
}
