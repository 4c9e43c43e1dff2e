import { createJobs, type JobRun } from 'grapevine-rx/jobs'
import { simulationEpochMs } from 'grapevine-rx/testing'
import { finalize, type Observable, takeUntil, timer } from 'rxjs'
import { isSlowCut, isStranded, recoveryMs, transitMs } from '../disturbance.js'
import type { History, Process } from '../history.js'
import { totalFaultMs } from '../plan.js'
import { seconds } from '../report.js'
import type { Application, Workload } from '../workload.js'

const scheduled = ['report', 'cleanup']
const periodMs = 4000

/** A run that starts more than this long after its scheduled time must be reported as late. */
const lateMs = 5000

/** One invocation of a job's work function. */
interface Attempt {
  readonly run: JobRun
  readonly runner: Process
  readonly startMs: number
  endMs: number
}

/** One call to `once`. */
interface Wait {
  readonly name: string
  readonly process: Process
  outcome?: string
}

/** Every process schedules two jobs, and calls `once` with names that other processes use at about the same time. */
export const jobs: Workload = {
  name: 'jobs',
  actEveryMs: 2000,
  settleMs: 20_000,
  begin: (history) => {
    const attempts: Attempt[] = []
    const waits: Wait[] = []
    return {
      start: (process) => start(history, process, attempts, waits),
      check: () => {
        for (const attempt of attempts) checkAttempt(history, attempt, attempts)
        for (const name of scheduled) checkSchedule(history, name, attempts)
        for (const { name, process, outcome } of waits) {
          if (process.endMs === Infinity && outcome !== 'resolved')
            history.violate('once resolves on each node', `${name} on ${process.id}: ${outcome ?? 'pending'}`)
        }
      },
    }
  },
}

const start = (history: History, process: Process, attempts: Attempt[], waits: Wait[]): Application => {
  const jobs = createJobs(process.gossip)
  const work$ = (run: JobRun): Observable<unknown> => {
    const attempt = { run, runner: process, startMs: history.nowMs, endMs: Infinity }
    attempts.push(attempt)
    history.trace(process, `starts ${run.id}, attempt ${run.attempt}`)
    history.count(scheduled.includes(run.name) ? 'scheduled runs' : 'runs of once')
    return timer(history.dice.one([0, 100, 800]), process.time).pipe(
      takeUntil(process.ended$),
      finalize(() => {
        attempt.endMs = history.nowMs
      }),
    )
  }
  const once = (name: string): void => {
    if (waits.some((wait) => wait.process === process && wait.name === name)) return
    const wait: Wait = { name, process }
    waits.push(wait)
    jobs.once(name, work$).then(
      () => {
        wait.outcome = 'resolved'
        if (!attempts.some(({ run, endMs }) => run.name === name && endMs < Infinity))
          history.violate('once resolves only after its work', `${name} on ${process.id}`)
      },
      (cause: unknown) => {
        wait.outcome = String(cause)
      },
    )
  }
  for (const name of scheduled) jobs.schedule(name, `*/${periodMs / 1000} * * * * *`, work$)
  // The first process in each generation of the deploy runs a migration, and the later ones find it already done.
  once('migration')
  once(`migration-${Math.floor(history.processes.length / 3)}`)
  return { ready: jobs.ready(), act: () => once(`task-${Math.floor(history.nowMs / 5000)}`) }
}

