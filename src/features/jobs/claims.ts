// When a node claims a run. The record of the job says which run is next, so a new node neither repeats nor misses one. When that run is
// due, each node with the job waits for a delay that grows with its rank, and claims the run unless the record changes first.
// The ranking only avoids contention: a node that does nothing delays the next one by half a second, and competing claims are safe.
import {
  exhaustMap,
  filter,
  ignoreElements,
  merge,
  type Observable,
  of,
  repeat,
  retry,
  switchMap,
  take,
  timer,
} from 'rxjs'
import { perform } from '../../lib/pure/operators.js'
import { fnv, mixed } from '../../lib/pure/hash.js'
import { isoOf, type Job } from './job.js'
import { compareRecords, hasEnded, isRunning, jobsFormat, predecessorsAfter, type RunRecord } from './record.js'

/** Timers are monotonic, so a waiting job checks every 5 to 10 s whether the wall clock has jumped. The key spreads these checks. */
const maxSleepMs = ({ key }: Job): number => 10_000 - (mixed(fnv(key)) % 5000)
/** The second node in the ranking waits this long before it claims a run, the fourth twice as long, and so on. */
const staggerMs = 500
/** How often a node that cannot make a due run asks the backend whether another node has made it. */
const refreshIntervalMs = 5000

/** Emits a claim when this node should make an attempt. It follows one state of the record, so subscribe again after each change. */
export const claims$ = (job: Job): Observable<RunRecord> =>
  job.context.nextTurn$.pipe(
    switchMap(() => step$(job)),
    repeat(),
    retry({ delay: (cause) => job.pauseAfter$(cause) }),
  )

/** Does what the present record calls for, and completes when it is time to read the record again. */
const step$ = (job: Job): Observable<RunRecord> => {
  const { namespace, replica, records, backend, clock } = job.context
  if (!replica.isCurrent()) return replica.isCurrent$.pipe(filter(Boolean), take(1), ignoreElements())
  const unreadable = records.unreadable(job.key)
  if (unreadable !== undefined) {
    namespace.report(jobsFormat.diagnose(unreadable))
    return timer(maxSleepMs(job), namespace.scheduler).pipe(ignoreElements())
  }
  const record = records.get(job.key)
  if (record === undefined && job.schedule !== undefined) return initialize$(job)
  if (record !== undefined && clock.isInFuture(record.atMs)) return resetToNow$(job, record)
  const dueMs = dueMsOf(job, record)
  job.lastDueMs = dueMs
  const waitMs = (record?.retryAtMs ?? dueMs) - clock.nowMs()
  if (waitMs > 0) return timer(Math.min(waitMs, maxSleepMs(job)), namespace.scheduler).pipe(ignoreElements())
  if (record !== undefined && isRunning(record)) return backend.failover$(job, record)
  return untilEligible$(job, record, dueMs).pipe(
    // While it waited, this process may have been paused, or have begun its handover.
    filter(() => replica.isCurrent() && job.mayRunHere),
    switchMap(() => nextClaim$(job, record, dueMs)),
  )
}

/** The scheduled time of the first run that has not ended, or `Infinity`. */
const dueMsOf = ({ schedule, registeredAt }: Job, record: RunRecord | undefined): number => {
  if (record === undefined || !hasEnded(record)) return record?.atMs ?? 0
  // If a deploy has changed the expression, its times before the deploy are not missed runs.
  return schedule?.after(Math.max(record.atMs, Math.min(registeredAt, (record.nextMs ?? Infinity) - 1))) ?? Infinity
}

/** Writes the first record of a schedule, from which later nodes learn when its first run is due. */
const initialize$ = (job: Job): Observable<never> => {
  const expired = job.context.records.last(job.key)
  const atMs = Math.max(job.registeredAt, expired?.atMs ?? 0)
  if (expired !== undefined) reportSkipped(job, dueMsOf(job, expired), atMs, 'its record has expired')
  return job.write$(expired, { ...newRecord(job, atMs), state: 'completed' })
}

