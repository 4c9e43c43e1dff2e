import type { PeerName } from '../../index.js'

/** A server that has gone without a goodbye. */
export interface Absence {
  /** The id in its events, or its name if it has never answered. */
  readonly sender: string
  readonly peer: PeerName
  readonly remainingMs: number
}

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
    const all = [...this.#absent].map(([sender, { peer, untilMs }]) => ({
      sender,
      peer,
      remainingMs: untilMs - this.nowMs(),
    }))
    // An absence is kept beyond its end, or the servers would hand it back and forth.
    for (const { sender, remainingMs } of all) if (remainingMs < -absenceMs) this.#absent.delete(sender)
    return all.filter(({ remainingMs }) => remainingMs > 0)
  }

  isAbsent(peer: PeerName): boolean {
    return this.absences.some((absence) => absence.peer === peer)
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
    if (!isLeaving) this.add({ sender, peer, remainingMs: absenceMs })
  }

  /** Gossip does not show a new node the earlier failures, so the servers pass their absences on. */
  add({ sender, peer, remainingMs }: Absence): void {
    const isPresent = [peer, this.#present.get(peer)?.sender].includes(sender) && this.#present.has(peer)
    if (!isPresent && !this.#absent.has(sender)) this.#absent.set(sender, { peer, untilMs: this.nowMs() + remainingMs })
  }
}
