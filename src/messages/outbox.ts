import { filter, type Observable, startWith, Subject, take } from 'rxjs'
import { BoundedMap } from '../core/lib/bounded-map.js'
import { type PeerName, ValueError } from '../index.js'
import { messageOf } from '../lib/show.js'
import { type Endpoint, maxRememberedEndpoints } from './directory.js'
import { type Content, encode, type Encoded, frameOf } from './envelope.js'
import type { MessagesContext } from './environment.js'
import type { Cause } from './losses.js'
import { Outgoing } from './outgoing.js'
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

const closed: Cause = { reason: 'gone', detail: 'the messages of this node are closed' }
const abandoned: Cause = { reason: 'unreachable', detail: 'this node has ended while the peer counted as failed' }
const gone: Cause = { reason: 'gone', detail: 'the peer has left, restarted or closed its messages' }
const failed: Cause = { reason: 'gone', detail: 'the peer has failed' }
export const full: Cause = { reason: 'full', detail: 'the queue has reached "maxQueuedBytes" or "maxTotalQueuedBytes"' }

const minBurstSends = 4

/** The queues for all peers, and their limits. */
export class Outbox {
  readonly #senders = new Map<PeerName, Outgoing>()
  readonly #unflushed = new Set<Outgoing>()
  readonly #total = { bytes: 0 }
  /** The endpoints whose queues have ended. One that returns after all, for example after it was forgotten, learns of the gap. */
  readonly #former = new BoundedMap<string, true>(maxRememberedEndpoints)
  readonly #shrunk = new Subject<void>()
  #queues = 0
  #sendsInTurn = 0
  #wasBurst = false
  #isClosed = false

