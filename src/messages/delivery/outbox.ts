import { filter, firstValueFrom, type Observable, startWith, Subject, switchMap, take } from 'rxjs'
import { type PeerName, ValueError } from '../../index.js'
import { show } from '../../lib/show.js'
import type { MessagesContext } from '../context.js'
import type { BroadcastOptions } from '../types.js'
import { type Binaries, type CallContent, encode, type Encoded, frameOf, isMessage, type Message } from './envelope.js'
import { type Cause, causes } from './losses.js'
import { Outgoing, type Senders } from './outgoing.js'
import type { Entry, Parcel } from './queue.js'

/** The target of a broadcast. */
export const allPeers = Symbol('all peers')

type Target = PeerName | readonly PeerName[] | typeof allPeers

/** The share of `maxUnconfirmedBytes` for a peer that has stopped confirming. Senders that can wait use half of that. */
const stalledShare = 1 / 8
const minBurstSends = 4

/** Takes all that a node sends, and holds the queues for all peers within their limits. */
export class Outbox {
  readonly #senders: Senders = { byPeer: new Map(), bytes: 0, shrunk: new Subject() }
  readonly #unflushed = new Set<Outgoing>()
  /** The messages that wait until the node has joined. */
  readonly #early: (readonly [Target, Parcel, includeSelf: boolean, isPaced: boolean])[] = []
  #earlyBytes = 0
  #hasDiscarded = false
  #queues = 0
  #sendsInTurn = 0
  #wasBurst = false
  #isClosed = false

  broadcasts = 0

