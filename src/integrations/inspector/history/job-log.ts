import { BoundedMap } from '../../../core/lib/bounded-map.js'
import type { JobStatus } from '../../../jobs/index.js'
import type { LoggedJob, LoggedRun } from './message.js'

const maxRuns = 10

/** The last runs of the jobs that have changed most recently. The cluster itself remembers only one run of each. */
export class JobLog {
  readonly #scheduled = new BoundedMap<string, LoggedJob>(200)
  /** Apart from the others, because an application may start any number of them. */
  readonly #once = new BoundedMap<string, LoggedJob>(20)

  /** A job that changes becomes a new object. */
  get all(): readonly LoggedJob[] {
    return [...this.#scheduled.values(), ...this.#once.values()]
  }

  add({ name, kind, lastRun, nextRunAt }: JobStatus): void {
    const isScheduled = kind === 'schedule'
    const jobs = isScheduled ? this.#scheduled : this.#once
    const known = jobs.get(name)
    const run = lastRun && { ...lastRun, scheduledAt: lastRun.scheduledAt?.getTime() }
    jobs.set(name, {
      id: `${kind}:${name}`,
      name,
      isScheduled,
      nextRunAt: nextRunAt?.getTime(),
      runs: run === undefined ? (known?.runs ?? []) : withRun(known?.runs ?? [], run),
      lastFailure: run?.state === 'failed' ? run : known?.lastFailure,
    })
  }
}

const withRun = (runs: readonly LoggedRun[], run: LoggedRun): readonly LoggedRun[] => {
  const others = runs.flatMap((other): LoggedRun[] => {
    const isSameRun = other.scheduledAt === run.scheduledAt
    if (isSameRun && other.attempt === run.attempt) return []
    if (other.state !== 'running') return [other]
    // A node that was cut off misses the end of a run, and cannot say how it went.
    return isSameRun ? [{ ...other, state: 'interrupted' }] : []
  })
  return [...others, run].slice(-maxRuns)
}
