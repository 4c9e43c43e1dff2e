import { filter, type Observable, startWith, Subject, take } from 'rxjs'
import { type PeerName, ValueError } from '../../index.js'
import type { MessagesContext } from '../context.js'
import { type Content, encode, type Encoded, frameOf } from './envelope.js'
import type { Cause } from './losses.js'
import { Outgoing } from './outgoing.js'
import type { Binaries } from './payload.js'
import { type Entry, type Parcel, Queue } from './queue.js'

/** What the outbox tells the node about a peer. */
export interface OutboxEvents {
  /** A connection has ended or could not be opened. The queue stays. */
  readonly disconnected: (peer: PeerName) => void
  /** The peer has failed, or its queue was emptied. It may come back. */
  readonly interrupted: (peer: PeerName, detail: string) => void
  /** The endpoint is gone, and its queue with it. */
  readonly ended: (peer: PeerName, detail: string) => void
}

export const closed: Cause = { reason: 'gone', detail: 'the messages of this node are closed' }
const abandoned: Cause = { reason: 'unreachable', detail: 'this node has ended while the peer counted as failed' }
const gone: Cause = { reason: 'gone', detail: 'the peer has left, restarted or closed its messages' }
const failed: Cause = { reason: 'gone', detail: 'the peer has failed' }
export const full: Cause = { reason: 'full', detail: 'the queue has reached its share of "maxUnconfirmedBytes"' }

/** The share of `maxUnconfirmedBytes` for a peer that has stopped confirming. Senders that can wait use half of that. */
const stalledShare = 1 / 8
const minBurstSends = 4

/** The queues for all peers, and their limits. */
export class Outbox {
  readonly #senders = new Map<PeerName, Outgoing>()
  readonly #unflushed = new Set<Outgoing>()
  readonly #total = { bytes: 0 }
  readonly #shrunk = new Subject<void>()
  #queues = 0
  #sendsInTurn = 0
  #wasBurst = false
  #isClosed = false

  /** How many broadcasts this node has made. */
  broadcasts = 0