  constructor(private readonly context: MessagesContext) {
    context.directory.changes$.subscribe((peer) => this.#follow(peer))
    context.phase.subscribe((phase) => {
      for (const [target, parcel, includeSelf, isPaced] of this.#early.splice(0)) {
        if (phase === 'closed') this.#lose(target, parcel, causes.closed)
        else this.#queue(this.#peersOf(target, includeSelf), parcel, isPaced)
      }
    })
  }

  /** Emits once, when the live peers have confirmed all that is queued now. In a steady flow, the queues never become empty. */
  whenConfirmed$(): Observable<unknown> {
    const marks = [...this.#senders.byPeer.values()].map((sender) => [sender, sender.queue.nextNumber] as const)
    const isAway = ({ isSuspended, endpoint }: Outgoing): boolean => isSuspended || endpoint?.isAlive === false
    return this.when$(() => marks.every(([sender, mark]) => sender.queue.confirmedNumber >= mark || isAway(sender)))
  }

  /** The total limit spares queues below an equal share of it, so that failed peers cannot block healthy ones. */
  isFull(peer: PeerName): boolean {
    const sender = this.#senders.byPeer.get(peer)
    const maxBytes = this.context.maxUnconfirmedBytes
    if (sender === undefined) return false
    if (sender.isStalled && sender.queue.bytes >= stalledShare * maxBytes) return true
    return this.#senders.bytes >= maxBytes && sender.queue.bytes >= maxBytes / this.#senders.byPeer.size
  }

  /** Whether a sender that can wait should do so. */
  isBusy(peer: PeerName): boolean {
    const bytes = this.#senders.byPeer.get(peer)?.queue.bytes ?? 0
    return bytes >= (stalledShare / 2) * this.context.maxUnconfirmedBytes || this.isFull(peer)
  }

  isReconnecting(peer: PeerName): boolean {
    return this.#senders.byPeer.get(peer)?.isReconnecting === true
  }

  /** Emits once, as soon as the queues have shrunk enough for `isReady`. After `close` they are empty. */
  when$(isReady: () => boolean): Observable<unknown> {
    return this.#senders.shrunk.pipe(startWith(undefined), filter(isReady), take(1))
  }

  post(target: Target, topic: string, value: unknown, options: BroadcastOptions, isPaced = false): void {
    const { topics, phase, maxUnconfirmedBytes } = this.context
    const { headers, includeSelf = false } = options
    const { body, binaries } = topics.encode(topic, 'request', value, headers)
    const kind = target === allPeers ? 'broadcast' : 'message'
    const parcel = this.#pack([kind, topic, body], binaries, typeof target !== 'string')
    if (phase.value === 'open') return this.#queue(this.#peersOf(target, includeSelf), parcel, isPaced)
    if (phase.value === 'closed') return this.#discard(topic)
    if (!isPaced && this.#earlyBytes >= maxUnconfirmedBytes) return this.#lose(target, parcel, causes.full)
    this.#earlyBytes += parcel.encoded.bytes
    this.#early.push([target, parcel, includeSelf, isPaced])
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

  /** Queues an envelope of a call, whatever the queue holds. Returns `undefined` if the peer is gone. Throws if it is too large. */
  send(peer: PeerName, content: CallContent, binaries?: Binaries): Entry | undefined {
    const parcel = this.#pack(content, binaries)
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
    const known = this.#senders.byPeer.get(peer)
    if (known !== undefined) return known
    const { directory } = this.context
    if (this.#isClosed || (directory.find(peer) === undefined && directory.isDown(peer))) return undefined
    return new Outgoing(peer, ++this.#queues, this.context, this.#senders)
  }

  close(): void {
    this.#isClosed = true
    for (const sender of this.#senders.byPeer.values())
      sender.end(sender.endpoint?.isAlive === false ? causes.abandoned : causes.closed)
  }

  #pack(content: Message | CallContent, binaries?: Binaries, isToMany = false): Parcel {
    const [encoded, maxBytes] = [encode(content, binaries), this.context.maxPayloadBytes]
    if (encoded.bytes > maxBytes)
      throw new ValueError(`cannot send ${encoded.bytes} bytes: "maxPayloadBytes" is ${maxBytes}`)
    return { encoded, kind: content[0], topic: isMessage(content) ? content[1] : undefined, isToMany, holders: 0 }
  }

  /** Queues a message for each peer, or reports its loss. A paced message may exceed the limits, because its sender then waits. */
  #queue(peers: Iterable<PeerName>, parcel: Parcel, isPaced: boolean): void {
    const { losses, gossip, directory } = this.context
    for (const peer of peers) {
      const sender = this.open(peer)
      if (sender === undefined) {
        losses.lost(peer, parcel, this.#isClosed ? causes.closed : causes.gone)
        continue
      }
      if (parcel.kind === 'broadcast' && peer !== gossip.name) sender.queue.catchUp(this.broadcasts)
      if (sender.isSuspended || (!isPaced && this.isFull(peer))) {
        sender.queue.count(parcel)
        losses.lost(peer, parcel, sender.isSuspended ? causes.failed : causes.full)
      } else sender.queue.add(parcel)
      this.#unflushed.add(sender)
    }
    if (parcel.kind === 'broadcast') this.broadcasts += 1
    this.#flushSoon()
    if (parcel.kind === 'broadcast') directory.publish(this.broadcasts)
  }

  /** A broadcast still gets its number, so its receivers see a gap. */
  #lose(target: Target, parcel: Parcel, cause: Cause): void {
    for (const peer of this.#peersOf(target)) this.context.losses.lost(peer, parcel, cause)
    this.#queue([], parcel, false)
  }

  /** As a write to a stopped node, this does not throw: timers of the application often outlive the messages. */
  #discard(topic: string): void {
    if (this.#hasDiscarded) return
    this.#hasDiscarded = true
    const message = `a message about ${show(topic)} was sent after the messages had closed: it and all later ones are discarded`
    this.context.keys.report({ kind: 'stopped', message })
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
    if (known?.envelopes.length === envelopes.length && known.envelopes.every((one, i) => one === envelopes[i]))
      return known.frame
    const frame = frameOf(envelopes)
    byFirstEnvelope.set(envelopes[0], { envelopes, frame })
    return frame
  }
}
