import { EMPTY, Observable, repeat, type Subject, type Subscription, timer } from 'rxjs'
import { tickMs } from '../../../lib/pure/clock.js'
import { isSameAddress } from '../../../lib/pure/address.js'
import { backoffMs } from '../../../lib/pure/backoff.js'
import type { PeerName } from '../../../gossip/index.js'
import type { Channel } from '../../../gossip/for-features.js'
import type { MessagesContext } from '../context.js'
import { canAffordLateAcks } from './ack-timing.js'
import type { Connector } from './connector.js'
import type { Endpoint } from './directory.js'
import { encode, envelopesIn, frameOf } from './frame.js'
import { type LossCause, causes } from './losses.js'
import { SendQueue } from './queue.js'

/** What a sender reports about its peer. */
export type DeliveryEvent =
  /** A connection closed, failed to open or is taking seconds to open. The queue is kept. */
  | { readonly kind: 'disconnected'; readonly peer: PeerName }
  /** The peer failed, or we discarded its queue. It may still come back. */
  | { readonly kind: 'interrupted'; readonly peer: PeerName; readonly detail: string }
  /** The endpoint is gone, and its queue was discarded. */
  | { readonly kind: 'ended'; readonly peer: PeerName; readonly detail: string }

export interface SenderContext {
  readonly connector: Connector
  /** The sender for each peer. A sender removes itself from this map when it ends. */
  readonly byPeer: Map<PeerName, PeerSender>
  /** The total size of all queues. */
  bytes: number
  readonly events: Subject<DeliveryEvent>
  /** Emits when a queue shrinks or its peer's endpoint changes. */
  readonly shrunk: Subject<void>
}

/** How long to wait for a new peer's endpoint. Gossip normally delivers it much sooner. */
const endpointTimeoutMs = 3000
const warnAfterMs = 10_000
/** How long we wait for an ack before discarding the queue. This is enough to ride out a 30 s outage and reconnect. */
const giveUpAfterMs = 45_000
const idleTimeoutMs = 10_000
/**
 * The minimum time without an ack before we replace a connection. A NAT may have dropped it, in which case TCP would
 * keep retransmitting for 15 minutes.
 */
const stallTimeoutMs = 2000
const redialBackoff = { firstMs: 25, maxMs: 1000 }

interface OutgoingConnection {
  readonly channel: Channel
  readonly isMultiplexed: boolean
  /** Closes the connection, which causes a reconnect. */
  readonly close: (detail: string) => void
  /** Stays `handshake` until the receiver tells us where to resume. */
  state: 'handshake' | 'ready' | 'congested'
  silentMs: number
  /** Whether the receiver has told us since the last tick that a large frame is still arriving. */
  isArriving: boolean
}

/** Delivers a queue to one endpoint, reconnecting as needed. An idle sender holds no connection or timer. */
export class PeerSender {
  /** Set when the peer has failed and we've discarded its queue. New messages are dropped immediately. */
  isSuspended = false
  readonly queue: SendQueue
  /** `undefined` until the directory knows the peer. */
  endpoint: Endpoint | undefined
  #ticks: Subscription | undefined
  #dials: Subscription | undefined
  #connection: OutgoingConnection | undefined
  /** The time since the last tick, on the load-aware clock. */
  #sinceTickMs: (() => number) | undefined
  /** These five fields are reset whenever the peer acknowledges new envelopes. */
  #failedDials = 0
  #waitedMs = 0
  /** How much of `#waitedMs` can't be explained by load. Only this time is evidence of a broken link. */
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

  /** Whether we've been waiting more than a tick for an ack. */
  get isStalled(): boolean {
    return this.#waitedMs > tickMs
  }

  /** Updates the endpoint's address and status from the directory. */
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
    // Reconnect when the peer's address or status changes. If the peer has failed, we're about to fail its calls, so
    // the old socket must not deliver them later. If it has recovered, we don't want to wait out the backoff.
    const isSameRoute = before?.isAlive === now.isAlive && isSameAddress(before.address, now.address)
    if (this.#ticks !== undefined && !isSameRoute) this.#dial()
    if (before?.isAlive !== false && !now.isAlive) this.#reportInterruption(causes.failed.detail)
    this.senders.shrunk.next()
  }