  constructor(
    private readonly context: MessagesContext,
    private readonly events: OutboxEvents,
  ) {
    context.directory.changes$.subscribe((peer) => this.#follow(peer))
  }

  /** Emits once, when the live peers have confirmed all that is queued now. In a steady flow, the queues never become empty. */
  whenConfirmed$(): Observable<unknown> {
    const marks = [...this.#senders.values()].map((sender) => [sender, sender.queue.mark()] as const)
    const isAway = ({ isSuspended, endpoint }: Outgoing): boolean => isSuspended || endpoint?.isAlive === false
    return this.when$(() => marks.every(([sender, isConfirmed]) => isConfirmed() || isAway(sender)))
  }

  /** The total limit spares queues below an equal share of it, so that failed peers cannot block healthy ones. */
  isFull(peer: PeerName): boolean {
    const sender = this.#senders.get(peer)
    const maxBytes = this.context.maxUnconfirmedBytes
    if (sender === undefined) return false
    if (sender.isStalled && sender.queue.bytes >= stalledShare * maxBytes) return true
    return this.#total.bytes >= maxBytes && sender.queue.bytes >= maxBytes / this.#senders.size
  }

  /** Whether a sender that can wait should do so. */
  isBusy(peer: PeerName): boolean {
    const bytes = this.#senders.get(peer)?.queue.bytes ?? 0
    return bytes >= (stalledShare / 2) * this.context.maxUnconfirmedBytes || this.isFull(peer)
  }

  isReconnecting(peer: PeerName): boolean {
    return this.#senders.get(peer)?.isReconnecting === true
  }

  /** Emits once, as soon as the queues have shrunk enough for `isReady`. After `close` they are empty. */
  when$(isReady: () => boolean): Observable<unknown> {
    return this.#shrunk.pipe(startWith(undefined), filter(isReady), take(1))
  }

  /** Encodes an envelope. Throws a `ValueError` if it is too large. */
  pack(content: Content, binaries?: Binaries, isToMany = false): Parcel {
    const [encoded, maxBytes] = [encode(content, binaries), this.context.maxPayloadBytes]
    if (encoded.bytes > maxBytes)
      throw new ValueError(`cannot send ${encoded.bytes} bytes: "maxPayloadBytes" is ${maxBytes}`)
    const topic = content[0] === 'message' || content[0] === 'broadcast' ? content[1] : undefined
    return { encoded, kind: content[0], topic, isToMany, holders: 0 }
  }

  /** Queues a message for each peer, or reports its loss. A paced message may exceed the limits, because its sender then waits. */
  sendMessage(peers: Iterable<PeerName>, parcel: Parcel, isPaced: boolean): void {
    const { losses, gossip } = this.context
    for (const peer of peers) {
      const sender = this.open(peer)
      if (sender === undefined) {
        losses.lost(peer, parcel, this.#isClosed ? closed : gone)
        continue
      }
      if (parcel.kind === 'broadcast' && peer !== gossip.name) sender.queue.catchUp(this.broadcasts)
      if (sender.isSuspended || (!isPaced && this.isFull(peer))) {
        sender.queue.count(parcel)
        losses.lost(peer, parcel, sender.isSuspended ? failed : full)
      } else sender.queue.add(parcel)
      this.#unflushed.add(sender)
    }
    if (parcel.kind === 'broadcast') this.broadcasts += 1
    this.#flushSoon()
  }

  /** Queues an envelope of a call, whatever the queue holds. Returns `undefined` if the peer is gone. Throws as `pack` does. */
  send(peer: PeerName, content: Content, binaries?: Binaries): Entry | undefined {
    const parcel = this.pack(content, binaries)
    const sender = this.open(peer)
    if (sender === undefined) return undefined
    const entry = sender.queue.add(parcel)
    sender.isSuspended = false // a peer that wrongly counts as failed still gets its replies
    this.#unflushed.add(sender)
    this.#flushSoon()
    return entry
  }

  /** The sender for a peer, unless the peer is gone. From now on, the outbox reports the events of this peer. */
  open(peer: PeerName): Outgoing | undefined {
    const known = this.#senders.get(peer)
    if (known !== undefined) return known
    const { directory } = this.context
    const endpoint = directory.find(peer)
    if (this.#isClosed || (endpoint === undefined && directory.isDown(peer))) return undefined
    const sender: Outgoing = new Outgoing(peer, new Queue(this.#total), ++this.#queues, this.context, {
      confirmed: () => this.#shrunk.next(),
      disconnected: () => this.events.disconnected(peer),
      timedOut: (detail) => this.#giveUp(sender, detail),
    })
    this.#senders.set(peer, sender)
    if (endpoint !== undefined) sender.follow(endpoint)
    return sender
  }

  close(): void {
    this.#isClosed = true
    for (const sender of this.#senders.values())
      this.#end(sender, sender.endpoint?.isAlive === false ? abandoned : closed)
  }

  #follow(peer: PeerName): void {
    const endpoint = this.context.directory.find(peer)
    const known = this.#senders.get(peer)
    const before = known?.endpoint
    if (known !== undefined && (before ?? endpoint)?.endpointId !== endpoint?.endpointId) this.#end(known, gone)
    else if (known !== undefined && endpoint !== undefined) {
      known.follow(endpoint)
      if (before?.isAlive !== false && !endpoint.isAlive) this.events.interrupted(peer, failed.detail)
      this.#shrunk.next()
    } else if (known !== undefined && this.context.directory.isDown(peer)) this.#end(known, gone)
    // A peer learns at once of the broadcasts that it was not sent, because no further message may follow.
    if (endpoint?.isAlive === true && this.broadcasts > 0) this.open(peer)?.queue.catchUp(this.broadcasts)
    this.#senders.get(peer)?.flush()
  }

  #giveUp(sender: Outgoing, detail: string): void {
    const { peer, queue, endpoint } = sender
    if (endpoint === undefined) return this.#end(sender, { reason: 'gone', detail })
    for (const parcel of queue.dropAll()) this.context.losses.lost(peer, parcel, { reason: 'unreachable', detail })
    this.events.interrupted(peer, detail)
    sender.isSuspended = !endpoint.isAlive
    if (sender.isSuspended) sender.stop()
    else sender.flush()
    this.#shrunk.next()
  }

  #end(sender: Outgoing, cause: Cause): void {
    this.#senders.delete(sender.peer)
    sender.isSuspended = true
    sender.stop()
    for (const parcel of sender.queue.dropAll()) this.context.losses.lost(sender.peer, parcel, cause)
    this.events.ended(sender.peer, cause.detail)
    this.#shrunk.next()
  }

  /**
   * The envelopes of one turn of the event loop leave together at its end, because each write is a system call. The first one leaves at
   * once, for latency, unless the previous turn suggests that many will follow.
   */
  #flushSoon(): void {
    if (this.#sendsInTurn++ > 0) return
    if (!this.#wasBurst) this.#flush()
    this.context.scheduler.schedule(() => {
      this.#wasBurst = this.#sendsInTurn >= minBurstSends
      this.#sendsInTurn = 0
      this.#flush()
    })
  }

  #flush(): void {
    const toFrame = this.#unflushed.size > 1 ? sharedFrames() : frameOf
    for (const sender of this.#unflushed) sender.flush(toFrame)
    this.#unflushed.clear()
  }
}

/** Like `frameOf`, but peers that get the same envelopes, as after broadcasts, share one buffer. */
const sharedFrames = (): typeof frameOf => {
  const byFirstEnvelope = new Map<unknown, { envelopes: readonly Encoded[]; frame: Buffer }>()
  return (envelopes) => {
    const known = byFirstEnvelope.get(envelopes[0])
    if (known?.envelopes.length === envelopes.length && known.envelopes.every((one, i) => one === envelopes[i])) {
      return known.frame
    }
    const frame = frameOf(envelopes)
    byFirstEnvelope.set(envelopes[0], { envelopes, frame })
    return frame
  }
}
