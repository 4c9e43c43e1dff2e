import { formatDuration } from '../../lib/pure/clock.js'
import type { Namespace } from '../../gossip/index.js'

/** A clock that differs from that of the cluster by more than this is wrong. */
export const clockToleranceMs = 5000
/** While the peers overrule a node, it asks them again at this interval, because NTP may correct their clocks. */
export const clockRefreshMs = 10_000

interface PeerTimes {
  /** Whether the offsets can be trusted. */
  isCurrent(): boolean
  /** The wall clock of each peer minus the monotonic clock of this node. */
  offsetsMs(): readonly number[]
}

/**
 * The time of jobs: the median of the wall clocks of the live nodes, so that no single clock decides. A node uses its own
 * clock unless that is wrong, because work that reads `Date.now()` must not find itself a few milliseconds early.
 */
export class ClusterClock {
  /** Whether the latest reading has overruled the clock of this node. */
  isOwnWrong = false
  /** The latest reading minus the monotonic clock. */
  #offsetMs: number | undefined

  constructor(
    private readonly node: Pick<Namespace, 'clock' | 'report'>,
    private readonly peers: PeerTimes,
  ) {}

  /** In Unix ms. Each reading also updates `isOwnWrong`, and reports when the clock of this node has become wrong. */
  nowMs(): number {
    const { monotonicMs, wallMs } = this.node.clock()
    const expectedMs = this.#offsetMs === undefined ? undefined : Math.round(monotonicMs + this.#offsetMs)
    // After a pause, the times of the peers are as old as the answers that have waited.
    if (!this.peers.isCurrent()) return expectedMs ?? Math.floor(wallMs)
    const { lowMs, highMs } = this.#medians(monotonicMs, wallMs)
    // An even number of clocks has two medians. The time that was valid before then decides, and a new node follows its peers.
    const agreedMs = Math.min(Math.max(expectedMs ?? (lowMs === wallMs ? highMs : lowMs), lowMs), highMs)
    const errorMs = Math.abs(wallMs - agreedMs)
    const wasWrong = this.isOwnWrong
    this.isOwnWrong = errorMs > clockToleranceMs
    const nowMs = this.isOwnWrong ? Math.round(agreedMs) : Math.floor(wallMs)
    this.#offsetMs = nowMs - monotonicMs
    if (this.isOwnWrong && !wasWrong) {
      const message = `the clock of this node is ${formatDuration(errorMs)} ${wallMs > agreedMs ? 'ahead of' : 'behind'} the cluster, so it follows the time of its peers: check its NTP`
      this.node.report({ kind: 'clock-skew', message })
    }
    return nowMs
  }

  /** Converts a reading of this node's monotonic clock. */
  unixMsAt(monotonicMs: number): number {
    return this.nowMs() - Math.round(this.node.clock().monotonicMs - monotonicMs)
  }

  /** Whether this time is more than a minute ahead of most clocks. */
  isInFuture(unixMs: number): boolean {
    const { monotonicMs, wallMs } = this.node.clock()
    return unixMs > this.#medians(monotonicMs, wallMs).highMs + 60_000
  }

  #medians(monotonicMs: number, wallMs: number): { readonly lowMs: number; readonly highMs: number } {
    const offsetsMs = this.peers.offsetsMs()
    const times = [wallMs, ...offsetsMs.map((offsetMs) => monotonicMs + offsetMs)].sort((a, b) => a - b)
    return { lowMs: times[(times.length - 1) >> 1] ?? wallMs, highMs: times[times.length >> 1] ?? wallMs }
  }
}