  /** Writes any queued envelopes, connecting first if necessary. */
  flush(toFrame = frameOf): void {
    if (this.queue.isFullyAcked || this.isSuspended) return
    this.#ticks ??= this.context.host.ticks$.subscribe(() => this.#tick())
    if (this.#dials?.closed !== false) return this.#dial()
    const connection = this.#connection
    while (connection?.state === 'ready') {
      if (connection.isMultiplexed && !this.senders.connector.canMultiplex(this.peer, this.queue.bytes)) {
        // This backlog would delay other namespaces, so switch to a dedicated connection.
        connection.channel.end()
        return this.#dial()
      }
      const envelopes = this.queue.nextFrame()
      if (envelopes.length === 0) return
      const hasRoom = connection.channel.write(toFrame(envelopes))
      if (!hasRoom) connection.state = 'congested'
    }
  }

  /** Asks the peer not to acknowledge late. On a new or congested connection, it wouldn't anyway. */
  askForAck(): void {
    if (this.queue.neededNumber === this.queue.ackedNumber) return
    this.flush()
    if (this.#connection?.state === 'ready') this.#connection.channel.write(frameOf([]))
  }

  /** Resets the idle timeout, because we're about to send a reply. */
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

  /** Discards the queue. If the peer is alive, tells it what it missed. */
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

  /**
   * Replaces the connection, and reconnects whenever it closes. If the peer has crashed and we have nothing to deliver,
   * we wait for its recovery or for a new envelope instead. Otherwise, every shared map would keep dialling it.
   */
  #dial(): void {
    const { scheduler, namespace, host } = this.context
    const redial$ = (): Observable<unknown> => {
      this.#failedDials += 1
      const hasCrashed = this.endpoint?.isAlive === false && host.knownPeer(this.peer)?.liveness.isPortClosed === true
      if (hasCrashed && !this.queue.hasPayload) return EMPTY
      return timer(backoffMs(this.#failedDials, redialBackoff, namespace.random), scheduler)
    }
    this.#dials?.unsubscribe()
    const connections$ = this.endpoint && this.#connect$(this.endpoint).pipe(repeat({ delay: redial$ }))
    this.#dials = connections$?.subscribe()
  }

  /** Opens one connection. Completes when it closes or stalls. */
  #connect$({ endpointId, address }: Endpoint): Observable<never> {
    const { peer, queueId } = this
    const { connector } = this.senders
    const { directory, gossip, maxUnackedBytes } = this.context
    const acceptsLateAcks = canAffordLateAcks(maxUnackedBytes)
    return new Observable((subscriber) => {
      const closed = (detail: string): void => {
        this.#lastFailure = detail
        // With nothing to send, only give up if the handshake never finished. Otherwise, reconnect now so the next
        // message doesn't have to wait, since connecting through a relay can take seconds.
        if (this.queue.isFullyAcked && connection.state === 'handshake') this.#stop()
        subscriber.complete()
        this.#reportDisconnection()
        gossip.suspect(peer)
      }
      const isMultiplexed = connector.canMultiplex(peer, this.queue.bytes)
      const channel = connector.connect(peer, address, isMultiplexed, {
        opened: () => {
          const { host, port } = gossip.address
          const hello = { from: directory.endpointId, to: endpointId, queueId, host, port, acceptsLateAcks }
          channel.write(frameOf([encode({ kind: 'hello', ...hello })]))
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

  /** Advances the timeouts. They're counted in ticks, so a process pause adds at most one tick. */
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
    // Close the channel with `end` before `#stop` destroys it, so later channels can reuse the shared connection.
    if (this.#connection?.isMultiplexed === true) this.#connection.channel.end()
    this.#stop()
  }

  #countSilentTick(elapsedMs: number): void {
    const { peer, endpoint, context } = this
    const isProbeDue = this.#silentMs <= tickMs && this.#silentMs + elapsedMs > tickMs
    const isWarningDue = this.#silentMs < warnAfterMs && this.#silentMs + elapsedMs >= warnAfterMs
    this.#waitedMs += tickMs
    this.#silentMs += elapsedMs
    const detail = `the peer has not acknowledged anything for ${this.#waitedMs / 1000} s (${this.#lastFailure ?? 'no reply'})`
    if (endpoint === undefined && this.#waitedMs >= endpointTimeoutMs)
      return this.end({ reason: 'gone', detail: 'no live peer with this name accepts messages' })
    if (this.#waitedMs >= giveUpAfterMs) return this.#giveUp(detail)
    if (isWarningDue && endpoint?.isAlive === true) context.losses.delayed(peer, detail)
    if (this.#connection !== undefined) return this.#countSilenceOf(this.#connection, elapsedMs)
    if (!this.isStalled) return
    this.#reportDisconnection()
    // If the connection is slow to open, probe the peer only once. The peer may be overloaded, and every failed
    // connection attempt triggers a probe anyway.
    if (isProbeDue) context.gossip.suspect(peer)
  }

  /** Closes a silent connection. The timeout grows with each reconnect, because the peer may just be busy. */
  #countSilenceOf(connection: OutgoingConnection, elapsedMs: number): void {
    connection.silentMs += elapsedMs
    if (connection.silentMs > Math.max(stallTimeoutMs, this.#silentMs / 2)) connection.close('no reply')
  }
}
