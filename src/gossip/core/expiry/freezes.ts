import { defer, merge, type Observable, tap } from 'rxjs'
import { type Instant, sleptMsBetween, suspendedMsBetween, uptimeMsOf } from '../../../lib/pure/clock.js'
import { perform } from '../../../lib/pure/operators.js'
import type { Merged } from '../replication/incoming-deltas.js'
import type { Sender } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'

/** How old the heartbeat that we know for a healthy peer may be, in rounds or heartbeats, whichever are longer. */
const staleRounds = 15

/** How long after a freeze we expect the wall clock to be set. Time services can poll over half an hour apart. */
const maxStepDelayMs = 3_600_000

/** A reply only counts as a sighting if its exchange began within this many heartbeats. */
const maxMoments = 4
const maxSightings = 8

/** How many heartbeats we watch a peer for before we trust its pace, and how many it may gain on us meanwhile. */
const minPaceHeartbeats = 4
const maxLeadHeartbeats = 2

type FreezeState = State<'own' | 'peers' | 'requests'>

/** Our clocks, our version and our latest exchange ID at one of our heartbeats. */
interface Moment extends Instant {
  readonly version: number
  readonly lastRequest: number
}

/** A peer's heartbeat, from a reply that it sent after `moment`. Any freeze that it doesn't include began later. */
interface Sighting {
  readonly peer: Sender
  readonly heartbeat: number
  readonly moment: Moment
}

/**
 * Counts a freeze toward the TTLs of the values that predate it, before the merged message can be answered.
 *
 * A hypervisor's freeze stops all our clocks, and the wall clock is set forward afterwards, so it looks like a clock
 * correction. But only after a freeze has a peer's heartbeat gained as much on our uptime as the wall clock has.
 */
export const noticeFreezes = (
  merged$: Observable<Merged>,
  heartbeats$: Observable<unknown>,
  state: FreezeState,
): Observable<Merged> =>
  defer(() => {
    const detector = new FreezeDetector(state)
    return merge(
      merged$.pipe(tap((merged) => detector.check(merged))),
      heartbeats$.pipe(perform(() => detector.tick())),
    )
  })

/** Compares our clocks with the heartbeats of the peers that we sighted recently. */
class FreezeDetector {
  #moments: readonly Moment[] = []
  /** The latest sighting of each peer that replied recently, oldest first. */
  #sightings: readonly Sighting[] = []
  /** The heartbeat from which we measure each peer's pace, and our uptime when the peer replied with it. */
  readonly #paceStarts = new WeakMap<Replica, { readonly heartbeat: number; readonly uptimeMs: number }>()
  readonly #staleMs: number
  /** The smallest gain that stale heartbeats can't explain. */
  readonly #minGainMs: number

  constructor(private readonly state: FreezeState) {
    this.#staleMs = staleRounds * Math.max(state.settings.roundIntervalMs, state.settings.heartbeatIntervalMs)
    this.#minGainMs = 2 * this.#staleMs
  }

  tick(): void {
    const { own, requests, now } = this.state
    const { monotonicMs, wallMs, sleptMs } = now
    const moment = { monotonicMs, wallMs, sleptMs, version: own.maxVersion, lastRequest: requests.last }
    this.#moments = [...this.#moments, moment].slice(-maxMoments)
  }

  check({ message, request }: Merged): void {
    if (message.type !== 'digest' && message.type !== 'reply') return
    const { own, journal } = this.state
    const before = this.#sightings.findLast((sighting) => this.#showsFreeze(sighting))?.moment
    if (before !== undefined) {
      const forMs = this.#stepMs(before)
      own.shortenLeases(forMs, before.version)
      journal.emit({ kind: 'frozen', forMs, afterMs: before.wallMs })
      this.#sightings = []
    }
    // A reply only brings its sender's heartbeat up to date if our digest listed the sender.
    if (message.type === 'reply' && request?.digest.rows.some(({ name }) => name === message.sender.name))
      this.#sight(message.sender, message.exchange)
  }

  #sight(peer: Sender, exchange: number): void {
    const moment = this.#moments.findLast(({ lastRequest }) => lastRequest < exchange)
    const heartbeat = this.#heartbeatOf(peer)
    if (moment === undefined || heartbeat === 0 || !this.#keepsPace(peer)) return
    if (this.#sightings.some((seen) => this.#awaitsStep(seen))) return
    const others = this.#sightings.filter(
      (seen) => seen.peer.name !== peer.name && this.#ageMs(seen.moment) < this.#minGainMs,
    )
    this.#sightings = [...others, { peer, heartbeat, moment }].slice(-maxSightings)
  }

  /** Whether a peer's heartbeats are no faster than ours. Otherwise, they gain on our uptime without any freeze. */
  #keepsPace({ name }: Sender): boolean {
    const { peers, now, settings } = this.state
    const replica = peers.get(name) as Replica
    const latest = { heartbeat: replica.heartbeat, uptimeMs: uptimeMsOf(now) }
    const start = this.#paceStarts.get(replica)
    if (start !== undefined) {
      const ours = (latest.uptimeMs - start.uptimeMs) / settings.heartbeatIntervalMs
      if (latest.heartbeat - start.heartbeat <= ours + maxLeadHeartbeats) return ours >= minPaceHeartbeats
    }
    this.#paceStarts.set(replica, latest)
    return false
  }

  /** Allows for a tenth on top of stale heartbeats, because a busy peer's heartbeats are late. */
  #showsFreeze(sighting: Sighting): boolean {
    const stepMs = this.#stepMs(sighting.moment)
    if (stepMs < this.#minGainMs) return false
    const gainMs = this.#gainMs(sighting)
    return gainMs > this.#minGainMs && Math.abs(gainMs - stepMs) < this.#staleMs + stepMs / 10
  }

  /** Whether we seem to have been frozen, but the wall clock has yet to confirm it. */
  #awaitsStep(sighting: Sighting): boolean {
    const { moment } = sighting
    return this.#gainMs(sighting) - this.#stepMs(moment) > this.#minGainMs && this.#ageMs(moment) < maxStepDelayMs
  }

  /** Returns how far the peer's heartbeat has gained on our uptime. */
  #gainMs({ peer, heartbeat, moment }: Sighting): number {
    return (this.#heartbeatOf(peer) - heartbeat) * this.state.settings.heartbeatIntervalMs - this.#ageMs(moment)
  }

  /** Returns how far the wall clock has been set forward. */
  #stepMs(since: Instant): number {
    return suspendedMsBetween(since, this.state.now) - sleptMsBetween(since, this.state.now)
  }

  #ageMs(moment: Instant): number {
    return uptimeMsOf(this.state.now) - uptimeMsOf(moment)
  }

  /** Returns 0 if we don't know that generation of the peer. */
  #heartbeatOf({ name, generation }: Sender): number {
    const replica = this.state.peers.get(name)
    return replica?.generation === generation ? replica.heartbeat : 0
  }
}