  constructor(
    private readonly context: MessagesContext,
    private readonly events: OutboxEvents,
  ) {
    context.directory.changes$.subscribe((peer) => this.#follow(peer))
    context.directory.forgotten$.subscribe(({ endpointId }) => this.#former.delete(endpointId))
  }

  /** Whether no live peer has anything left to confirm. */
  get isFlushed(): boolean {
    return [...this.#senders.values()].every(({ queue, endpoint }) => queue.isSettled || endpoint?.isAlive === false)
  }

  /** Returns a function that tells whether no live peer has anything left to confirm of what is queued now. */
  mark(): () => boolean {
    const marks = [...this.#senders.values()].map((sender) => ({ sender, isConfirmed: sender.queue.mark() }))
    return () =>
      marks.every(
        ({ sender, isConfirmed }) => isConfirmed() || sender.isSuspended || sender.endpoint?.isAlive === false,
      )
  }

  isFull(peer: PeerName): boolean {
    return this.#isFilledTo(1, this.#senders.get(peer))
  }

  /** Whether a sender that can wait should do so. Such senders leave half of the queue to those that cannot. */
  isBusy(peer: PeerName): boolean {
    return this.#isFilledTo(0.5, this.#senders.get(peer))
  }

  isReconnecting(peer: PeerName): boolean {
    return this.#senders.get(peer)?.isReconnecting === true
  }

  /** Emits once, as soon as the queues have shrunk enough for `isReady`. After `close` they are empty. */
  when$(isReady: () => boolean): Observable<unknown> {
    return this.#shrunk.pipe(startWith(undefined), filter(isReady), take(1))
  }

  /** Encodes an envelope. Throws a `ValueError` if it cannot travel. */
  pack(content: Content, isBroadcast = false): Parcel {
    const encoded = encodeWithin(content, this.context.maxMessageBytes)
    return { encoded, topic: content[0] === 'message' ? content[1] : undefined, isBroadcast, holders: 0 }
  }

  /** Queues a message for each peer, or reports its loss. A paced message may exceed the limits, because its sender then waits. */
  sendMessage(peers: Iterable<PeerName>, parcel: Parcel, isPaced: boolean): void {
    const { losses } = this.context
    for (const peer of peers) {
      const sender = this.open(peer)
      if (sender === undefined) {
        losses.lost(peer, parcel, this.#isClosed ? closed : gone)
        continue
      }
      if (sender.isSuspended || (!isPaced && this.#isFilledTo(1, sender))) {
        sender.queue.addGap(1)
        losses.lost(peer, parcel, sender.isSuspended ? failed : full)
      } else sender.queue.add(parcel)
      this.#unflushed.add(sender)
    }
    this.#flushSoon()
  }

  /** Queues an envelope of a call, whatever the limits. Returns `undefined` if the peer is gone. */
  send(peer: PeerName, content: Content): Entry | undefined {
    const parcel = this.pack(content)
    const sender = this.open(peer)
    if (sender === undefined) return undefined
    const entry = sender.queue.add(parcel)
    sender.resume() // a peer that wrongly counts as failed still gets its replies
    this.#unflushed.add(sender)
    this.#flushSoon()
    return entry
  }

  /** The sender for a peer, unless the peer is gone. From now on, the outbox reports the events of this peer. */
  open(peer: PeerName): Outgoing | undefined {
    return this.#senders.get(peer) ?? this.#create(peer)
  }

  close(): void {
    this.#isClosed = true
    for (const sender of this.#senders.values())
      this.#end(sender, sender.endpoint?.isAlive === false ? abandoned : closed)
  }

  #create(peer: PeerName): Outgoing | undefined {
    const { directory, losses } = this.context
    const endpoint = directory.find(peer)
    if (this.#isClosed || (endpoint === undefined && directory.isDown(peer))) return undefined
    const sender: Outgoing = new Outgoing(peer, new Queue(this.#total), ++this.#queues, this.context, {
      confirmed: () => this.#shrunk.next(),
      disconnected: () => this.events.disconnected(peer),
      delayed: (detail) => losses.delayed(peer, detail),
      timedOut: (detail) => this.#giveUp(sender, detail),
    })
    this.#senders.set(peer, sender)
    if (endpoint !== undefined) this.#direct(sender, endpoint)
    return sender
  }

  #follow(peer: PeerName): void {
    const endpoint = this.context.directory.find(peer)
    const sender = this.#senders.get(peer)
    const before = sender?.endpoint
    if (sender !== undefined) {
      if (endpoint === undefined || (before ?? endpoint).endpointId !== endpoint.endpointId) this.#end(sender, gone)
      else {
        this.#direct(sender, endpoint)
        if (before?.isAlive !== false && !endpoint.isAlive) this.events.interrupted(peer, failed.detail)
      }
    }
    // A failed peer needs a queue, too: if it is forgotten, the end of its queue records the gap.
    if (endpoint !== undefined && (!endpoint.isAlive || this.#former.has(endpoint.endpointId))) this.open(peer)
  }

  #direct(sender: Outgoing, endpoint: Endpoint): void {
    if (this.#former.delete(endpoint.endpointId)) sender.queue.addGap(1)
    sender.follow(endpoint)
    sender.flush()
  }

  #giveUp(sender: Outgoing, detail: string): void {
    const { peer, queue, endpoint } = sender
    if (endpoint === undefined) return this.#end(sender, { reason: 'gone', detail })
    for (const parcel of queue.dropAll()) this.context.losses.lost(peer, parcel, { reason: 'unreachable', detail })
    this.events.interrupted(peer, detail)
    if (!endpoint.isAlive) sender.suspend()
    this.#shrunk.next()
  }

  #end(sender: Outgoing, cause: Cause): void {
    const { peer, queue, endpoint } = sender
    this.#senders.delete(peer)
    sender.suspend()
    if (endpoint !== undefined) this.#former.set(endpoint.endpointId, true)
    for (const parcel of queue.dropAll()) this.context.losses.lost(peer, parcel, cause)
    this.events.ended(peer, cause.detail)
    this.#shrunk.next()
  }

  /** The total limit spares queues below an equal share of it, so that failed peers cannot block healthy ones. */
  #isFilledTo(fraction: number, sender: Outgoing | undefined): boolean {
    const bytes = sender?.queue.bytes ?? 0
    const maxTotalBytes = fraction * this.context.maxTotalQueuedBytes
    if (bytes >= fraction * this.context.maxQueuedBytes) return true
    return this.#total.bytes >= maxTotalBytes && bytes >= maxTotalBytes / this.#senders.size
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

const encodeWithin = (content: Content, maxBytes: number): Encoded => {
  let encoded: Encoded
  try {
    encoded = encode(content)
  } catch (cause) {
    throw new ValueError(`cannot send this value: ${messageOf(cause)}`, { cause })
  }
  if (encoded.bytes <= maxBytes) return encoded
  throw new ValueError(`cannot send ${encoded.bytes} bytes: "maxMessageBytes" is ${maxBytes}`)
}