/** Replaces a record that a wrong clock has written. The node asks its peers first, because their answers carry their present time. */
const resetToNow$ = (job: Job, future: RunRecord): Observable<never> => {
  const { replica, clock } = job.context
  return replica.confirm$(job.key).pipe(
    filter(() => clock.isInFuture(future.atMs)),
    switchMap(() => {
      const cause = `a wrong clock has moved the job "${job.name}" to ${isoOf(future.atMs)}`
      job.report('clock-skew', `${cause}; it goes on from now, so it may have skipped some runs and may repeat others`)
      const nowMs = clock.nowMs()
      reportSkippedByReset(job, nowMs)
      return job.write$(future, { ...newRecord(job, nowMs), state: 'completed' })
    }),
  )
}

/** A record in the future has replaced the one that said which runs have ended. So the node reports them instead of risking a repeat. */
const reportSkippedByReset = (job: Job, nowMs: number): void => {
  const { schedule, lastDueMs = Infinity } = job
  if (schedule === undefined) return
  // A due time beyond the next run comes from the wrong clock, too.
  const fromMs = lastDueMs <= schedule.after(nowMs) ? lastDueMs : schedule.after(job.registeredAt)
  if (fromMs > nowMs) return
  const times = `from ${isoOf(fromMs)} until before ${isoOf(nowMs + 1)}`
  job.report('job-skipped', `the job "${job.name}" may have skipped its runs ${times}, because a clock was wrong`)
}

/** Emits once, when this node may run the job, the nodes of a better rank have had their chance, and the backend has answered. */
const untilEligible$ = (job: Job, record: RunRecord | undefined, dueMs: number): Observable<unknown> => {
  const { gossip, namespace, backend } = job.context
  const { role } = job.options
  const reportWait$ = (reason: string): Observable<never> =>
    timer(10_000, namespace.scheduler).pipe(
      perform(() => job.report('job-late', `"${job.idOf(dueMs)}" waits for ${reason}`)),
    )
  const asCandidate$ = (): Observable<unknown> =>
    timer(claimDelayMs(job, record, dueMs), namespace.scheduler).pipe(
      switchMap(() => merge(backend.refresh$(job), reportWait$('the store'))),
    )
  const asObserver$ = (): Observable<never> => {
    const needs = `is ready${role === undefined ? '' : `, has the role "${role}"`} and has registered it`
    const advice = job.schedule === undefined ? '; if the start waits for the job, set "whileStarting"' : ''
    const refreshes$ = timer(record === undefined ? 0 : refreshIntervalMs, refreshIntervalMs, namespace.scheduler).pipe(
      exhaustMap(() => backend.refresh$(job)),
      ignoreElements(),
    )
    return merge(refreshes$, reportWait$(`a node that ${needs}${advice}`))
  }
  return gossip.status$.pipe(
    switchMap(() => (job.mayRunHere ? asCandidate$() : asObserver$())),
    take(1),
  )
}

const claimDelayMs = (job: Job, record: RunRecord | undefined, dueMs: number): number => {
  const { gossip, replica, clock } = job.context
  const lateMs = clock.nowMs() - dueMs
  const ranking = gossip
    .owners(job.key, { role: job.options.role })
    .filter((name) => name === gossip.name || replica.replicaSet.live.has(name))
  const isLast = clock.isOwnWrong || !ranking.includes(gossip.name)
  const delayMs = Math.round(staggerMs * Math.log2(1 + (isLast ? ranking.length : ranking.indexOf(gossip.name))))
  // The node that has ended a lease goes first, because in a restart loop its peers are closer to their next kill.
  if (record?.state === 'pending' && record.isStored === true && record.interruptions > 0)
    return compareRecords(record, job.takenOver) === 0 ? 0 : delayMs + 2 * staggerMs
  // A node that works through a backlog of runs does not wait before each one.
  const hasMadeLastRun = record?.processId === replica.id && record.round > 0
  return hasMadeLastRun && !isLast ? Math.max(0, delayMs - lateMs) : delayMs
}

