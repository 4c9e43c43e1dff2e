/**
 * Tests jobs with a store. In addition to the planned fault, a history may include database faults, and may end by
 * killing every process and entering a restart loop.
 */
import { createJobs, JobError, type JobRun, type Jobs } from 'grapevine-rx/jobs'
import { simulationEpochMs } from 'grapevine-rx/testing'
import { finalize, type Observable, tap, timer } from 'rxjs'
import { DatabaseFaults } from '../database-faults.js'
import { transitMs } from '../disturbance.js'
import type { History, Process } from '../history.js'
import { isCpuFault } from '../plan.js'
import type { Platform } from '../platform.js'
import { seconds } from '../report.js'
import type { Application, Run, Workload } from '../workload.js'

const periodMs = 5000
const schedules = { report: {}, payout: { maxAttempts: 1 } }
const failoverWithinMs = 45_000
/**
 * How many starts a restart loop may need to finish the work. The guide promises seven, but a hung database call can
 * waste a whole process lifetime, and with it another lease.
 */
const maxStarts = { sound: 7, flaky: 7, failing: 14 }
const longestLifeMs = 45_000
/** The time allowed between a process starting and making its first claim. */
const startupMs = 6000

/** One invocation of a job's work function. */
interface Attempt {
  readonly run: JobRun
  readonly runner: Process
  readonly startMs: number
  endMs: number
  isCompleted: boolean
}

export const storedJobs: Workload = {
  name: 'stored-jobs',
  actEveryMs: 2000,
  settleMs: 75_000,
  afterDeployWithinMs: (maxStarts.failing + 3) * longestLifeMs,
  begin: (history) => new StoredJobsRun(history),
}

class StoredJobsRun implements Run {
  readonly #faults: DatabaseFaults
  readonly #attempts: Attempt[] = []
  /** The ids of the runs that some process has seen finish. */
  readonly #ended = new Set<string>()
  readonly #pendingCalls = new Set<{ readonly name: string; readonly process: Process }>()
  /** When each job first appeared in the store. */
  readonly #recordedMs = new Map<string, number>()
  /** The duration of the final release's `upgrade` job. The first process to run it is killed partway through. */
  #upgradeMs: number | undefined

  constructor(private readonly history: History) {
    this.#faults = new DatabaseFaults(history)
  }

