/** For each sender, the sequence number of the last event that a server has received: its position. */
export type VersionVector = Readonly<Record<string, number>>

const senderLength = 8
/** Longer than a session transfer takes. A transfer begins with a sync, which refreshes the position of each running sender. */
const senderTtlMs = 45_000

/**
 * Numbers the events of this server, and tracks how far it has read those of the others.
 *
 * The id of an event is the id of its sender and a sequence number. A sender's id is random, because a later process may have the same name.
 */
export class Positions {
  readonly #sender = Buffer.from(crypto.getRandomValues(new Uint8Array(6))).toString('base64url')
  readonly #bySender = new Map<string, { number: number; heardMs: number }>()
  #events = 0
  #localEvents = 0

  constructor(private readonly nowMs: () => number) {}

  get vector(): VersionVector {
    this.#forgetSilent()
    const others = [...this.#bySender].map(([sender, { number }]) => [sender, number] as const)
    return { [this.#sender]: this.#events, ...Object.fromEntries(others) }
  }

  /** The id of this server's event with this number. By default that is the last one. */
  idOf(number = this.#events): string {
    return this.#sender + number.toString(36)
  }

  /** An event that stays on this server gets a negative number, which no position counts. */
  nextId(isLocal: boolean): string {
    if (isLocal) this.#localEvents += 1
    else this.#events += 1
    return this.idOf(isLocal ? -this.#localEvents : this.#events)
  }

  /** Another server has sent the event with this id, or has named it as its last one. */
  advance(id: string): void {
    const sender = senderOf(id)
    const known = this.#bySender.get(sender)
    if (known === undefined) this.#forgetSilent()
    this.#bySender.set(sender, { number: Math.max(known?.number ?? 0, numberOf(id)), heardMs: this.nowMs() })
  }

  /** The id of the last event that this server has received from another one. */
  lastIdOf(sender: string): string {
    return sender + (this.#bySender.get(sender)?.number ?? 0).toString(36)
  }

  /** Whether this server has received the events of another one up to this id. */
  hasReached(id: string): boolean {
    return numberOf(this.lastIdOf(senderOf(id))) >= numberOf(id)
  }

  /** Removes a sender that has left from the vector. */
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

/** Whether `vector` has a lower number than `other` for one of their common senders. */
export const isBehind = (vector: VersionVector, other: VersionVector): boolean =>
  Object.entries(other).some(([sender, number]) => (vector[sender] ?? number) < number)

export const isAfter = (id: string, vector: VersionVector): boolean => numberOf(id) > (vector[senderOf(id)] ?? 0)
