import { type PeerName, ValueError } from '../index.js'
import { batchesOf, batchOf, envelopesIn } from './batch.js'
import type { Context } from './context.js'
import { type Content, encode, type Encoded } from './envelope.js'
import { type Cause, Outgoing, type Receipt } from './outgoing.js'
import type { LostMessage } from './types.js'

/** What the outbox tells its owner. */
export interface OutboxEvents {
  readonly lost: (message: LostMessage) => void
  /** The queue for a peer has ended. */
  readonly ended: (peer: PeerName, cause: Cause) => void
  /** This node sent something to itself. */
  readonly looped: (content: Content) => void
}

/** A queued message takes about this much memory beyond its encoded size. */
const overheadBytes = 100

const closed: Cause = { reason: 'gone', detail: 'the messages of this node are closed' }
const gone: Cause = { reason: 'gone', detail: 'it has left or failed' }
const full: Cause = { reason: 'full', detail: 'its queue has reached "maxQueuedBytes"' }

/** The queues for all peers. */
export class Outbox {
  readonly #queues = new Map<PeerName, Outgoing>()
  #connections = 0
  #isBatching = false
  #isClosed = false

  constructor(
    private readonly context: Context,
    private readonly port: number,
    private readonly events: OutboxEvents,
  ) {
    context.directory.changes$.subscribe(() => {
      for (const queue of this.#queues.values()) queue.checkDirectory()
      this.#flush()
    })
  }

  /** Whether all messages are confirmed or lost. */
  get isEmpty(): boolean {
    return [...this.#queues.values()].every(({ queuedBytes }) => queuedBytes === 0)
  }

  /** Returns the cause if the message is lost at once. Throws a `ValueError` if it cannot be encoded. */
  send(peer: PeerName, topic: string, content: Content): Cause | undefined {
    return this.#sendTo([peer], topic, content)
  }

  broadcast(topic: string, content: Content): void {
    this.#sendTo(this.context.directory.published.keys(), topic, content)
  }

  close(): void {
    this.#isClosed = true
    for (const queue of this.#queues.values()) queue.end(closed.reason, closed.detail)
    this.events.ended(this.context.name, closed)
  }

  #sendTo(peers: Iterable<PeerName>, topic: string, content: Content): Cause | undefined {
    const envelope = encodeWithin(content, this.context.maxMessageBytes)
    const receipt = { topic, bytes: envelope.bytes + overheadBytes }
    let cause: Cause | undefined
    for (const peer of peers) {
      cause = this.#enqueue(peer, envelope, receipt)
      if (cause !== undefined) this.events.lost({ peer, topic, ...cause })
    }
    if (!this.#isBatching) this.#startBatch()
    return cause
  }

  #enqueue(peer: PeerName, envelope: Encoded, receipt: Receipt): Cause | undefined {
    const { directory, name, maxQueuedBytes } = this.context
    if (this.#isClosed) return closed
    if (peer === name) {
      this.events.looped(envelopesIn(batchOf([envelope]))[0] as Content)
      return undefined
    }
    const queue = this.#queues.get(peer) ?? (directory.isGone(peer) ? undefined : this.#open(peer))
    if (queue === undefined) return gone
    if (queue.queuedBytes >= maxQueuedBytes) return full
    queue.add(envelope, receipt)
    return undefined
  }

  #open(peer: PeerName): Outgoing {
    this.#connections += 1
    const queue = new Outgoing(
      peer,
      { port: this.port, connection: this.#connections },
      this.context,
      (lost, cause) => {
        this.#queues.delete(peer)
        for (const { topic } of lost) this.events.lost({ peer, topic, ...cause })
        this.events.ended(peer, cause)
      },
    )
    this.#queues.set(peer, queue)
    return queue
  }

  /** The first message of a turn of the event loop leaves at once, for latency. The others leave together at its end, for throughput. */
  #startBatch(): void {
    this.#flush()
    this.#isBatching = true
    this.context.scheduler.schedule(() => {
      this.#isBatching = false
      this.#flush()
    })
  }

  /** Peers that get the same messages, as after broadcasts, share the batches. */
  #flush(): void {
    let last: readonly Encoded[] = []
    let batches: readonly Buffer[] = []
    const sharedBatchesOf = (envelopes: readonly Encoded[]): readonly Buffer[] => {
      const isSame = envelopes.length === last.length && envelopes.every((envelope, i) => envelope === last[i])
      if (!isSame) batches = batchesOf(envelopes)
      last = envelopes
      return batches
    }
    for (const queue of this.#queues.values()) queue.flush(sharedBatchesOf)
  }
}

const encodeWithin = (content: Content, maxBytes: number): Encoded => {
  let envelope: Encoded
  try {
    envelope = encode(content)
  } catch (cause) {
    throw new ValueError(`cannot send this value: ${cause instanceof Error ? cause.message : String(cause)}`, { cause })
  }
  if (envelope.bytes <= maxBytes) return envelope
  throw new ValueError(`cannot send ${envelope.bytes} bytes: "maxMessageBytes" is ${maxBytes}`)
}
