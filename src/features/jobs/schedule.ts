import { Cron, CronDate } from 'croner'
import { BoundedMap } from '../../lib/pure/bounded-map.js'
import { ConfigError } from '../../gossip/index.js'
import { messageOf, show } from '../../lib/show.js'

const minuteMs = 60_000
const dayMs = 86_400_000
/** Matches wildcard fields, including open-ended steps like `0/5`. */
const wildcard = /[*?]|^\d*\/|@hourly/i
/** Matches three-letter time zones that aren't IANA names. ICU accepts some, with surprises: `BST` is Bangladesh. */
const abbreviation = /^(?!UTC|UCT|GMT|[CEMW]ET|[EHM]ST|PRC|RO[CK])[a-z]{3}$/i

/** Whether any time field is a wildcard, or a full range such as the hours `0-23/1` in NestJS's `EVERY_HOUR`. */
const hasWildcardTime = (fields: readonly string[]): boolean => {
  const lastValues = fields.length > 5 ? [59, 59, 23] : [59, 23]
  return lastValues.some((last, i) => wildcard.test(fields[i] ?? '') || fields[i]?.split('/')[0] === `0-${last}`)
}

/** AWS ends its six fields with the year, and has `?` in one of its day fields, which are our hour and month. */
const isFromAws = (fields: readonly string[]): boolean => fields.length === 6 && [fields[2], fields[4]].includes('?')

/** A parsed expression takes 80 kB, so all schedules share this small cache. */
const parsed = new BoundedMap<string, Cron>(4)

const nextMatch = (expression: string, timezone: string, afterMs: number): number => {
  const key = `${timezone} ${expression}`
  const zone = timezone === 'UTC' ? { utcOffset: 0 } : { timezone }
  // `sloppyRanges` allows steps like `0/5`, as Quartz and NestJS's `@Cron` do.
  const cron = parsed.get(key) ?? new Cron(expression, { ...zone, sloppyRanges: true })
  parsed.set(key, cron)
  if (cron.getOnce() !== null) throw new Error('it is a date')
  return cron.nextRun(new Date(afterMs))?.getTime() ?? Infinity
}

/**
 * Computes when a scheduled job is due, in Unix ms.
 *
 * If the expression has no wildcards in its time fields, the job is due exactly once per scheduled time, even across
 * daylight saving changes. When a time occurs twice, the job is due at the first occurrence. When times are skipped,
 * their runs are due at the moment the clocks change, 1 ms apart. Other expressions simply follow local time.
 */
export class Schedule {
  readonly #hasFixedTimes: boolean
  /** Caches the last result of `after`, because waiting jobs repeat the call and time zone conversion is slow. */
  #latest = { afterMs: NaN, nextMs: NaN }

  /** @throws `ConfigError` if the expression or time zone is invalid, or the expression never matches. */
  constructor(
    private readonly expression: string,
    private readonly timezone: string,
    private readonly catchUpMs: number,
  ) {
    const fields = expression.trim().split(/\s+/)
    this.#hasFixedTimes = timezone !== 'UTC' && !hasWildcardTime(fields)
    try {
      if (abbreviation.test(timezone)) throw new Error('an abbreviation can stand for several time zones')
      // UTC needs no check, and loading the time zone data blocks the event loop.
      if (timezone !== 'UTC') this.#offsetAt(0)
    } catch (cause) {
      const message = `option "timezone" must be an IANA name like "Europe/London", not ${show(timezone)}`
      throw new ConfigError(message, { cause })
    }
    try {
      if (isFromAws(fields))
        throw new Error('six fields start with the seconds; if the last one is the year, remove it')
      if (this.after(0) === Infinity) throw new Error('no day matches it')
    } catch (cause) {
      throw new ConfigError(
        `${show(expression)} is not a valid cron expression (such as "0 3 * * *"): ${messageOf(cause)}`,
      )
    }
  }

  /** Returns the first scheduled time after `afterMs`, or `Infinity` if there is none. */
  after(afterMs: number): number {
    if (this.#latest.afterMs === afterMs) return this.#latest.nextMs
    const nextMs = this.#hasFixedTimes ? this.#nextFixed(afterMs) : nextMatch(this.expression, this.timezone, afterMs)
    this.#latest = { afterMs, nextMs }
    return nextMs
  }

  /** Returns the run to start next: the newest one that's more than `catchUpMs` late, or `dueMs` if there is none. */
  catchUp(dueMs: number, nowMs: number): number {
    const limitMs = nowMs - this.catchUpMs
    // Use a binary search, because a job may have missed millions of runs.
    let newestMs = dueMs
    let endMs = limitMs
    while (this.after(newestMs) < limitMs) {
      const middleMs = Math.floor((newestMs + endMs) / 2)
      const nextMs = this.after(middleMs - 1)
      if (nextMs < limitMs) newestMs = nextMs
      else endMs = middleMs
    }
    return newestMs
  }

  /**
   * Finds the next fixed time by matching local times as if they were UTC. Starts a little early, to include any times
   * skipped by a daylight saving change that just happened. Croner's own time zone support won't do, because it loses a
   * run when daylight saving removes the day's last hour, as in America/Nuuk.
   */
  #nextFixed(afterMs: number): number {
    let localMs = afterMs - 5000 + this.#offsetAt(afterMs - 5000)
    let nextMs = -Infinity
    while (nextMs <= afterMs) {
      localMs = nextMatch(this.expression, 'UTC', localMs)
      nextMs = localMs === Infinity ? Infinity : Math.max(this.#firstInstantOf(localMs), nextMs + 1)
    }
    return nextMs
  }

  /** Returns the first instant at which local time is at or past `localMs`. */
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