const checkAttempt = (history: History, attempt: Attempt, attempts: readonly Attempt[]): void => {
  const { run, startMs } = attempt
  const earlier = attempts.slice(0, attempts.indexOf(attempt)).filter((other) => other.run.name === run.name)
  const first = earlier.findLast((other) => other.run.id === run.id)
  const overlapped = earlier.find(({ endMs }) => endMs > startMs)
  const isSplit = hasSplit(history, startMs) && !hasRecovered(history, startMs)
  if (scheduled.includes(run.name) && startMs < scheduledMs(run))
    history.violate('no run starts early', describe(attempt))
  if (overlapped !== undefined && overlapped !== first && !isSplit)
    history.violate('the runs of a job do not overlap', `${describe(overlapped)} and ${describe(attempt)}`)
  if (first === undefined) return
  history.count('repeated runs')
  const detail = `${describe(first)} and ${describe(attempt)}`
  // If the runner is killed just after finishing, the run's completion may not have reached its peers yet.
  const hasDied = first.runner.wasKilled && first.runner.endMs <= Math.min(startMs, first.endMs + transitMs(history))
  const isUnknowable = [first, attempt].some((one) => isStranded(history, one.runner, one.startMs, one.endMs))
  // The same goes for a runner whose whole side of a partition has exited, however long ago that was.
  const isForgotten = isStranded(history, first.runner, first.startMs, first.endMs + transitMs(history))
  if (!hasDied && !isSplit && !(isForgotten && hasSplit(history, startMs)))
    history.violate('a run starts once, unless its node dies or the cluster is split', detail)
  else if (!isUnknowable && !isReported(history, 'job-repeated', run.name))
    history.violate('a repeated run is reported', detail)
}

const checkSchedule = (history: History, name: string, attempts: readonly Attempt[]): void => {
  const own = attempts.filter(({ run }) => run.name === name)
  const firstReadyMs = Math.min(...history.processes.map(({ readyMs }) => readyMs))
  for (
    let dueMs = (Math.floor(firstReadyMs / periodMs) + 2) * periodMs;
    dueMs < history.quietMs + periodMs;
    dueMs += periodMs
  ) {
    const delayMs = (own.find(({ run }) => scheduledMs(run) === dueMs)?.startMs ?? Infinity) - dueMs
    const detail = `${name} of ${seconds(dueMs)} started ${seconds(delayMs)} late`
    if (delayMs === Infinity) {
      history.count('skipped runs')
      if (!isReported(history, 'job-skipped', name)) history.violate('a skipped run is reported', detail)
    } else if (delayMs > lateMs) {
      history.count('late runs')
      if (!isReported(history, 'job-late', name)) history.violate('a late run is reported', detail)
    }
    const nextStartMs = own.find(({ startMs }) => startMs >= dueMs)?.startMs ?? Infinity
    if (nextStartMs - dueMs > longestHaltMs(history))
      history.violate(
        'no single node stops a job',
        `${name} did not start from ${seconds(dueMs)} to ${seconds(nextStartMs)}`,
      )
  }
}

/**
 * Returns how long a job may stall. A claim waits until a silent peer is either reached through a relay or declared
 * failed, which takes longer on slow links. It also waits for a paused runner, since that process still exists.
 */
const longestHaltMs = ({ plan }: History): number =>
  20_000 + 20 * plan.latencyMs + (plan.fault.kind === 'pause' || isSlowCut(plan) ? totalFaultMs(plan) : 0)

/** Checks whether, by `untilMs`, any node had declared a process failed even though it wasn't killed. */
const hasSplit = ({ processes }: History, untilMs: number): boolean =>
  processes.some(({ membership }) =>
    membership.some(
      ({ kind, peer, atMs }) =>
        kind === 'failed' && atMs <= untilMs && !processes.some(({ name, wasKilled }) => name === peer && wasKilled),
    ),
  )

/** Checks whether the fault ended long enough before `atMs` for every node to have heard of the others' runs. */
const hasRecovered = (history: History, atMs: number): boolean =>
  atMs > (history.fault?.untilMs ?? -Infinity) + recoveryMs + transitMs(history)

const isReported = ({ processes }: History, kind: string, job: string): boolean =>
  processes.some(({ diagnostics }) => diagnostics.some((one) => one.kind === kind && one.message.includes(job)))

const scheduledMs = ({ scheduledAt }: JobRun): number => scheduledAt.getTime() - simulationEpochMs

const describe = ({ run, runner, startMs, endMs }: Attempt): string =>
  `attempt ${run.attempt} of ${run.id} on ${runner.id} from ${seconds(startMs)} to ${seconds(endMs)}`
