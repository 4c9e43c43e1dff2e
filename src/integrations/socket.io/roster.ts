import { Subject } from 'rxjs'
import { BoundedMap } from '../../core/lib/bounded-map.js'
import type { PeerName } from '../../index.js'

/** One process of a server. A later process may have the same name, and does not have the events of the earlier one. */
export interface ServerProcess {
  readonly peer: PeerName
  readonly generation: number
}

/** A server that has gone without a goodbye. */
export interface Absence extends ServerProcess {
  /** The id in its events, or its name if it has never answered. */
  readonly sender: string
  readonly remainingMs: number
  /** For how long it is still worth waiting for its return. */
  readonly waitMs: number
}

/** An absence, by the clock of this server. */
interface Absent extends ServerProcess {
  readonly untilMs: number
  readonly waitUntilMs: number
  /** It sends nothing more, so the doubt concerns only this server, which has missed its goodbye. */
  readonly hasLeft: boolean
}

/** Within this time an absent server returns, or `messages` reports a gap for it. */
const absenceMs = 45_000
/** A pause or an interruption of this length only delays events, so it only delays a recovery, too. */
export const returnMs = 20_000
/** Within this time after a peer has left, `messages` has its last events, or has reported them as missed. */
export const lastEventsMs = 4000
const maxRemembered = 1000

const idOf = ({ peer, generation }: ServerProcess): string => `${generation} ${peer}`

/**
 * Which servers are unaccounted for. They may have events that this server lacks, and no gap says so yet.
 *
 * A server that has failed may still emit, which concerns all servers, so they pass its absence on. Once it has left, each server
 * settles alone whether it has all its events.
 */
export class Roster {
  /** The live servers that have synced with this one. */
  readonly #present = new Map<
    PeerName,
    { readonly sender: string; readonly generation: number; readonly isLeaving: boolean }
  >()
  /** By sender. An absence is kept beyond its end, or the servers would hand it back and forth. */
  readonly #absent = new Map<string, Absent>()
  /** The senders that have said goodbye to this server. Another server's doubt about them does not matter here. */
  readonly #saidGoodbye = new BoundedMap<string, true>(maxRemembered)
  /** The processes that have left lately, with the time at which this server learned of it. */
  readonly #left = new Map<string, ServerProcess & { readonly atMs: number }>()
  readonly #missedGoodbyes = new Subject<string>()
  /** Emits the sender of an absent server that turns out to have left. */
  readonly missedGoodbyes$ = this.#missedGoodbyes.asObservable()

  constructor(private readonly nowMs: () => number) {}

  get absences(): Absence[] {
    return this.#absencesWhere(() => true)
  }

  /** Unlike `absences`, this is cheap enough for each event. */
  get isComplete(): boolean {
    return this.#absent.size === 0 || this.absences.length === 0
  }

  /** The absences that concern the other servers, too. Gossip does not show a new node the earlier failures. */
  get sharedAbsences(): Absence[] {
    return this.#absencesWhere(({ hasLeft }) => !hasLeft)
  }

  /** The processes that have left so lately that another server may still take them for absent. */
  get departures(): ServerProcess[] {
    const recent = [...this.#left.values()].filter(({ atMs }) => atMs + absenceMs > this.nowMs())
    return recent.map(({ peer, generation }) => ({ peer, generation }))
  }

  isLeaving(peer: PeerName): boolean {
    return this.#present.get(peer)?.isLeaving === true
  }

  synced({ peer, generation }: ServerProcess, sender: string, isLeaving: boolean): void {
    const before = this.#present.get(peer)
    if (before !== undefined && before.sender !== sender) this.gone({ peer, generation: before.generation }, 0)
    this.#present.set(peer, { sender, generation, isLeaving: isLeaving || this.isLeaving(peer) })
    for (const key of [sender, peer]) if (this.#absent.get(key)?.hasLeft === false) this.#absent.delete(key)
    // An earlier process of this name does not return.
    for (const [earlier, absent] of this.#absent) {
      if (absent.peer === peer && !absent.hasLeft) this.#absent.set(earlier, { ...absent, waitUntilMs: 0 })
    }
  }

  /** A server is no longer live. If it has synced, the generation that it has named then counts. */
  gone(process: ServerProcess, waitMs: number): void {
    const { peer } = process
    const { sender = peer, generation = process.generation, isLeaving = false } = this.#present.get(peer) ?? {}
    this.#present.delete(peer)
    if (isLeaving) this.#saidGoodbye.set(sender, true)
    else this.add({ sender, peer, generation, remainingMs: absenceMs, waitMs })
  }

  add({ sender, peer, generation, remainingMs, waitMs }: Absence): void {
    const present = this.#present.get(peer)
    const isPresent = present !== undefined && (sender === present.sender || sender === peer)
    const known = this.#absent.get(sender)
    if (isPresent || this.#saidGoodbye.has(sender) || known?.generation === generation) return
    const nowMs = this.nowMs()
    this.#absent.set(sender, {
      peer,
      generation,
      untilMs: nowMs + remainingMs,
      waitUntilMs: nowMs + waitMs,
      hasLeft: false,
    })
    this.#settleLeft()
  }

  /** Gossip or another server says that a process has left. */
  left({ peer, generation }: ServerProcess): void {
    const nowMs = this.nowMs()
    // Each server names a departure for `absenceMs` after it has learned of it, so it is remembered for longer.
    for (const [id, { atMs }] of this.#left) if (atMs + 4 * absenceMs < nowMs) this.#left.delete(id)
    if (this.#left.has(idOf({ peer, generation }))) return
    this.#left.set(idOf({ peer, generation }), { peer, generation, atMs: nowMs })
    this.#settleLeft()
  }

  /** Shortens the absence of each server that has left to the time in which its last events may still arrive. */
  #settleLeft(): void {
    const nowMs = this.nowMs()
    for (const [sender, absent] of this.#absent) {
      if (absent.hasLeft || absent.untilMs <= nowMs || !this.#left.has(idOf(absent))) continue
      this.#absent.set(sender, { ...absent, untilMs: nowMs + lastEventsMs, waitUntilMs: Infinity, hasLeft: true })
      this.#missedGoodbyes.next(sender)
    }
  }

  #absencesWhere(isWanted: (absent: Absent) => boolean): Absence[] {
    const nowMs = this.nowMs()
    for (const [sender, { untilMs }] of this.#absent) if (untilMs + absenceMs < nowMs) this.#absent.delete(sender)
    return [...this.#absent].flatMap(([sender, absent]) => {
      const { peer, generation, untilMs, waitUntilMs } = absent
      if (untilMs <= nowMs || !isWanted(absent)) return []
      return [{ sender, peer, generation, remainingMs: untilMs - nowMs, waitMs: Math.max(0, waitUntilMs - nowMs) }]
    })
  }
}
