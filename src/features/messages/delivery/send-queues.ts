import { filter, firstValueFrom, type Observable, startWith, Subject, Subscription, switchMap, take } from 'rxjs'
import { type PeerName, ValueError } from '../../../gossip/index.js'
import { show } from '../../../lib/show.js'
import type { MessagesContext } from '../context.js'
import type { BroadcastOptions } from '../types.js'
import type { Connector } from './connector.js'
import { type CallEnvelope, isMessage, type MessageEnvelope } from './envelope.js'
import { type Binaries, encode, type EncodedEnvelope, frameOf } from './frame.js'
import { type LossCause, causes } from './losses.js'
import { type DeliveryEvent, PeerSender, type SenderContext } from './peer-sender.js'
import type { QueueEntry, OutgoingEnvelope } from './queue.js'

/** The target of a broadcast. */
export const allPeers = Symbol('all peers')

type Target = PeerName | readonly PeerName[] | typeof allPeers

/** A message on its way into the queues. */
interface PendingMessage {
  readonly target: Target
  readonly includeSelf: boolean
  readonly outgoing: OutgoingEnvelope
  /** A paced message may exceed the limits, because its sender then waits. */
  readonly isPaced: boolean
}

/** The share of `maxUnackedBytes` for a peer that has stopped acknowledging. Senders that can wait use half of that. */
const stalledShare = 1 / 8
/** An envelope that follows the last write within this time is part of a burst. */
const burstMs = 1
/** After a write of this many envelopes, the next one probably begins a further burst. */
const minBurstSends = 4

/** Holds one in-memory send queue for each peer, enforces their limits, and batches their writes. */
export class SendQueues {
  readonly #senders: SenderContext
  readonly #unflushed = new Set<PeerSender>()
  /** The messages and calls that wait until the node has joined. They share one line, so that they keep their order. */
  readonly #early = new Set<() => void>()
  #earlyBytes = 0
  #hasDiscarded = false
  #lastQueueId = 0
  #unflushedSends = 0
  /** From this time on, an envelope no longer belongs to the last burst, and is written at once. */
  #quietFromMs = -Infinity
  #plannedFlush: Subscription | undefined
  #isClosed = false

  /** How many broadcasts this node has made. */
  broadcasts = 0
  readonly events$: Observable<DeliveryEvent>

