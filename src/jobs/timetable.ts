import { Cron } from 'croner'
import { ConfigError } from '../index.js'
import { messageOf, show } from '../lib/show.js'

/** The times at which a scheduled job is due. All times are Unix ms. Croner only computes them: the timers are those of the node. */
export class Timetable {
  readonly #cron: Cron
  /** A due job asks ten times a second, and time zones are slow. */
  #latest: { readonly afterMs: number; readonly nextMs: number } | undefined

  /** @throws `ConfigError` if the expression or the time zone is invalid, or the expression matches no time. */
  constructor(
    expression: string,
    timezone: string,
    private readonly catchUpMs: number,
  ) {
    try {
      new Intl.DateTimeFormat('en', { timeZone: timezone })
    } catch (cause) {
      const message = `option "timezone" must be an IANA name like "Europe/Berlin", not ${show(timezone)}`
      throw new ConfigError(message, { cause })
    }
    const invalid = `${show(expression)} is not a cron expression like "0 3 * * *"`
    try {
      this.#cron = new Cron(expression, { timezone })
    } catch (cause) {
      throw new ConfigError(`${invalid}: ${messageOf(cause)}`, { cause })
    }
    if (this.#cron.getOnce() !== null) throw new ConfigError(`${invalid}: it is a date`)
    if (this.after(0) === Infinity) throw new ConfigError(`${invalid}: no day matches it`)
  }

  /** The first time after `afterMs`, or `Infinity`. */
  after(afterMs: number): number {
    if (this.#latest?.afterMs !== afterMs) {
      this.#latest = { afterMs, nextMs: this.#cron.nextRun(new Date(afterMs))?.getTime() ?? Infinity }
    }
    return this.#latest.nextMs
  }

  /** The run to start in place of the one that is due at `dueMs`: the newest that is more than `catchUpMs` late, if there is one. */
  catchUp(dueMs: number, nowMs: number): number {
    const limitMs = nowMs - this.catchUpMs
    if (dueMs >= limitMs) return dueMs
    return Math.max(dueMs, this.#cron.previousRuns(1, new Date(limitMs))[0]?.getTime() ?? dueMs)
  }
}
