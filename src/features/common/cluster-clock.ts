import { formatDuration, type Instant, uptimeMsOf } from '../../lib/pure/clock.js'
import type { Namespace } from '../../gossip/index.js'

/** How far a clock may differ from cluster time before we consider it wrong. */
export const clockToleranceMs = 5000
/** How often to poll our peers' clocks while we're using their time instead of ours, in case NTP has corrected them. */
export const clockRefreshMs = 10_000

interface PeerTimes {
  /** Whether the offsets can be trusted. */
  isCurrent(): boolean
  /** Returns each peer's wall clock as an offset from our uptime (see `uptimeMsOf`). */
  offsetsMs(): readonly number[]
}

/**
 * The clock that jobs run on. Cluster time is the median of the live nodes' wall clocks, so it doesn't depend on any
 * one of them.
 *
 * We use the local clock as long as it's close to cluster time. If we always used cluster time and it was slightly
 * ahead of ours, a job that reads `Date.now()` would appear to have started early.
 */
export class ClusterClock {
  /** Whether the latest reading found the local clock to be wrong and used cluster time instead. */
  isOwnWrong = false
  /** The latest reading minus our uptime. */
  #offsetMs: number | undefined

  constructor(
    private readonly node: Pick<Namespace, 'clock' | 'report'>,
    private readonly peers: PeerTimes,
  ) {}

  /** Returns the time in Unix ms. Also updates `isOwnWrong`, and reports `clock-skew` when that becomes true. */
  nowMs(): number {
    const now = this.node.clock()
    const { wallMs } = now
    const expectedMs = this.#offsetMs === undefined ? undefined : Math.round(uptimeMsOf(now) + this.#offsetMs)
    // After a pause, our peers' clocks would seem to be behind, because their responses have been sitting in a buffer.
    // Extrapolate from our previous reading instead.
    if (!this.peers.isCurrent()) return expectedMs ?? Math.floor(wallMs)
    const { lowMs, highMs } = this.#medians(now)
    // An even number of clocks has two medians. Between those two, pick the time that best matches our previous
    // reading. If this is our first reading, follow the peers.
    const agreedMs = Math.min(Math.max(expectedMs ?? (lowMs === wallMs ? highMs : lowMs), lowMs), highMs)
    const errorMs = Math.abs(wallMs - agreedMs)
    const wasWrong = this.isOwnWrong
    this.isOwnWrong = errorMs > clockToleranceMs
    const nowMs = this.isOwnWrong ? Math.round(agreedMs) : Math.floor(wallMs)
    this.#offsetMs = nowMs - uptimeMsOf(now)
    if (this.isOwnWrong && !wasWrong) {
      const message = `this node's clock is ${formatDuration(errorMs)} ${wallMs > agreedMs ? 'ahead of' : 'behind'} the cluster, so it is using its peers' time instead; check NTP on this machine`
      this.node.report({ kind: 'clock-skew', message })
    }
    return nowMs
  }

  /** Converts a local uptime to cluster time, in Unix ms. */
  unixMsAt(uptimeMs: number): number {
    return this.nowMs() - Math.round(uptimeMsOf(this.node.clock()) - uptimeMs)
  }

  /** Whether the given time is more than a minute ahead of most nodes' clocks. */
  isInFuture(unixMs: number): boolean {
    return unixMs > this.#medians(this.node.clock()).highMs + 60_000
  }

  #medians(now: Instant): { readonly lowMs: number; readonly highMs: number } {
    const { wallMs } = now
    const offsetsMs = this.peers.offsetsMs()
    const times = [wallMs, ...offsetsMs.map((offsetMs) => uptimeMsOf(now) + offsetMs)].sort((a, b) => a - b)
    return { lowMs: times[(times.length - 1) >> 1] ?? wallMs, highMs: times[times.length >> 1] ?? wallMs }
  }
}
