import { filter, interval, type Observable, share } from 'rxjs'
import { formatDuration } from '../core/lib/clock.js'
import type { MapReplica } from '../shared-map/replica.js'

/** A clock that differs from that of the cluster by more than this is wrong. */
export const clockToleranceMs = 5000
const refreshIntervalMs = 10_000

/**
 * The time by which jobs are due: the median of the wall clocks of the live nodes, so that no single clock decides. A node uses its own
 * clock unless that is wrong, because work that reads `Date.now()` must not find itself a few milliseconds early.
 */
export class ClusterClock {
  /** Whether the latest reading has overruled the clock of this node. */
  isOwnWrong = false
  /** The latest reading minus the monotonic clock. */
  #offsetMs: number | undefined

  constructor(private readonly replica: MapReplica) {}

  /** In Unix ms. Each reading also updates `isOwnWrong`, and reports when the clock of this node has become wrong. */
  nowMs(): number {
    const { monotonicMs, wallMs } = this.replica.namespace.clock()
    const expectedMs = this.#offsetMs === undefined ? undefined : Math.round(monotonicMs + this.#offsetMs)
    // After a pause, the times of the peers are as old as the answers that have waited.
    if (!this.replica.isCurrent()) return expectedMs ?? Math.floor(wallMs)
    const { lowMs, highMs } = this.#medians(monotonicMs, wallMs)
    // An even number of clocks has two medians. The time that was valid before then decides, and a new node follows its peers.
    const agreedMs = Math.min(Math.max(expectedMs ?? (lowMs === wallMs ? highMs : lowMs), lowMs), highMs)
    const errorMs = Math.abs(wallMs - agreedMs)
    const wasWrong = this.isOwnWrong
    this.isOwnWrong = errorMs > clockToleranceMs
    const nowMs = this.isOwnWrong ? Math.round(agreedMs) : Math.floor(wallMs)
    this.#offsetMs = nowMs - monotonicMs
    if (this.isOwnWrong && !wasWrong) {
      const message = `the clock of this node is ${formatDuration(errorMs)} ${wallMs > agreedMs ? 'ahead of' : 'behind'} the cluster, so it prefers to leave jobs to its peers: check its NTP`
      this.replica.namespace.report({ kind: 'clock-skew', message })
    }
    return nowMs
  }

  /** Converts a reading of this node's monotonic clock. */
  unixMsAt(monotonicMs: number): number {
    return this.nowMs() - Math.round(this.replica.namespace.clock().monotonicMs - monotonicMs)
  }

  /** Whether this time is more than a minute ahead of most clocks. */
  isInFuture(unixMs: number): boolean {
    const { monotonicMs, wallMs } = this.replica.namespace.clock()
    return unixMs > this.#medians(monotonicMs, wallMs).highMs + 60_000
  }

  /** Asks each new peer for its time. While the peers overrule this node, it keeps asking, because NTP may correct their clocks. */
  askPeers$(): Observable<unknown> {
    const refresh$ = interval(refreshIntervalMs, this.replica.namespace.scheduler).pipe(
      filter(() => this.isOwnWrong),
      share(),
    )
    return this.replica.askClocks$(refresh$)
  }

  #medians(monotonicMs: number, wallMs: number): { readonly lowMs: number; readonly highMs: number } {
    const offsetsMs = [...this.replica.replicaSet.live.values()].flatMap(({ clockOffsetMs }) => clockOffsetMs ?? [])
    const times = [wallMs, ...offsetsMs.map((offsetMs) => monotonicMs + offsetMs)].sort((a, b) => a - b)
    return { lowMs: times[(times.length - 1) >> 1] ?? wallMs, highMs: times[times.length >> 1] ?? wallMs }
  }
}
