import type { Skip } from './envelope.js'
import { bytesOf, encode, type EncodedEnvelope, fullFrameBytes } from './frame.js'

/**
 * An encoded envelope. For a broadcast, all peers' queues share the same object. `overheadBytes` has to cover every
 * field.
 */
export interface OutgoingEnvelope extends EncodedEnvelope {
  /** A `multicast` is a message for a list of peers. */
  readonly kind: 'message' | 'multicast' | 'broadcast' | 'call'
  /** The message's topic, or `undefined` for call envelopes. */
  readonly topic: string | undefined
  /** How many queues hold this envelope. */
  refCount: number
  /** Only present if the envelope starts a call. */
  entry?: QueueEntry
  /** Only present if the envelope is a `cancel` or a `reset`. */
  givesUp?: true
}

/** Lets a caller withdraw the envelope that starts its call. */
export interface QueueEntry {
  readonly queue: SendQueue
  readonly index: number
  /** If false, the peer definitely hasn't seen the envelope. */
  wasWritten: boolean
}

type Position = { -readonly [K in Exclude<keyof Skip, 'kind'>]: number }

/** A slot's position. `index` counts all the slots that the queue has ever had. */
interface Cursor extends Position {
  index: number
}

/** An envelope, a jump over envelopes that were never queued, or `undefined` for a withdrawn call. */
type Slot = OutgoingEnvelope | Skip | undefined

/** The memory that a queued envelope takes on top of its encoded size, including its slot in one queue. */
export const overheadBytes = 100
const slotBytes = 8

/**
 * Holds the envelopes that an endpoint hasn't acknowledged yet.
 *
 * Every envelope uses up a sequence number, even if it's dropped. In place of missing numbers, we send a `skip` that
 * says how many messages and broadcasts came before. The receiver compares those counts with its own to work out how
 * many it missed. The broadcast count covers the sender's whole lifetime, not just this queue, so it also reveals
 * broadcasts that were never queued for this receiver.
 *
 * Slots don't store their positions, so a broadcast costs each queue only one pointer. Cursors count their way through
 * the slots instead.
 */
export class SendQueue {
  bytes = 0
  ackedNumber = 0
  #slots: Slot[] = []
  /** The index of `#slots[0]`. */
  #firstIndex = 0
  /** The position that the next envelope will get. */
  readonly #next: Position = { number: 0, messagesBefore: 0, broadcastsBefore: 0 }
  /** The sequence number after the last slot. */
  #endNumber = 0
  #unacked: Cursor = { ...this.#next, index: 0 }
  #unwritten: Cursor = { ...this.#unacked }
  /** The number that the receiver expects next on the current connection. */
  #writtenNumber = 0

  /** @param total The combined size of all our queues, counting shared envelopes once. */
  constructor(private readonly total: { bytes: number }) {}

  get nextNumber(): number {
    return this.#next.number
  }

  get isFullyAcked(): boolean {
    return this.ackedNumber === this.nextNumber
  }

  /** The ack that covers everything that the peer still needs. It doesn't need calls that have ended. */
  get neededNumber(): number {
    if (this.#endNumber < this.nextNumber) return this.nextNumber
    const endedCalls = this.#slots.length - 1 - this.#slots.findLastIndex((slot) => slot !== undefined)
    return Math.max(this.ackedNumber, this.nextNumber - endedCalls)
  }

  /**
   * Whether anything is left to deliver to a peer whose calls have all ended. That excludes the call envelopes that we've
   * written, and the news that envelopes were dropped or calls were given up.
   */
  get hasPayload(): boolean {
    const written = this.#unwritten.index - this.#firstIndex
    return this.#slots.some(
      (slot, i) => isEnvelope(slot) && slot.givesUp !== true && (slot.kind !== 'call' || i >= written),
    )
  }

