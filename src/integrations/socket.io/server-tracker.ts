import { Subject } from 'rxjs'
import type { PeerName } from '../../gossip/index.js'
import { numberOf, type Positions } from './positions.js'

/** One process of a server. A later process may have the same name, and does not have the events of the earlier one. */
export interface ServerProcess {
  readonly peer: PeerName
  readonly generation: number
  /** The sender id in its events, or its name if it has never synced. */
  readonly sender: string
}

/** A server that is no longer live and is not known to have left. It may have emitted events that no other server has received. */
interface MissingServer extends ServerProcess {
  /** For how long it still prevents recoveries. */
  readonly remainingMs: number
  /** For how long a recovery still waits for its return, instead of failing at once. */
  readonly waitMs: number
}

interface Departure extends ServerProcess {
  /** The id of its last event. It is unknown if no server has received its leave announcement. */
  readonly lastId?: string | undefined
  /** The time since it began to leave. */
  readonly ageMs: number
}

// The local records have times of this server's clock in place of durations.
interface LiveRecord {
  readonly process: ServerProcess
  readonly leavingSinceMs: number | undefined
}

interface MissingRecord {
  readonly process: ServerProcess
  readonly untilMs: number
  waitUntilMs: number
}

interface DepartureRecord {
  readonly process: ServerProcess
  readonly lastId: string | undefined
  readonly leavingSinceMs: number
}

/** Within this time a missing server returns, or `messages` reports a gap for it. */
const missingTtlMs = 45_000
/** Covers a slow leave, and the time for which another server may then count the departed one as missing. */
const departureTtlMs = 2 * missingTtlMs
/** A pause or a partition of this length only delays events, so it only delays a recovery, too. */
export const returnTimeoutMs = 20_000

/**
 * Accounts for the events of the servers that a sync can no longer ask.
 *
 * Each sync response lists the missing servers and the recent departures. So a server also learns of the processes that it has never
 * met, because it was paused, cut off or not yet started. A missing server prevents all recoveries. A departure names the last event,
 * from which each server can tell whether it has lost any.
 */
export class ServerTracker {
  /** The live servers that have synced with this one. */
  readonly #live = new Map<PeerName, LiveRecord>()
  /** Both are keyed by sender. An expired record stays as a tombstone, or the servers would pass it back and forth. */
  readonly #missing = new Map<string, MissingRecord>()
  readonly #departures = new Map<string, DepartureRecord>()
  readonly #losses = new Subject<void>()
  #servingSinceMs = Infinity

  /** Emits when a server has left, and this one cannot show that it has received all its events. */
  readonly losses$ = this.#losses.asObservable()

  constructor(
    private readonly positions: Positions,
    private readonly nowMs: () => number,
  ) {}