/** Emits the claim that follows a record. If the run has no attempt left, it records the failure instead. */
const nextClaim$ = (job: Job, last: RunRecord | undefined, dueMs: number): Observable<RunRecord> => {
  // A pending run keeps its time and its counts. After any other record, a new run begins.
  const pending = last?.state === 'pending' ? last : undefined
  const { round = 0, attempt = 0, interruptions = 0, failures = 0 } = pending ?? {}
  if (pending !== undefined && !job.hasAttemptAfter(pending)) {
    const hasLimit = job.options.maxAttempts !== undefined
    const limit = hasLimit ? '"maxAttempts" allows no other' : `a run fails after ${interruptions} crashes`
    return job.failRun$(pending, `attempt ${attempt} was interrupted on ${pending.node}, and ${limit}`)
  }
  const atMs = pending?.atMs ?? job.schedule?.catchUp(dueMs, job.context.clock.nowMs()) ?? 0
  reportSkipped(
    job,
    dueMs,
    atMs,
    'they are more than "catchUpMs" late: its runs take too long, or no node could start them',
  )
  const claim = { ...newRecord(job, atMs), round: round + 1, attempt: attempt + 1, interruptions, failures }
  if (last === undefined) return of(claim)
  const gap = { fromMs: last.atMs, untilMs: dueMs }
  return of({ ...claim, epoch: last.epoch, predecessors: predecessorsAfter(last), gap })
}

/** Reports the runs of this node's expression that a node with another expression has skipped. That node cannot know of them. */
export const reportGap = (job: Job): void => {
  const gap = job.context.records.last(job.key)?.gap
  if (job.schedule === undefined || gap === undefined || gap.untilMs === job.checkedGapMs) return
  const { fromMs, untilMs } = gap
  job.checkedGapMs = untilMs
  const dueMs = job.schedule.after(Math.max(fromMs, job.registeredAt))
  reportSkipped(job, dueMs, untilMs, 'a node with another expression has claimed a later run')
}

/** The role is no part of a job's identity, or a deploy that changes it would repeat a `once`. So two services may share a record. */
export const reportRoleClash = (job: Job): void => {
  const record = job.context.records.last(job.key)
  if (record === undefined || record.role === job.options.role || record.atMs === job.reportedClashMs) return
  job.reportedClashMs = record.atMs
  const describe = (role: string | undefined): string => (role === undefined ? 'no role' : `the role "${role}"`)
  const clash = `the job "${job.name}" has ${describe(job.options.role)} on this node and ${describe(record.role)} on ${record.node}`
  job.report('job-skipped', `${clash}, and only one node makes each run; if these are two jobs, rename one`)
}

const newRecord = ({ context, key, schedule, options: { role } }: Job, atMs: number): RunRecord => {
  const { gossip, replica, records } = context
  const nextMs = schedule?.after(atMs) ?? Infinity
  const runner = { node: gossip.name, processId: replica.id, predecessors: [] }
  const counts = { epoch: records.nextEpoch(key), round: 0, attempt: 0, interruptions: 0, failures: 0 }
  return {
    format: jobsFormat.version,
    ...counts,
    ...runner,
    atMs,
    state: 'claimed',
    ...(nextMs < Infinity && { nextMs }),
    ...(role !== undefined && { role }),
  }
}

const reportSkipped = (job: Job, fromMs: number, untilMs: number, reason: string): void => {
  if (fromMs >= untilMs) return
  const times = `from ${isoOf(fromMs)} until before ${isoOf(untilMs)}`
  job.report('job-skipped', `the job "${job.name}" skips its runs ${times}, because ${reason}`)
}
