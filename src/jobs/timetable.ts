import { Cron, CronDate } from 'croner'
import { BoundedMap } from '../core/lib/bounded-map.js'
import { ConfigError } from '../index.js'
import { messageOf, show } from '../lib/show.js'
import { formatDuration } from '../core/lib/clock.js'
import type { Replica } from '../shared-map/replica.js'

const minuteMs = 60_000
const dayMs = 86_400_000

/** A parsed expression takes 80 kB, so timetables share the latest ones and keep none. */
const parsed = new BoundedMap<string, Cron>(4)

const nextMatch = (expression: string, timezone: string, afterMs: number): number => {
  const key = `${timezone} ${expression}`
  const cron = parsed.get(key) ?? new Cron(expression, timezone === 'UTC' ? { utcOffset: 0 } : { timezone })
  parsed.set(key, cron)
  if (cron.getOnce() !== null) throw new Error('it is a date')
  return cron.nextRun(new Date(afterMs))?.getTime() ?? Infinity
}

/**
 * The times at which a scheduled job is due, in Unix ms.
 *
 * An expression without a wildcard in its time of day names fixed times, and each is due once on the days when the clocks change: a
 * repeated time at its first occurrence, and missing times at the moment of the change, 1 ms apart. Other expressions follow the clock.
 */
export class Timetable {
  readonly #hasFixedTimes: boolean
  /** A waiting job repeats its question, and time zones are slow. */
  #latest = { afterMs: NaN, nextMs: NaN }

  /** @throws `ConfigError` if the expression or the time zone is invalid, or the expression matches no time. */
  constructor(
    private readonly expression: string,
    private readonly timezone: string,
    private readonly catchUpMs: number,
  ) {
    const fields = expression.trim().split(/\s+/)
    this.#hasFixedTimes = timezone !== 'UTC' && !/[*?]|@hourly/i.test(fields.slice(0, fields.length > 5 ? 3 : 2).join())
    try {
      this.#offsetAt(0)
    } catch (cause) {
      const message = `option "timezone" must be an IANA name like "Europe/Berlin", not ${show(timezone)}`
      throw new ConfigError(message, { cause })
    }
    try {
      if (this.after(0) === Infinity) throw new Error('no day matches it')
    } catch (cause) {
      throw new ConfigError(`${show(expression)} is not a cron expression like "0 3 * * *": ${messageOf(cause)}`)
    }
  }

  /** The first time after `afterMs`, or `Infinity`. */
  after(afterMs: number): number {
    if (this.#latest.afterMs === afterMs) return this.#latest.nextMs
    const nextMs = this.#hasFixedTimes ? this.#nextFixed(afterMs) : nextMatch(this.expression, this.timezone, afterMs)
    this.#latest = { afterMs, nextMs }
    return nextMs
  }

  /** The run to start in place of the one that is due at `dueMs`: the newest that is more than `catchUpMs` late, if there is one. */
  catchUp(dueMs: number, nowMs: number): number {
    const limitMs = nowMs - this.catchUpMs
    let [newestMs, endMs] = [dueMs, limitMs]
    while (this.after(newestMs) < limitMs) {
      const middleMs = Math.floor((newestMs + endMs) / 2)
      const nextMs = this.after(middleMs - 1)
      if (nextMs < limitMs) newestMs = nextMs
      else endMs = middleMs
    }
    return newestMs
  }

  /** Matches local times as if they were UTC. It begins early enough to count all missing times of a change that has just happened. */
  #nextFixed(afterMs: number): number {
    let localMs = afterMs - 5000 + this.#offsetAt(afterMs - 5000)
    let nextMs = -Infinity
    while (nextMs <= afterMs) {
      localMs = nextMatch(this.expression, 'UTC', localMs)
      nextMs = localMs === Infinity ? Infinity : Math.max(this.#firstInstantOf(localMs), nextMs + 1)
    }
    return nextMs
  }

  /** When the clocks of the zone first show this time or a later one. */
  #firstInstantOf(localMs: number): number {
    let unixMs = localMs - Math.max(this.#offsetAt(localMs - dayMs), this.#offsetAt(localMs + dayMs))
    while (unixMs + this.#offsetAt(unixMs) < localMs) {
      unixMs = Math.min(unixMs - (unixMs % minuteMs) + minuteMs, localMs - this.#offsetAt(unixMs))
    }
    return unixMs
  }

  #offsetAt(unixMs: number): number {
    const { year, month, day, hour, minute, second, ms } = new CronDate(new Date(unixMs), this.timezone)
    return Date.UTC(year, month, day, hour, minute, second, ms) - unixMs
  }
}

/** A clock that differs from that of the cluster by more than this is wrong. */
export const clockToleranceMs = 5000

/**
 * The time by which jobs are due: the median of the wall clocks of the live nodes, so that no single clock decides. A node uses its own
 * clock unless that is wrong, because work that reads `Date.now()` must not find itself a few milliseconds early.
 */
export class ClusterClock {
  /** Whether the latest reading has overruled the clock of this node. */
  isOwnWrong = false
  /** The latest reading minus the monotonic clock. */
  #offsetMs: number | undefined

  constructor(private readonly replica: Replica) {}

  /** In Unix ms. */
  nowMs(): number {
    const { monotonicMs, wallMs } = this.replica.space.clock()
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
      this.replica.space.report({ kind: 'job-clock', message })
    }
    return nowMs
  }

  /** Whether this time is more than a minute ahead of most clocks. */
  isInFuture(unixMs: number): boolean {
    const { monotonicMs, wallMs } = this.replica.space.clock()
    return unixMs > this.#medians(monotonicMs, wallMs).highMs + 60_000
  }

  #medians(monotonicMs: number, wallMs: number): { readonly lowMs: number; readonly highMs: number } {
    const offsetsMs = [...this.replica.holders.live.values()].flatMap(({ clockOffsetMs }) => clockOffsetMs ?? [])
    const times = [wallMs, ...offsetsMs.map((offsetMs) => monotonicMs + offsetMs)].sort((a, b) => a - b)
    return { lowMs: times[(times.length - 1) >> 1] ?? wallMs, highMs: times[times.length >> 1] ?? wallMs }
  }
}