  start(process: Process): Application {
    const { history } = this
    const jobs = createJobs(process.gossip, { store: this.#faults.database.storeFor(process.host, () => process.time) })
    jobs.statuses$.subscribe(({ name, lastRun }) => {
      if (!this.#recordedMs.has(name)) this.#recordedMs.set(name, history.nowMs)
      if (lastRun === undefined || lastRun.state === 'running') return
      this.#ended.add(lastRun.scheduledAt === undefined ? name : `${name}@${lastRun.scheduledAt.toISOString()}`)
    })
    const work$ = (run: JobRun) => this.#work$(process, run, history.dice.one([0, 100, 800, 2500]))
    for (const [name, options] of Object.entries(schedules))
      jobs.schedule(name, `*/${periodMs / 1000} * * * * *`, work$, options)
    // This work takes longer than a lease, but still fits within a graceful shutdown.
    this.#once(process, jobs, 'migration', 22_000)
    if (history.processes.length > history.plan.size) this.#sendInvoices(process, jobs)
    if (this.#upgradeMs !== undefined) this.#once(process, jobs, 'upgrade', this.#upgradeMs)
    return {
      ready: jobs.ready(),
      act: () => this.#once(process, jobs, `task-${Math.floor(history.nowMs / 5000)}`, 800),
    }
  }

  async afterDeploy(platform: Platform): Promise<void> {
    const { history } = this
    if (history.fault === undefined || history.dice.chance(0.5)) return
    const upgrades = (): Attempt[] => this.#attempts.filter(({ run }) => run.name === 'upgrade')
    const lifeMs = history.dice.between(startupMs + 6000, longestLifeMs)
    this.#upgradeMs = history.dice.between(2000, lifeMs - startupMs)
    history.note(`the upgrade takes ${seconds(this.#upgradeMs)}, and a life ${seconds(lifeMs)}`)
    platform.start()
    while (upgrades().length === 0) await history.sleep(1000)
    history.note('FAULT: all processes are killed')
    history.count('kills of all processes')
    for (const process of history.running) platform.kill(process)
    await history.sleep(history.dice.between(1000, 15_000))
    const restart = async (): Promise<void> => {
      await history.sleep(history.dice.one([0, history.dice.between(0, lifeMs)]))
      const starts = await platform.restartUntil(() => upgrades().some(({ isCompleted }) => isCompleted), lifeMs)
      history.count(`restart loops of ${starts} starts with a ${this.#faults.kind} database`)
      if (starts > maxStarts[this.#faults.kind])
        history.violate('a restart loop completes killed work in time', `after ${starts} starts`)
    }
    // On a slow link, two processes would spend most of each lifetime joining.
    const replicas = history.plan.latencyMs === 1 ? 2 : 1
    await Promise.all(Array.from({ length: replicas }, restart))
  }

  check(): void {
    for (const name of Object.keys(schedules)) this.#checkSchedule(name)
    for (const { name, process } of this.#pendingCalls) {
      if (process.endMs === Infinity) this.history.violate('once resolves on each node', `${name} on ${process.id}`)
    }
  }

  #once(process: Process, jobs: Jobs, name: string, durationMs: number): void {
    const call = { name, process }
    this.#pendingCalls.add(call)
    jobs
      .once(name, (run) => this.#work$(process, run, durationMs))
      .then(
        () => {
          this.#pendingCalls.delete(call)
          if (!this.#attempts.some(({ run, isCompleted }) => run.id === name && isCompleted))
            this.history.violate('once resolves only if its work has completed', `${name} on ${process.id}`)
        },
        (cause: unknown) => {
          if (cause instanceof JobError) this.history.violate('once does not fail', cause.message)
        },
      )
  }

  /** Starts work that must never be retried, so nothing but its own process exiting may abort it. */
  #sendInvoices(process: Process, jobs: Jobs): void {
    const name = `invoices-${process.id}`
    jobs
      .once(name, (run) => this.#work$(process, run, 22_000), { maxAttempts: 1 })
      .catch((cause: unknown) => {
        if (cause instanceof JobError) this.history.violate('no outage aborts the last attempt', cause.message)
      })
  }

  #work$(runner: Process, run: JobRun, durationMs: number): Observable<unknown> {
    const { history } = this
    const attempt: Attempt = { run, runner, startMs: history.nowMs, endMs: Infinity, isCompleted: false }
    history.trace(runner, `starts ${run.id}, attempt ${run.attempt}`)
    history.count('attempts')
    this.#checkStart(attempt)
    this.#attempts.push(attempt)
    return timer(durationMs, runner.time).pipe(
      tap(() => {
        attempt.isCompleted = true
      }),
      finalize(() => {
        attempt.endMs = history.nowMs
      }),
    )
  }

  #checkStart(attempt: Attempt): void {
    const { history } = this
    const { run, startMs } = attempt
    if (this.#ended.has(run.id)) history.violate('a run whose end is recorded never starts again', describe(attempt))
    for (const earlier of this.#attempts.filter((other) => other.run.name === run.name)) {
      const violate = (rule: string): void => history.violate(rule, `${describe(earlier)} and ${describe(attempt)}`)
      const { runner } = earlier
      if (earlier.endMs === Infinity && !this.#wasStalled(earlier))
        violate('an attempt aborts before the next one starts')
      if (earlier.run.id !== run.id) continue
      history.count('repeated runs')
      if (earlier.run.attempt >= run.attempt) violate('each attempt starts once')
      if (run.name === 'payout') violate('with maxAttempts 1, no work is repeated')
      if (!runner.wasKilled && !this.#wasStalled(earlier) && this.#faults.kind !== 'failing')
        violate('only a crash, a pause or an outage repeats a run')
      const isNextAttempt = run.attempt === earlier.run.attempt + 1
      if (isNextAttempt && startMs > runner.endMs + failoverWithinMs && this.#wasWatched(earlier))
        violate('a crash delays a run by at most 45 s')
    }
  }

  /** Checks whether some process that has the job was able to read its row continuously after the runner exited. */
  #wasWatched({ run, runner }: Attempt): boolean {
    if (this.#faults.kind !== 'sound' || run.name.startsWith('task-')) return false
    return this.history.running.some(({ readyMs, leaveMs }) => readyMs < runner.endMs && leaveMs === Infinity)
  }

  /**
   * Checks whether a pause or overload may have stalled the attempt. This only applies to attempts claimed before the
   * fault ended.
   */
  #wasStalled({ runner, startMs }: Attempt): boolean {
    const { fault } = this.history
    if (fault === undefined || startMs > fault.untilMs + transitMs(this.history)) return false
    return isCpuFault(fault.kind) || (fault.kind === 'pause' && fault.victims.includes(runner))
  }

  #checkSchedule(name: string): void {
    const { history } = this
    const reports = history.processes.flatMap(({ diagnostics }) => diagnostics).filter(({ key }) => key === name)
    const firstMs = (Math.floor((this.#recordedMs.get(name) ?? 0) / periodMs) + 1) * periodMs
    for (let dueMs = firstMs; dueMs < history.quietMs; dueMs += periodMs) {
      const time = new Date(simulationEpochMs + dueMs).toISOString()
      const id = `${name}@${time}`
      if (this.#attempts.some(({ run, isCompleted }) => run.id === id && isCompleted)) continue
      history.count('skipped or failed runs')
      const isReported = reports.some(({ kind, message }) => {
        const [, from = '', until = ''] = /from (\S+) to just before (\S+),/.exec(message) ?? []
        return kind === 'job-failed' ? message.includes(id) : from <= time && time < until
      })
      if (!isReported) history.violate('each run completes, or is reported as skipped or failed', id)
    }
  }
}

const describe = ({ run, runner, startMs }: Attempt): string =>
  `attempt ${run.attempt} of ${run.id} on ${runner.id} at ${seconds(startMs)}`
