export const leaseMs = 3000
/** The delay allowed for a write, a catch-up or a line of output. */
const slackMs = 2000
/** The deadline for reporting a killed job, for a reader that isn't blocked or reconnecting. */
export const reportMs = leaseMs + slackMs

/** One run of a job, as reported by its worker. */
interface Run {
  readonly worker: string
  readonly job: string
  readonly beganMs: number
  endedMs: number
}

interface Report {
  readonly reader: string
  readonly kind: string
  readonly job: string
  /** The lease holder. Only set for `saw` reports. */
  readonly worker: string | undefined
  readonly atMs: number
}

/** A period when a reader was blocked or reconnecting. For a gateway that has left, it never ends. */
interface Absence {
  readonly reader: string
  readonly fromMs: number
  readonly toMs: number
}

/** Checks the reports from the gateways and the browser client against what actually happened to the workers. */
export class Ledger {
  readonly runs: Run[] = []
  readonly absences: Absence[] = []
  readonly startedMs = new Map<string, number>()
  readonly killedMs = new Map<string, number>()
  readonly #reports: Report[] = []

  /** Records a line of output, which has the form `<process> <verb> <job> [<worker>]`. */
  record(line: string, atMs: number): void {
    const [name = '', kind = '', job = '', worker] = line.split(' ')
    if (kind === 'started') this.runs.push({ worker: name, job, beganMs: atMs, endedMs: Infinity })
    else if (kind === 'finished') this.runs.findLast((run) => run.worker === name && run.job === job)!.endedMs = atMs
    else this.#reports.push({ reader: name, kind, job, worker, atMs })
  }

  reportsOf(kind: 'saw' | 'lost' | 'missed' | 'unleased'): Report[] {
    return this.#reports.filter((report) => report.kind === kind)
  }

  get unfinished(): Run[] {
    return this.runs.filter(({ endedMs }) => endedMs === Infinity)
  }

  get problems(): string[] {
    const describe = (what: string) => (report: Report) =>
      `${new Date(report.atMs).toISOString()} ${report.reader} ${what}: ${report.job}`
    const falseLosses = this.reportsOf('lost').filter((report) => !this.#wasKilled(report))
    const falseEnds = this.reportsOf('missed').filter((report) => !this.#hasEnded(report))
    const overlooked = this.reportsOf('unleased').filter((report) => this.#ranThroughStart(report))
    const unreported = this.reportsOf('saw').filter((report) => this.#lacksReport(report))
    return [
      ...falseLosses.map(describe('reported a healthy job as lost')),
      ...falseEnds.map(describe('dropped the lease of a healthy job')),
      ...overlooked.map(describe('found no lease of a healthy job at its start')),
      ...unreported.map(describe('saw a lease, but did not report in time that its job was killed')),
    ]
  }

  #killMsOf({ worker }: Run): number {
    return this.killedMs.get(worker) ?? Infinity
  }

  /**
   * Checks that a loss report is justified. Each killed run justifies one report, and so does a run that finished just
   * before the kill, because the worker may not have sent the lease's deletion yet.
   */
  #wasKilled({ reader, job, atMs }: Report): boolean {
    const killed = this.runs.filter(
      (run) => run.job === job && this.#killMsOf(run) <= Math.min(atMs, run.endedMs + slackMs),
    )
    const reports = this.reportsOf('lost').filter((one) => one.reader === reader && one.job === job && one.atMs <= atMs)
    return reports.length <= killed.length
  }

  #hasEnded({ job, atMs }: Report): boolean {
    return this.runs.some((run) => run.job === job && Math.min(run.endedMs, this.#killMsOf(run)) <= atMs)
  }

  #ranThroughStart({ reader, job, atMs }: Report): boolean {
    const earlier = this.runs.filter((run) => run.job === job && run.beganMs < this.startedMs.get(reader)!)
    return earlier.some((run) => Math.min(run.endedMs, this.#killMsOf(run)) > atMs + slackMs)
  }

  #lacksReport({ reader, job, worker, atMs: seenMs }: Report): boolean {
    const run = this.unfinished.find((one) => one.job === job && one.worker === worker)
    const killedMs = run === undefined ? Infinity : this.#killMsOf(run)
    // Skip runs that weren't killed, and sightings that may belong to an earlier run of the job on the same worker.
    if (killedMs === Infinity || seenMs < run!.beganMs - slackMs) return false
    const usualMs = killedMs + reportMs
    let deadlineMs = usualMs
    for (const { fromMs, toMs } of this.absences.filter((absence) => absence.reader === reader)) {
      if (fromMs <= deadlineMs) deadlineMs = Math.max(deadlineMs, toMs + reportMs)
    }
    // A browser client that was disconnected may only learn that the lease is gone, not that it expired.
    const ends = [...this.reportsOf('lost'), ...(deadlineMs > usualMs ? this.reportsOf('missed') : [])]
    const isInTime = ({ atMs }: Report): boolean => atMs >= killedMs && atMs <= deadlineMs
    return deadlineMs < Infinity && !ends.some((end) => end.reader === reader && end.job === job && isInTime(end))
  }
}
