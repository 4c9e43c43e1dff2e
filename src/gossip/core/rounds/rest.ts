import { pickSome } from '../../../lib/pure/random.js'
import type { PeerName } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { stableDigestBytes } from '../state/tuning.js'

/** A node rests after this many rounds with no status changes. That's long enough to repair any lost rumors. */
const roundsUntilRest = 16

/**
 * The longest that a resting node goes without an exchange, in rounds. It bounds the wait for a missed push. It also
 * spreads our exchanges evenly, so that some neighbor is always about to probe us.
 */
const maxIntervalRounds = 1.2

/**
 * One contact in this many goes to a random peer instead of a neighbor. Our neighbors may have no room for some peer's
 * state, so we must eventually gossip with every member.
 */
const contactsPerStranger = 32

type RestState = State<'peers' | 'budget'>

/**
 * Halves the exchanges while membership is stable. Writes don't disturb the rest, because pushes spread them.
 *
 * A resting node gossips round-robin with its neighbors on the ring (SWIM, section 4.3). With n neighbors, each is due
 * n rounds after our last exchange with it. Neighbors are mutual and an exchange updates both sides, so it counts for
 * both sides. A dead peer doesn't start any, so its neighbors still probe it once per round between them.
 */
export class Rest {
  /** When our last exchange with each neighbor started, in awake time. Only lists those we've dialled during this rest. */
  readonly #exchangedMs = new Map<PeerName, number>()
  #neighbors: readonly Replica[] = []

  constructor(private readonly state: RestState) {}

  /** The time from a round to the next one, before jitter. It's stretched a little while no neighbor is due. */
  get roundIntervalMs(): number {
    const usualMs = this.state.settings.roundIntervalMs
    if (this.#neighbors.length === 0) return usualMs
    return Math.round(Math.max(usualMs, Math.min(maxIntervalRounds * usualMs, this.#dueInMs)))
  }

  /** Whether a neighbor is due, to the nearest round. */
  get isNeighborDue(): boolean {
    return this.#dueInMs <= this.state.settings.roundIntervalMs / 2
  }

  /** Starts or ends the rest. Call it at the start of each round. */
  update(): void {
    const { peers, settings } = this.state
    const isAtRest = mayRest(this.state)
    // The ring can change between two resting rounds if we were paused in between.
    this.#neighbors = isAtRest ? peers.ring.neighbors(settings.partners) : []
    if (isAtRest === peers.isAtRest) return
    peers.restedUntilMs = isAtRest ? Infinity : this.state.now.awakeMs
    this.#exchangedMs.clear()
  }

  /** Returns the neighbor that has waited longest and counts an exchange with it, or occasionally any live peer. */
  nextContact(): Replica[] {
    const { peers, now, random } = this.state
    const hasStrangers = peers.live.size > this.#neighbors.length
    if (hasStrangers && random() < 1 / contactsPerStranger) return peers.live.pick(random, 1)
    const oldestMs = this.#oldestMs
    const oldest = this.#neighbors.filter((peer) => this.#lastMs(peer) === oldestMs)
    const next = pickSome(random, oldest, 1)
    for (const { name } of next) this.#exchangedMs.set(name, now.awakeMs)
    return next
  }

  /**
   * Counts an exchange that a peer started, and returns whether it did. We must have dialled the peer first: a closed
   * connection is an early sign of a crash, and only the dialling side is told about it.
   */
  tryCountVisit(name: PeerName): boolean {
    if (!this.#exchangedMs.has(name)) return false
    this.#exchangedMs.set(name, this.state.now.awakeMs)
    return true
  }

  get #dueInMs(): number {
    const { now, settings } = this.state
    return this.#oldestMs + this.#neighbors.length * settings.roundIntervalMs - now.awakeMs
  }

  get #oldestMs(): number {
    return Math.min(...this.#neighbors.map((peer) => this.#lastMs(peer)))
  }

  #lastMs({ name }: Replica): number {
    return this.#exchangedMs.get(name) ?? -Infinity
  }
}

const mayRest = ({ now, peers, settings, budget }: RestState): boolean =>
  // These settings ask rounds to do more than repair missed pushes.
  settings.fanout === 1 &&
  settings.rumorFanout > 0 &&
  settings.partners > 0 &&
  // With half as many exchanges, each digest needs room for twice as many heartbeats.
  budget.digestBytes >= 2 * stableDigestBytes &&
  now.monotonicMs - peers.regroupedMs > roundsUntilRest * settings.roundIntervalMs &&
  // A false alarm may mean a broken link. Unlike partners, neighbors can't be replaced.
  !peers.live.values().some(({ liveness }) => liveness.falseAlarms?.isActive(now.awakeMs) === true)