  constructor(
    private readonly context: MessagesContext,
    connector: Connector,
  ) {
    this.#senders = { connector, byPeer: new Map(), bytes: 0, shrunk: new Subject(), events: new Subject() }
    this.events$ = this.#senders.events.asObservable()
    context.directory.changes$.subscribe((peer) => this.#follow(peer))
    context.phase.subscribe(() => {
      for (const resume of this.#early) {
        this.#early.delete(resume)
        resume()
      }
    })
  }

  /** Calls `resume` when the phase `waiting` ends, after all that has waited longer. */
  afterWaiting(resume: () => void): Subscription {
    this.#early.add(resume)
    return new Subscription(() => this.#early.delete(resume))
  }

  /** Emits once, when the live peers have acknowledged all that is queued now. In a steady flow, the queues never become empty. */
  whenAcked$(): Observable<unknown> {
    const goals = [...this.#senders.byPeer.values()].map((sender) => ({ sender, number: sender.queue.nextNumber }))
    const isAway = ({ isSuspended, endpoint }: PeerSender): boolean => isSuspended || endpoint?.isAlive === false
    return this.when$(() => goals.every(({ sender, number }) => sender.queue.ackedNumber >= number || isAway(sender)))
  }

  /** The total limit does not apply to a queue below its fair share, so that failed peers cannot block healthy ones. */
  isFull(peer: PeerName): boolean {
    const sender = this.#senders.byPeer.get(peer)
    const maxBytes = this.context.maxUnackedBytes
    if (sender === undefined) return false
    if (sender.isStalled && sender.queue.bytes >= stalledShare * maxBytes) return true
    return this.#senders.bytes >= maxBytes && sender.queue.bytes >= maxBytes / this.#senders.byPeer.size
  }

  /** Whether to apply backpressure to the producers that can wait. */
  isBusy(peer: PeerName): boolean {
    const bytes = this.#senders.byPeer.get(peer)?.queue.bytes ?? 0
    return bytes >= (stalledShare / 2) * this.context.maxUnackedBytes || this.isFull(peer)
  }

  isReconnecting(peer: PeerName): boolean {
    return this.#senders.byPeer.get(peer)?.isReconnecting === true
  }

  /** Emits once, as soon as the queues have shrunk enough for `isReady`. After `close` they are empty. */
  when$(isReady: () => boolean): Observable<unknown> {
    return this.#senders.shrunk.pipe(startWith(undefined), filter(isReady), take(1))
  }

  post(target: Target, topic: string, value: unknown, options: BroadcastOptions, isPaced = false): void {
    const { topics, phase, maxUnackedBytes } = this.context
    const { headers, includeSelf = false } = options
    const { body, binaries } = topics.encode(topic, 'request', value, headers)
    const kind = target === allPeers ? 'broadcast' : 'message'
    const outgoing = this.#pack({ kind, topic, body }, binaries, typeof target !== 'string')
    const pending: PendingMessage = { target, includeSelf, outgoing, isPaced }
    if (phase.value === 'open') return this.#queue(pending)
    if (phase.value === 'closed') return this.#discard(topic)
    if (!isPaced && this.#earlyBytes >= maxUnackedBytes) return this.#lose(pending, causes.full)
    this.#earlyBytes += outgoing.encoded.bytes
    this.afterWaiting(() => (phase.value === 'closed' ? this.#lose(pending, causes.closed) : this.#queue(pending)))
  }

  async postPaced(target: Target, topic: string, value: unknown, options: BroadcastOptions): Promise<void> {
    const { phase } = this.context
    this.post(target, topic, value, options, true)
    const hasRoom = () => ![...this.#peersOf(target, options.includeSelf)].some((peer) => this.isBusy(peer))
    if (phase.value === 'open' && hasRoom()) return
    const room$ = phase.pipe(
      filter((now) => now !== 'waiting'),
      switchMap((now) => this.when$(() => now === 'closed' || hasRoom())),
    )
    await firstValueFrom(room$, { defaultValue: undefined })
  }

  /**
   * Queues an envelope of a call, whatever the queue holds. Returns `undefined` if the peer is gone. Throws if it is too large.
   *
   * @param isFollowed Whether a further envelope is likely in this turn of the event loop.
   */
  send(peer: PeerName, envelope: CallEnvelope, binaries?: Binaries, isFollowed = false): QueueEntry | undefined {
    const outgoing = this.#pack(envelope, binaries)
    const sender = this.open(peer)
    if (sender === undefined) return undefined
    const entry = sender.queue.add(outgoing)
    sender.isSuspended = false // a peer that wrongly counts as failed still gets its replies
    this.#unflushed.add(sender)
    this.#flushSoon(isFollowed)
    return entry
  }

  /** Gets or creates the sender for a peer, unless the peer is gone or incompatible. From then on, `events$` covers this peer. */
  open(peer: PeerName): PeerSender | undefined {
    const known = this.#senders.byPeer.get(peer)
    if (known !== undefined) return known
    const { directory } = this.context
    if (this.#isClosed || (directory.find(peer) === undefined && directory.isDown(peer))) return undefined
    if (directory.incompatibility(peer) !== undefined) return undefined
    this.#lastQueueId += 1
    const sender = new PeerSender(peer, this.#lastQueueId, this.context, this.#senders)
    this.#senders.byPeer.set(peer, sender)
    return sender
  }

  close(): void {
    this.#isClosed = true
    for (const sender of this.#senders.byPeer.values())
      sender.end(sender.endpoint?.isAlive === false ? causes.abandoned : causes.closed)
  }

  #pack(envelope: MessageEnvelope | CallEnvelope, binaries?: Binaries, isMulticast = false): OutgoingEnvelope {
    const { maxPayloadBytes } = this.context
    const encoded = encode(envelope, binaries)
    if (encoded.bytes > maxPayloadBytes)
      throw new ValueError(`cannot send ${encoded.bytes} bytes: "maxPayloadBytes" is ${maxPayloadBytes}`)
    const topic = isMessage(envelope) ? envelope.topic : undefined
    return { encoded, kind: envelope.kind, topic, isMulticast, refCount: 0 }
  }

  #queue(pending: PendingMessage): void {
    for (const peer of this.#peersOf(pending.target, pending.includeSelf)) this.#queueFor(peer, pending)
    this.#finish(pending)
  }

  /** Queues a message for one peer, or reports its loss. */
  #queueFor(peer: PeerName, { outgoing, isPaced }: PendingMessage): void {
    const { losses, gossip } = this.context
    const sender = this.open(peer)
    if (sender === undefined) return losses.lost(peer, outgoing, this.#whyNoSender(peer))
    if (outgoing.kind === 'broadcast' && peer !== gossip.name) sender.queue.catchUp(this.broadcasts)
    if (sender.isSuspended || (!isPaced && this.isFull(peer))) {
      sender.queue.count(outgoing)
      losses.lost(peer, outgoing, sender.isSuspended ? causes.failed : causes.full)
    } else sender.queue.add(outgoing)
    this.#unflushed.add(sender)
  }

  #whyNoSender(peer: PeerName): LossCause {
    if (this.#isClosed) return causes.closed
    const detail = this.context.directory.incompatibility(peer)
    return detail === undefined ? causes.gone : { reason: 'invalid', detail }
  }

  #lose(pending: PendingMessage, cause: LossCause): void {
    for (const peer of this.#peersOf(pending.target)) this.context.losses.lost(peer, pending.outgoing, cause)
    this.#finish(pending)
  }

  /** A broadcast gets its number even if it is lost, so that its receivers see a gap. */
  #finish({ outgoing }: PendingMessage): void {
    if (outgoing.kind === 'broadcast') this.broadcasts += 1
    this.#flushSoon()
    if (outgoing.kind === 'broadcast') this.context.directory.publish(this.broadcasts)
  }

  /** As a write to a stopped node, this does not throw: timers of the application often outlive the messages. */
  #discard(topic: string): void {
    if (this.#hasDiscarded) return
    this.#hasDiscarded = true
    const message = `a message about ${show(topic)} was sent after the messages had closed: it and all later ones are discarded`
    this.context.namespace.report({ kind: 'stopped', message })
  }

  #peersOf(target: Target, includeSelf = false): Iterable<PeerName> {
    const { directory, gossip } = this.context
    if (target !== allPeers) return typeof target === 'object' ? target : [target]
    return includeSelf ? [...directory.receivers, gossip.name] : directory.receivers
  }

  #follow(peer: PeerName): void {
    this.#senders.byPeer.get(peer)?.follow()
    // A peer learns at once of the broadcasts that it was not sent, because no further message may follow.
    if (this.broadcasts > 0 && this.context.directory.find(peer)?.isAlive)
      this.open(peer)?.queue.catchUp(this.broadcasts)
    this.#senders.byPeer.get(peer)?.flush()
  }

  /**
   * A single envelope leaves at once, and needs no timer. Those of a burst leave together at the end of the turn of the event loop,
   * because each write is a system call.
   */
  #flushSoon(isFollowed = false): void {
    this.#unflushedSends += 1
    if (this.#plannedFlush !== undefined) return
    const { scheduler } = this.context
    if (!isFollowed && scheduler.now() >= this.#quietFromMs) return this.#flush()
    this.#plannedFlush = scheduler.schedule(() => this.#flush())
  }

  #flush(): void {
    this.#plannedFlush = undefined
    this.#quietFromMs = this.#unflushedSends >= minBurstSends ? Infinity : this.context.scheduler.now() + burstMs
    this.#unflushedSends = 0
    const toFrame = this.#unflushed.size > 1 ? sharedFrames() : frameOf
    for (const sender of this.#unflushed) sender.flush(toFrame)
    this.#unflushed.clear()
  }
}

/** Like `frameOf`, but peers that get the same envelopes, as after broadcasts, share one buffer. */
const sharedFrames = (): typeof frameOf => {
  const byFirstEnvelope = new Map<unknown, { envelopes: readonly EncodedEnvelope[]; frame: Buffer }>()
  return (envelopes) => {
    const known = byFirstEnvelope.get(envelopes[0])
    if (known?.envelopes.length === envelopes.length && known.envelopes.every((one, i) => one === envelopes[i]))
      return known.frame
    const frame = frameOf(envelopes)
    byFirstEnvelope.set(envelopes[0], { envelopes, frame })
    return frame
  }
}
