import { entryBytesOf } from '../state/maps/entry.js'
import type { Delta, PeerName } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { maxWindowBytes } from '../state/tuning.js'

/** How many bytes we keep. This is enough for one full flow-control window, plus another for a writer's final pushes. */
const maxBytes = 2 * maxWindowBytes

/** How many rounds we keep a delta. That's enough to find out that its writer has crashed. */
const keptRounds = 10

/** How many rounds we give live peers to supply a crashed writer's entries, since they know the exact deadlines. */
const refetchRounds = 3

interface Postponed {
  readonly bytes: number
  /** When the pause began, on the monotonic clock. */
  readonly queuedMs: number
  /** When we read the delta, in awake time. */
  readonly readMs: number
}

/**
 * Keeps deltas that were queued during a pause. If their writer turns out to have left or crashed, we can't ask it for
 * the truncated entries, so we merge these deltas instead. A goodbye message is no substitute: for a large map, it only
 * repeats the last few writes.
 */
export class PostponedWrites {
  /** The untruncated deltas, oldest first. */
  readonly #kept = new Map<Delta, Postponed>()
  /** The same deltas by writer, so that looking for a crashed writer's doesn't scan the rest. */
  readonly #byWriter = new Map<PeerName, Set<Delta>>()
  #bytes = 0

  constructor(private readonly state: State<'peers' | 'health'>) {}

  get isEmpty(): boolean {
    return this.#kept.size === 0
  }

  keep(delta: Delta): void {
    if (delta.entries.length === 0 || this.#kept.has(delta)) return
    const { sizes, health, now } = this.state
    const bytes = sizes.deltaHeader(delta) + entryBytesOf([delta])
    this.#kept.set(delta, { bytes, queuedMs: health.pausedSinceMs, readMs: now.awakeMs })
    this.#byWriter.getOrInsertComputed(delta.name, () => new Set()).add(delta)
    this.#bytes += bytes
  }

  /** Drops the deltas that are too old, and the oldest ones that exceed `maxBytes`. */
  trim(): void {
    const { now, settings } = this.state
    for (const [delta, { readMs }] of this.#kept) {
      if (this.#bytes <= maxBytes && now.awakeMs - readMs < keptRounds * settings.roundIntervalMs) return
      this.#drop(delta)
    }
  }

  /** Removes and returns the deltas that came before a writer's goodbye. */
  takeBefore({ name, generation }: Delta): Delta[] {
    const taken = [...(this.#byWriter.get(name) ?? [])].filter((delta) => delta.generation === generation)
    for (const delta of taken) this.#drop(delta)
    return taken
  }

  /**
   * Removes and returns the deltas of crashed writers that no peer has supplied, with their TTLs counted from the start
   * of the pause. A writer that's merely silent doesn't count: if it recovered, we'd expire its leases early.
   */
  takeOrphans(): Delta[] {
    const { peers, now, settings } = this.state
    const waitMs = peers.live.size > 0 ? refetchRounds * settings.roundIntervalMs : 0
    const orphans: Delta[] = []
    for (const { name, generation, maxVersion, liveness } of this.#failedCandidates()) {
      if (!liveness.isPortClosed) continue
      for (const delta of this.#byWriter.get(name) ?? []) {
        const { queuedMs, readMs } = this.#kept.get(delta) as Postponed
        if (now.awakeMs - readMs < waitMs) break
        this.#drop(delta)
        if (delta.generation === generation && delta.toVersion > maxVersion)
          orphans.push(agedBy(delta, now.monotonicMs - queuedMs))
      }
    }
    // Deltas from different connections may be out of order, and one that leaves a gap would be ignored.
    return orphans.sort((a, b) => a.fromVersion - b.fromVersion)
  }

  /** Returns at least the failed peers whose deltas we keep. This runs on every step, so it scans the shorter list. */
  #failedCandidates(): Iterable<Replica> {
    const { peers } = this.state
    if (peers.failed.size <= this.#byWriter.size) return peers.failed
    return Array.from(this.#byWriter.keys(), (name) => peers.get(name)).filter(
      (peer): peer is Replica => peer?.status === 'failed',
    )
  }

  #drop(delta: Delta): void {
    this.#bytes -= this.#kept.get(delta)?.bytes ?? 0
    this.#kept.delete(delta)
    const ofWriter = this.#byWriter.get(delta.name)
    ofWriter?.delete(delta)
    if (ofWriter?.size === 0) this.#byWriter.delete(delta.name)
  }
}

const agedBy = (delta: Delta, ageMs: number): Delta => ({
  ...delta,
  entries: delta.entries.map((entry) => {
    if (entry.kind !== 'set') return entry
    const remainingMs = entry.remainingMs - ageMs
    return remainingMs > 0 ? { ...entry, remainingMs } : { ...entry, kind: 'expired', value: null, remainingMs: 0 }
  }),
})
