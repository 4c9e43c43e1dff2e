import type { PeerName } from '../../index.js'

/** For each sender, the number of the last event that a server has read. */
export type Vector = readonly (readonly [sender: string, number: number])[]

const senderLength = 8
/** Longer than a session takes to move. A move begins with a sync, in which each sender that still runs names its number again. */
const memoryMs = 45_000

/**
 * Numbers the events of this server, and tracks how far it has read those of the others.
 *
 * The id of an event is the id of its sender and its number. A sender's id is random, because a later process may have the same name.
 */
export class Positions {
  readonly #sender = Buffer.from(crypto.getRandomValues(new Uint8Array(6))).toString('base64url')
  readonly #bySender = new Map<string, { number: number; heardMs: number }>()
  #events = 0
  #localEvents = 0

  constructor(private readonly nowMs: () => number) {}

  get vector(): Vector {
    this.#forgetSilent()
    return [[this.#sender, this.#events], ...[...this.#bySender].map(([id, { number }]) => [id, number] as const)]
  }

  /** The id of this server's event with this number. By default that is the last one. */
  idOf(number = this.#events): string {
    return this.#sender + number.toString(36)
  }

  /** An event that stays on this server gets a negative number, which no position counts. */
  nextId(isLocal: boolean): string {
    return this.idOf(isLocal ? --this.#localEvents : ++this.#events)
  }

  /** Another server has sent the event with this id, or has named it as its last one. */
  advance(id: string): void {
    const sender = senderOf(id)
    const known = this.#bySender.get(sender)
    if (known === undefined) this.#forgetSilent()
    this.#bySender.set(sender, { number: Math.max(known?.number ?? 0, numberOf(id)), heardMs: this.nowMs() })
  }

  #forgetSilent(): void {
    const sinceMs = this.nowMs() - memoryMs
    for (const [sender, { heardMs }] of this.#bySender) if (heardMs < sinceMs) this.#bySender.delete(sender)
  }
}

export const senderOf = (id: string): string => id.slice(0, senderLength)
const numberOf = (id: string): number => parseInt(id.slice(senderLength), 36)

/** Whether `vector` has a lower number than `other` for one of their common senders. */
export const isBehind = (vector: Vector, other: Vector): boolean => {
  const numbers = new Map(vector)
  return other.some(([sender, number]) => (numbers.get(sender) ?? number) < number)
}

/** Returns a test for the events that come after a vector. */
export const isAfter = (vector: Vector): ((event: { readonly id: string }) => boolean) => {
  const numbers = new Map(vector)
  return ({ id }) => numberOf(id) > (numbers.get(senderOf(id)) ?? 0)
}

/** A server that has gone without a goodbye. `sender` is the id in its events, or its name if it has never answered. */
export type Absence = readonly [sender: string, peer: PeerName, remainingMs: number]

/** Within this time an absent server returns, or `messages` reports a gap for it. */
const absenceMs = 45_000

/** Which servers are unaccounted for. They may have events that this server lacks, and no gap says so yet. */
export class Roster {
  /** The live servers that have synced with this one. */
  readonly #present = new Map<PeerName, { readonly sender: string; readonly isLeaving: boolean }>()
  /** By sender, because a later process of the same name does not have the events. */
  readonly #absent = new Map<string, { readonly peer: PeerName; readonly untilMs: number }>()

  constructor(private readonly nowMs: () => number) {}

  get absences(): Absence[] {
    const all = [...this.#absent].map(([sender, { peer, untilMs }]) => [sender, peer, untilMs - this.nowMs()] as const)
    // An absence is kept beyond its end, or the servers would hand it back and forth.
    for (const [sender, , remainingMs] of all) if (remainingMs < -absenceMs) this.#absent.delete(sender)
    return all.filter(([, , remainingMs]) => remainingMs > 0)
  }

  isLeaving(peer: PeerName): boolean {
    return this.#present.get(peer)?.isLeaving === true
  }

  synced(peer: PeerName, sender: string, isLeaving: boolean): void {
    if ((this.#present.get(peer)?.sender ?? sender) !== sender) this.gone(peer)
    this.#present.set(peer, { sender, isLeaving: isLeaving || this.isLeaving(peer) })
    for (const key of [sender, peer]) this.#absent.delete(key)
  }

  gone(peer: PeerName): void {
    const { sender = peer, isLeaving = false } = this.#present.get(peer) ?? {}
    this.#present.delete(peer)
    if (!isLeaving) this.add([sender, peer, absenceMs])
  }

  /** Gossip does not show a new node the earlier failures, so the servers pass their absences on. */
  add([sender, peer, remainingMs]: Absence): void {
    const isPresent = [peer, this.#present.get(peer)?.sender].includes(sender) && this.#present.has(peer)
    if (!isPresent && !this.#absent.has(sender)) this.#absent.set(sender, { peer, untilMs: this.nowMs() + remainingMs })
  }
}
