import { uniqueBytes } from '../../lib/random.js'

/** A server's position for each sender: the sequence number of the last event it has received from that sender. */
export type VersionVector = Readonly<Record<string, number>>

const senderLength = 8
const randomSender = (): string => uniqueBytes(6).toString('base64url')
/**
 * How long we remember the position of a sender that we don't hear from. A session transfer compares positions, so they
 * must not expire while it's running. Each transfer starts with a sync that resets this timeout for every live sender,
 * so the timeout only has to outlast one transfer.
 */
const senderTtlMs = 45_000

/**
 * Assigns sequence numbers to our events, and tracks the last event we've received from each of the other servers.
 *
 * An event id is a sender id followed by a sequence number. Sender ids are random rather than based on node names. A
 * restarted process may reuse its name and starts counting again, so it would otherwise repeat earlier event ids.
 */
export class Positions {
  #sender = randomSender()
  readonly #bySender = new Map<string, { number: number; heardMs: number }>()
  #events = 0
  #localEvents = 0

  constructor(private readonly nowMs: () => number) {}

  get vector(): VersionVector {
    this.#forgetSilent()
    const others = [...this.#bySender].map(([sender, { number }]) => [sender, number] as const)
    return { [this.#sender]: this.#events, ...Object.fromEntries(others) }
  }

  /** Switches to a new sender id. Any events that we've already numbered then count as another server's. */
  renewSender(): void {
    if (this.#events > 0) this.advance(this.idOf())
    this.#sender = randomSender()
    this.#events = 0
  }

  /** Returns the id for one of our sequence numbers, by default the latest. */
  idOf(number = this.#events): string {
    return this.#sender + number.toString(36)
  }

  /**
   * Allocates an event id. Local-only events are counted separately, with negative numbers. Other servers never receive
   * them, so they must not advance our position.
   */
  nextId(isLocal: boolean): string {
    if (isLocal) this.#localEvents += 1
    else this.#events += 1
    return this.idOf(isLocal ? -this.#localEvents : this.#events)
  }

  /** Records an event id that another server sent, or reported as its latest. */
  advance(id: string): void {
    const sender = senderOf(id)
    const known = this.#bySender.get(sender)
    if (known === undefined) this.#forgetSilent()
    this.#bySender.set(sender, { number: Math.max(known?.number ?? 0, numberOf(id)), heardMs: this.nowMs() })
  }

  /** Returns the id of the last event we received from a sender. */
  lastIdOf(sender: string): string {
    return sender + (this.#bySender.get(sender)?.number ?? 0).toString(36)
  }

  /** Whether we've received the sender's events up to this id. */
  hasReached(id: string): boolean {
    return numberOf(this.lastIdOf(senderOf(id))) >= numberOf(id)
  }

  /** Removes a departed sender from the vector. */
  forget(sender: string): void {
    this.#bySender.delete(sender)
  }

  #forgetSilent(): void {
    const sinceMs = this.nowMs() - senderTtlMs
    for (const [sender, { heardMs }] of this.#bySender) if (heardMs < sinceMs) this.#bySender.delete(sender)
  }
}

export const senderOf = (id: string): string => id.slice(0, senderLength)
export const numberOf = (id: string): number => parseInt(id.slice(senderLength), 36)

/** Whether `vector` is behind `other` for any sender that appears in both. */
export const isBehind = (vector: VersionVector, other: VersionVector): boolean =>
  Object.entries(other).some(([sender, number]) => (vector[sender] ?? number) < number)

export const isAfter = (id: string, vector: VersionVector): boolean => numberOf(id) > (vector[senderOf(id)] ?? 0)
