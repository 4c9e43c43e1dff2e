import type { Envelope, Skip } from './envelope.js'
import { encode, type EncodedEnvelope, fullFrameBytes } from './frame.js'

/** An encoded envelope. For a broadcast, the queues of all peers share one such object. */
export interface OutgoingEnvelope {
  readonly encoded: EncodedEnvelope
  readonly kind: Envelope['kind']
  /** The topic of a message; `undefined` for the envelopes of calls. */
  readonly topic: string | undefined
  /** Whether the message goes to all peers, or to a list of them. */
  readonly isMulticast: boolean
  /** How many queues hold it. */
  refCount: number
}

type Position = Omit<Skip, 'kind'>

export interface QueueEntry extends Position {
  readonly queue: SendQueue
  /** `undefined` once it is acknowledged or dropped. */
  outgoing: OutgoingEnvelope | undefined
  /** While this is `false`, the peer has certainly not seen the envelope. */
  wasWritten: boolean
}

/** A queued envelope counts with this many bytes beyond its encoded size, for the objects around it. */
const overheadBytes = 100

/**
 * The envelopes that one endpoint has not acknowledged yet.
 *
 * Each envelope takes the next number, even if it is dropped. Where numbers are missing, the queue writes a `skip`, from which the
 * receiver computes how many messages it has missed. Broadcasts count from the start of the sender, so the receiver also learns of those
 * that were never queued for it.
 */
export class SendQueue {
  bytes = 0
  nextNumber = 0
  ackedNumber = 0
  readonly #entries: QueueEntry[] = []
  #messages = 0
  #broadcasts = 0
  /** The number that the receiver expects next on the current connection, and the index of the next entry to write. */
  #writtenNumber = 0
  #writtenEntries = 0

  /** @param total The size of all queues of the node, in which a shared envelope counts once. */
  constructor(private readonly total: { bytes: number }) {}

  get isFullyAcked(): boolean {
    return this.ackedNumber === this.nextNumber
  }

  add(outgoing: OutgoingEnvelope): QueueEntry {
    const entry = {
      queue: this,
      number: this.nextNumber,
      messagesBefore: this.#messages,
      broadcastsBefore: this.#broadcasts,
      outgoing,
      wasWritten: false,
    }
    this.count(outgoing)
    const bytes = outgoing.encoded.bytes + overheadBytes
    this.#entries.push(entry)
    this.bytes += bytes
    if (outgoing.refCount === 0) this.total.bytes += bytes
    outgoing.refCount += 1
    return entry
  }

  /** Assigns the next sequence number to an envelope. If the envelope is not also queued, the receiver sees a gap. */
  count({ kind }: OutgoingEnvelope): void {
    this.nextNumber += 1
    if (kind === 'message') this.#messages += 1
    if (kind === 'broadcast') this.#broadcasts += 1
  }

  /** Records a gap if the sender has made more broadcasts than this queue has counted. */
  catchUp(broadcasts: number): void {
    if (broadcasts <= this.#broadcasts) return
    this.nextNumber += 1
    this.#broadcasts = broadcasts
  }

  /** Frees an entry, so that it is never written again. */
  drop(entry: QueueEntry): void {
    const { outgoing } = entry
    if (outgoing === undefined) return
    const bytes = outgoing.encoded.bytes + overheadBytes
    entry.outgoing = undefined
    this.bytes -= bytes
    outgoing.refCount -= 1
    if (outgoing.refCount === 0) this.total.bytes -= bytes
  }

  dropAll(): OutgoingEnvelope[] {
    const envelopes = this.#entries.flatMap(({ outgoing }) => outgoing ?? [])
    for (const entry of this.#entries.splice(0)) this.drop(entry)
    this.#writtenEntries = 0
    return envelopes
  }

  /** Frees the entries below a number. Returns whether the number is new. Throws if it was never given out. */
  ack(number: number): boolean {
    if (number > this.nextNumber) throw new Error('the peer acknowledges more messages than it was sent')
    if (number <= this.ackedNumber) return false
    const firstKept = this.#entries.findIndex((entry) => entry.number >= number)
    const acked = this.#entries.splice(0, firstKept === -1 ? Infinity : firstKept)
    for (const entry of acked) this.drop(entry)
    this.#writtenEntries = Math.max(0, this.#writtenEntries - acked.length)
    this.ackedNumber = number
    return true
  }

  /** Starts over for a new connection, whose receiver has just acknowledged this number. */
  rewind(number: number): void {
    this.#writtenNumber = number
    this.#writtenEntries = 0
  }

  /** The envelopes for the next frame, if any. They count as written from now on. */
  nextFrame(): EncodedEnvelope[] {
    const frame: EncodedEnvelope[] = []
    let bytes = 0
    const push = (encoded: EncodedEnvelope, nextNumber: number): void => {
      frame.push(encoded)
      bytes += encoded.bytes + ','.length
      this.#writtenNumber = nextNumber
    }
    while (this.#writtenNumber < this.nextNumber && bytes < fullFrameBytes) {
      const entry = this.#entries[this.#writtenEntries]
      if (entry === undefined) {
        // A gap at the end may still grow. It waits until the receiver has caught up, so that it is reported once.
        if (this.#writtenNumber <= this.ackedNumber) push(skipTo(this.#nextPosition), this.nextNumber)
        break
      }
      this.#writtenEntries += 1
      if (entry.outgoing === undefined) continue
      if (entry.number > this.#writtenNumber) push(skipTo(entry), entry.number)
      push(entry.outgoing.encoded, entry.number + 1)
      entry.wasWritten = true
    }
    return frame
  }

  get #nextPosition(): Position {
    return { number: this.nextNumber, messagesBefore: this.#messages, broadcastsBefore: this.#broadcasts }
  }
}

const skipTo = ({ number, messagesBefore, broadcastsBefore }: Position): EncodedEnvelope =>
  encode({ kind: 'skip', number, messagesBefore, broadcastsBefore })