  get missing(): MissingServer[] {
    const nowMs = this.nowMs()
    return [...this.#missing.values()]
      .filter(({ untilMs }) => untilMs > nowMs)
      .map(({ process, untilMs, waitUntilMs }) => ({
        ...process,
        remainingMs: untilMs - nowMs,
        waitMs: Math.max(0, waitUntilMs - nowMs),
      }))
  }

  /** Unlike `missing`, this is cheap enough for each event. */
  get hasMissing(): boolean {
    return this.#missing.size > 0 && this.missing.length > 0
  }

  get departures(): Departure[] {
    const nowMs = this.nowMs()
    return [...this.#departures.values()]
      .map(({ process, lastId, leavingSinceMs }) => ({ ...process, lastId, ageMs: nowMs - leavingSinceMs }))
      .filter(({ ageMs }) => ageMs < departureTtlMs)
  }

  /** This server admits clients from now on. Their sessions need no events of the servers that have left before. */
  startServing(): void {
    this.#servingSinceMs = this.nowMs()
  }

  recordSync(process: ServerProcess, isLeaving: boolean): void {
    const { peer, sender } = process
    if (this.#departures.has(sender)) return // the message was delayed
    const before = this.#live.get(peer)?.process
    if (before !== undefined && before.sender !== sender) this.recordGone(before, { hasFailed: false })
    const leavingSinceMs = this.#live.get(peer)?.leavingSinceMs ?? (isLeaving ? this.nowMs() : undefined)
    this.#live.set(peer, { process, leavingSinceMs })
    this.#missing.delete(sender)
    this.#missing.delete(peer)
    this.stopWaitingFor(peer) // an earlier process of this name does not return
    this.#removeTombstones()
  }

  /** A server is no longer live. If it has failed in the middle of its leave, it may still emit and hold sessions. */
  recordGone(server: ServerProcess, { hasFailed }: { readonly hasFailed: boolean }): void {
    const { process = server, leavingSinceMs } = this.#live.get(server.peer) ?? {}
    this.#live.delete(server.peer)
    if (leavingSinceMs === undefined || hasFailed) {
      this.recordMissing({ ...process, remainingMs: missingTtlMs, waitMs: returnTimeoutMs })
    } else {
      const lastId = this.positions.lastIdOf(process.sender)
      this.recordDeparture({ ...process, lastId, ageMs: this.nowMs() - leavingSinceMs })
    }
  }

  recordMissing({ remainingMs, waitMs, ...process }: MissingServer): void {
    if (this.#departureOf(process) !== undefined || this.#isLive(process)) return
    const nowMs = this.nowMs()
    const known = this.#missing.get(process.sender)
    if (known?.process.generation !== process.generation) {
      this.#missing.set(process.sender, { process, untilMs: nowMs + remainingMs, waitUntilMs: nowMs + waitMs })
    } else if (waitMs === 0) known.waitUntilMs = nowMs
  }

  /** The process has ended, so clients would wait for it in vain. */
  stopWaitingFor(peer: PeerName): void {
    for (const record of this.#missing.values()) if (record.process.peer === peer) record.waitUntilMs = this.nowMs()
  }

  /** Ignores a server that is still live here: its last events may be in flight, and no sync succeeds without its response. */
  recordDeparture({ lastId, ageMs, ...process }: Departure): void {
    if (this.#isLive(process) || !this.#isNewDeparture(process, lastId)) return
    const leavingSinceMs = this.nowMs() - ageMs
    this.#departures.set(process.sender, { process, lastId, leavingSinceMs })
    for (const [sender, record] of this.#missing)
      if (isSameProcess(record.process, process)) this.#missing.delete(sender)

    const hasAllEvents = lastId !== undefined && this.positions.hasReached(lastId)
    // A position that stayed behind would fail all later session transfers.
    if (lastId === undefined) this.positions.forget(process.sender)
    else this.positions.advance(lastId)
    if (!hasAllEvents && leavingSinceMs >= this.#servingSinceMs) this.#losses.next()
  }

  /** A server may emit while it leaves, so another server may know a later last event than this one. */
  #isNewDeparture(process: ServerProcess, lastId: string | undefined): boolean {
    const known = this.#departureOf(process)
    if (known === undefined) return true
    return known.lastId !== undefined && lastId !== undefined && numberOf(lastId) > numberOf(known.lastId)
  }

  #departureOf(process: ServerProcess): DepartureRecord | undefined {
    for (const record of this.#departures.values()) if (isSameProcess(record.process, process)) return record
    return undefined
  }

  #isLive(process: ServerProcess): boolean {
    const live = this.#live.get(process.peer)?.process
    return live !== undefined && (process.sender === live.sender || process.sender === process.peer)
  }

  #removeTombstones(): void {
    const nowMs = this.nowMs()
    for (const [sender, { untilMs }] of this.#missing) if (untilMs + missingTtlMs < nowMs) this.#missing.delete(sender)
    for (const [sender, { leavingSinceMs }] of this.#departures) {
      if (leavingSinceMs + 2 * departureTtlMs < nowMs) this.#departures.delete(sender)
    }
  }
}

/** A process may raise its generation, so the generation decides only if a sender id is unknown. */
const isSameProcess = (a: ServerProcess, b: ServerProcess): boolean => {
  if (a.peer !== b.peer) return false
  return a.sender === a.peer || b.sender === b.peer ? a.generation === b.generation : a.sender === b.sender
}
