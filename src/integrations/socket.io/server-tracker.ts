import { Subject } from 'rxjs'
import type { PeerName } from '../../gossip/index.js'
import { numberOf, type Positions } from './positions.js'

/** Identifies a server process. A restarted server may reuse the name, but won't have its predecessor's events. */
export interface ServerProcess {
  readonly peer: PeerName
  readonly generation: number
  /** The sender id used in the server's events, or the server's name if it has never synced. */
  readonly sender: string
}

/**
 * A server that's no longer live but, as far as we know, hasn't left. It may have emitted events that no other server
 * has received.
 */
interface MissingServer extends ServerProcess {
  /** How much longer this server blocks recoveries. */
  readonly remainingMs: number
  /** How much longer recoveries wait for this server to return, instead of failing immediately. */
  readonly waitMs: number
}

interface Departure extends ServerProcess {
  /** The id of the server's last event. Unknown if no other server received its leave announcement. */
  readonly lastId?: string | undefined
  /** The time since the server started leaving. */
  readonly ageMs: number
}

// Local records store timestamps on our clock instead of durations.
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

/** How long a server counts as missing. After that, it has either returned or `messages` has reported a gap. */
const missingTtlMs = 45_000
/**
 * How long departures are remembered. This is long enough for a slow leave, plus the period afterwards in which other
 * servers may still consider the departed server missing.
 */
const departureTtlMs = 2 * missingTtlMs
/**
 * How long a recovery waits for a missing server. A pause or partition this short delays events but doesn't lose them.
 */
export const returnTimeoutMs = 20_000

/**
 * Accounts for events from servers that we can no longer sync with.
 *
 * Every sync response lists missing servers and recent departures. That's how we learn about processes that we never
 * met because we were paused, partitioned or not yet started. A missing server blocks all session recoveries, because
 * it may have undelivered events for any client. A departure includes the server's last event id, which tells us
 * whether we lost any events.
 */
export class ServerTracker {
  /** The live servers that have synced with this one. */
  readonly #live = new Map<PeerName, LiveRecord>()
  /**
   * `#missing` and `#departures` are keyed by sender id. Expired records are kept for a while as tombstones. Otherwise,
   * we'd accept the same record as new from a server where it hasn't quite expired yet, and the servers would keep
   * passing it back and forth.
   */
  readonly #missing = new Map<string, MissingRecord>()
  readonly #departures = new Map<string, DepartureRecord>()
  readonly #losses = new Subject<void>()
  #servingSinceMs = Infinity

  /** Emits when a server has left and we can't confirm that we received all its events. */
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

  /** Whether any server is missing. Unlike `missing`, this is cheap enough to check on every event. */
  get hasMissing(): boolean {
    return this.#missing.size > 0 && this.missing.length > 0
  }

  get departures(): Departure[] {
    const nowMs = this.nowMs()
    return [...this.#departures.values()]
      .map(({ process, lastId, leavingSinceMs }) => ({ ...process, lastId, ageMs: nowMs - leavingSinceMs }))
      .filter(({ ageMs }) => ageMs < departureTtlMs)
  }

  /** Records that we've started accepting clients. Their sessions don't need events from servers that left earlier. */
  startServing(): void {
    this.#servingSinceMs = this.nowMs()
  }

  recordSync(process: ServerProcess, isLeaving: boolean): void {
    const { peer, sender } = process
    if (this.#departures.has(sender)) return // a late message from a server that has left
    const before = this.#live.get(peer)?.process
    if (before !== undefined && before.sender !== sender) this.recordGone(before, { hasFailed: false })
    const leavingSinceMs = this.#live.get(peer)?.leavingSinceMs ?? (isLeaving ? this.nowMs() : undefined)
    this.#live.set(peer, { process, leavingSinceMs })
    this.#missing.delete(sender)
    this.#missing.delete(peer)
    this.stopWaitingFor(peer) // an earlier process with this name won't be back
    this.#removeTombstones()
  }

  /**
   * Records that a server is no longer live. A server that failed while leaving is treated as missing, since it may
   * still emit events and hold sessions.
   */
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

  /** Stops recoveries from waiting for a process that's known to have exited. */
  stopWaitingFor(peer: PeerName): void {
    for (const record of this.#missing.values()) if (record.process.peer === peer) record.waitUntilMs = this.nowMs()
  }

  /**
   * Records that a server has left. Does nothing if we still consider it live, because its last events may be in flight
   * and we'd wrongly count them as lost. Waiting is safe: a recovery needs a successful sync, and a sync needs a
   * response from every live server.
   */
  recordDeparture({ lastId, ageMs, ...process }: Departure): void {
    if (this.#isLive(process) || !this.#isNewDeparture(process, lastId)) return
    const leavingSinceMs = this.nowMs() - ageMs
    this.#departures.set(process.sender, { process, lastId, leavingSinceMs })
    for (const [sender, record] of this.#missing)
      if (isSameProcess(record.process, process)) this.#missing.delete(sender)

    const hasAllEvents = lastId !== undefined && this.positions.hasReached(lastId)
    // Session transfers fail if one server's position for a sender stays behind the other's. This sender is gone, so
    // we'd never catch up. Skip to its last event, or forget the sender if that event is unknown.
    if (lastId === undefined) this.positions.forget(process.sender)
    else this.positions.advance(lastId)
    if (!hasAllEvents && leavingSinceMs >= this.#servingSinceMs) this.#losses.next()
  }

  /**
   * Whether a departure tells us anything new. Servers can emit while leaving, so a peer may know of a later event than
   * we do.
   */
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

/**
 * Whether two records describe the same process. Prefers the sender id, which never changes, whereas a running process
 * can bump its generation. Compares generations only if a sender id is unknown, in which case `sender` holds the
 * server's name.
 */
const isSameProcess = (a: ServerProcess, b: ServerProcess): boolean => {
  if (a.peer !== b.peer) return false
  return a.sender === a.peer || b.sender === b.peer ? a.generation === b.generation : a.sender === b.sender
}