  add(outgoing: OutgoingEnvelope): void {
    if (this.#endNumber < this.nextNumber) this.#slots.push({ kind: 'skip', ...this.#next })
    this.#slots.push(outgoing)
    this.count(outgoing.kind)
    this.#endNumber = this.nextNumber
    const bytes = bytesOf(outgoing) + overheadBytes
    this.bytes += bytes
    this.total.bytes += outgoing.refCount === 0 ? bytes : slotBytes
    outgoing.refCount += 1
  }

  /** Adds the envelope that starts a call. */
  addCall(outgoing: OutgoingEnvelope): QueueEntry {
    this.add(outgoing)
    outgoing.entry = { queue: this, index: this.#endIndex - 1, wasWritten: false }
    return outgoing.entry
  }

  /** Assigns the next sequence numbers to envelopes. If they are not also queued, the receiver sees a gap. */
  count(kind: OutgoingEnvelope['kind'], envelopes = 1): void {
    countIn(this.#next, kind, envelopes)
  }

  /** Records a gap if the sender has made more broadcasts than this queue has counted. */
  catchUp(broadcasts: number): void {
    if (broadcasts <= this.#next.broadcastsBefore) return
    this.#next.number += 1
    this.#next.broadcastsBefore = broadcasts
  }

  /** Frees a call's envelope, so that it is never written again. Its slot counts until it's acknowledged. */
  drop({ index }: QueueEntry): void {
    if (index < this.#unacked.index) return
    this.#free(index)
    this.bytes += slotBytes
    this.total.bytes += slotBytes
  }

  dropAll(): OutgoingEnvelope[] {
    const envelopes = this.#slots.filter(isEnvelope)
    this.#freeBefore(Infinity)
    return envelopes
  }

  /**
   * Frees the entries with sequence numbers below `number`, and returns whether anything new was acknowledged. Throws
   * if the ack covers envelopes that don't exist yet.
   */
  ack(number: number): boolean {
    if (number > this.nextNumber) throw new Error('the peer acknowledged more messages than it was sent')
    if (number <= this.ackedNumber) return false
    this.#freeBefore(number)
    this.ackedNumber = number
    return true
  }

  /** Rewinds for a new connection, resuming from the number that the receiver just acknowledged. */
  rewind(number: number): void {
    this.#writtenNumber = number
    this.#unwritten = { ...this.#unacked }
  }

  /** Returns the envelopes for the next frame, if any, and marks them as written. */
  nextFrame(): EncodedEnvelope[] {
    const frame: EncodedEnvelope[] = []
    const cursor = this.#unwritten
    let bytes = 0
    const push = (encoded: EncodedEnvelope, nextNumber: number): void => {
      frame.push(encoded)
      bytes += bytesOf(encoded) + ','.length
      this.#writtenNumber = nextNumber
    }
    while (this.#writtenNumber < this.nextNumber && bytes < fullFrameBytes) {
      if (cursor.index === this.#endIndex) {
        // The newest envelopes were dropped, and more may follow. The receiver reports each skip as a separate gap, so
        // wait until it has acknowledged everything we've written, then cover them all with one skip.
        if (this.#writtenNumber <= this.ackedNumber) push(skipTo(this.#next), this.nextNumber)
        break
      }
      const slot = this.#slots[cursor.index - this.#firstIndex]
      if (slot !== undefined && slot.kind !== 'skip') {
        if (cursor.number > this.#writtenNumber) push(skipTo(cursor), cursor.number)
        push(slot, cursor.number + 1)
        if (slot.entry !== undefined) slot.entry.wasWritten = true
      }
      advance(cursor, slot)
    }
    return frame
  }

  get #endIndex(): number {
    return this.#firstIndex + this.#slots.length
  }

  #freeBefore(number: number): void {
    const cursor = this.#unacked
    while (cursor.index < this.#endIndex && cursor.number < number) advance(cursor, this.#free(cursor.index))
    if (this.#unwritten.index < cursor.index) this.#unwritten = { ...cursor }
    // Moving the remaining slots after every ack would take quadratic time.
    const freed = cursor.index - this.#firstIndex
    if (2 * freed < this.#slots.length) return
    this.#slots = this.#slots.slice(freed)
    this.#firstIndex = cursor.index
  }

  /** Empties a slot, and returns what it held. */
  #free(index: number): Slot {
    const slot = this.#slots[index - this.#firstIndex]
    this.#slots[index - this.#firstIndex] = undefined
    if (slot?.kind === 'skip') return slot
    const bytes = slot === undefined ? slotBytes : bytesOf(slot) + overheadBytes
    if (slot !== undefined) slot.refCount -= 1
    this.bytes -= bytes
    this.total.bytes -= slot?.refCount === 0 ? bytes : slotBytes
    return slot
  }
}

const isEnvelope = (slot: Slot): slot is OutgoingEnvelope => slot !== undefined && slot.kind !== 'skip'

const countIn = (position: Position, kind: OutgoingEnvelope['kind'], envelopes: number): void => {
  position.number += envelopes
  if (kind === 'broadcast') position.broadcastsBefore += envelopes
  else if (kind !== 'call') position.messagesBefore += envelopes
}

const advance = (cursor: Cursor, slot: Slot): void => {
  cursor.index += 1
  if (slot?.kind !== 'skip') return countIn(cursor, slot?.kind ?? 'call', 1)
  cursor.number = slot.number
  cursor.messagesBefore = slot.messagesBefore
  cursor.broadcastsBefore = slot.broadcastsBefore
}

const skipTo = ({ number, messagesBefore, broadcastsBefore }: Position): EncodedEnvelope =>
  encode({ kind: 'skip', number, messagesBefore, broadcastsBefore })
