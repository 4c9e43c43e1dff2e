import type { Envelope, Skip } from './envelope.js'
import { encode, type EncodedEnvelope, fullFrameBytes } from './frame.js'

/** An encoded envelope. For a broadcast, all peers' queues share the same object. */
export interface OutgoingEnvelope {
  readonly encoded: EncodedEnvelope
  readonly kind: Envelope['kind']
  /** The message's topic, or `undefined` for call envelopes. */
  readonly topic: string | undefined
  /** True for broadcasts and for messages sent to a list of peers. */
  readonly isMulticast: boolean
  /** How many queues hold this envelope. */
  refCount: number
}

type Position = Omit<Skip, 'kind'>

export interface QueueEntry extends Position {
  readonly queue: SendQueue
  /** The envelope, or `undefined` once it has been acknowledged or dropped. */
  outgoing: OutgoingEnvelope | undefined
  /** If false, the peer definitely hasn't seen the envelope. */
  wasWritten: boolean
}

/** The estimated memory overhead per queued envelope, on top of its encoded size. */
const overheadBytes = 100

/**
 * Holds the envelopes that an endpoint hasn't acknowledged yet.
 *
 * Every envelope uses up a sequence number, even if it's dropped. In place of missing numbers, we send a `skip` that
 * says how many messages and broadcasts came before. The receiver compares those counts with its own to work out how
 * many it missed. The broadcast count covers the sender's whole lifetime, not just this queue, so it also reveals
 * broadcasts that were never queued for this receiver.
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

  /** @param total The combined size of all our queues, counting shared envelopes once. */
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

  /**
   * Frees the entries with sequence numbers below `number`, and returns whether anything new was acknowledged. Throws
   * if the ack covers envelopes that don't exist yet.
   */
  ack(number: number): boolean {
    if (number > this.nextNumber) throw new Error('the peer acknowledged more messages than it was sent')
    if (number <= this.ackedNumber) return false
    const firstKept = this.#entries.findIndex((entry) => entry.number >= number)
    const acked = this.#entries.splice(0, firstKept === -1 ? Infinity : firstKept)
    for (const entry of acked) this.drop(entry)
    this.#writtenEntries = Math.max(0, this.#writtenEntries - acked.length)
    this.ackedNumber = number
    return true
  }

  /** Rewinds for a new connection, resuming from the number that the receiver just acknowledged. */
  rewind(number: number): void {
    this.#writtenNumber = number
    this.#writtenEntries = 0
  }

  /** Returns the envelopes for the next frame, if any, and marks them as written. */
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
        // The newest envelopes were dropped, and more may follow. The receiver reports each skip as a separate gap, so
        // wait until it has acknowledged everything we've written, then cover them all with one skip.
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
