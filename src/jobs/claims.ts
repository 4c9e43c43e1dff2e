// When a node claims a run. The record of the job says which run is next, so a new node neither repeats nor misses one. When that run is
// due and no live process holds it, every node with the job waits for its turn, and claims the run unless the record changes first.
// The order only spares needless claims: a node that does nothing delays the next one by half a second, and rival claims are safe.
import {
  combineLatest,
  debounceTime,
  distinctUntilChanged,
  EMPTY,
  filter,
  ignoreElements,
  map,
  type Observable,
  of,
  repeat,
  retry,
  switchMap,
  take,
  tap,
  timer,
} from 'rxjs'
import { fnv, mixed } from '../lib/hash.js'
import { isoOf, type Job, retryDelayMs } from './job.js'
import { hasEnded, jobsFormat, lineageOf, type RunRecord } from './records.js'

/** Timers use the monotonic clock, so a waiting job looks every 5 to 10 s whether the wall clock has jumped. Jobs differ, so that many do not wake in one turn. */
const maxSleepMs = ({ key }: Job): number => 10_000 - (mixed(fnv(key)) % 5000)
/** The second node in line waits this long, the fourth twice as long, and so on. */
const turnMs = 500
/** How long the first attempt may block its process if the job has no `timeoutMs`. It doubles with each interruption. */
const firstGracePeriodMs = 60_000

/** Emits a claim when it is the turn of this node. It follows one state of the record, so subscribe again after each change. */
export const claims$ = (job: Job): Observable<RunRecord> =>
  job.context.nextTurn$.pipe(
    switchMap(() => step$(job)),
    repeat(),
    retry({ delay: (cause) => job.pauseAfter$(cause) }),
  )

/** Completes when it is time to look again. */
const step$ = (job: Job): Observable<RunRecord> => {
  const { space, replica, records, clock } = job.context
  if (!replica.isCurrent()) return replica.isCurrent$.pipe(filter(Boolean), take(1), ignoreElements())
  const unreadable = records.unreadable(job.key)
  if (unreadable !== undefined) {
    space.report(jobsFormat.diagnose(unreadable))
    return timer(maxSleepMs(job), space.scheduler).pipe(ignoreElements())
  }
  const record = records.get(job.key)
  if (record === undefined && job.schedule !== undefined) return begin$(job)
  // The answers to a confirmation bring the present time of each peer.
  if (clock.isInFuture(record?.atMs ?? 0)) return replica.confirm$(job.key).pipe(switchMap(() => begin$(job, record)))
  const dueMs = dueMsOf(job, record)
  const waitMs = dueMs - clock.nowMs()
  if (waitMs > 0) return timer(Math.min(waitMs, maxSleepMs(job)), space.scheduler).pipe(ignoreElements())
  // The process may have been paused while it waited.
  const thenAwake$ = <T>(wait$: Observable<T>) =>
    wait$.pipe(
      take(1),
      filter(() => replica.isCurrent()),
    )
  return record?.state === 'claimed' || record?.state === 'started'
    ? thenAwake$(loss$(job, record)).pipe(switchMap((loss) => release$(job, record, loss)))
    : thenAwake$(turn$(job, record, dueMs)).pipe(switchMap(() => claim$(job, record, dueMs)))
}

/** The scheduled time of the first run that has not ended, or `Infinity`. */
const dueMsOf = ({ schedule, registeredAt }: Job, record: RunRecord | undefined): number => {
  if (record === undefined || !hasEnded(record)) return record?.atMs ?? 0
  // If a deploy has changed the expression, its times before the deploy are not missed runs.
  return schedule?.after(Math.max(record.atMs, Math.min(registeredAt, (record.nextMs ?? Infinity) - 1))) ?? Infinity
}

/** Writes the first record of a schedule, by which later nodes know of its first run. It may replace a record in the future. */
const begin$ = (job: Job, future?: RunRecord): Observable<never> => {
  const { records, clock } = job.context
  const last = records.last(job.key)
  const atMs = future === undefined ? Math.max(job.registeredAt, last?.atMs ?? 0) : clock.nowMs()
  if (future !== undefined) {
    if (!clock.isInFuture(future.atMs)) return EMPTY
    const cause = `a wrong clock has moved the job "${job.name}" to ${isoOf(future.atMs)}`
    job.report('clock-skew', `${cause}; it goes on from now, so it may have skipped some runs and may repeat others`)
  } else if (last !== undefined) reportSkipped(job, dueMsOf(job, last), atMs, 'its record has expired')
  job.write({ ...newRecord(job, atMs), state: 'completed' })
  return EMPTY
}

/**
 * The state of the process that held a run.
 *
 * - `left`: it has said goodbye, so its attempt does not count as interrupted.
 * - `ended`: it provably no longer exists.
 * - `silent`: it has failed, but the job may only block it.
 */
type Loss = 'left' | 'ended' | 'silent'

/** Emits when the runner has lost its run. A failed node whose port has accepted all connections may only be blocked by the job. */
const loss$ = (job: Job, record: RunRecord): Observable<Loss> => {
  const { gossip, space, replica } = job.context
  const gracePeriodMs = job.options.timeoutMs ?? firstGracePeriodMs * 2 ** Math.min(record.interruptions, 10)
  const message = `${record.node} is silent, but its process may exist: "${job.idOf(record.atMs)}" may block it, so this node waits for up to ${gracePeriodMs / 1000} s`
  const absence$ = combineLatest([gossip.peers$, space.isCurrent$(record.node)]).pipe(
    map(([peers, isCurrent]): Loss | 'running' => {
      const { status, lastFailure } = peers.get(record.node) ?? {}
      if (status === 'left') return 'left'
      // A live peer is another process only if its current copy says so: the id of the runner may still be on its way.
      if (status === 'alive') return isCurrent ? 'ended' : 'running'
      const { refused = 0, unreachableFrom = [] } = lastFailure?.evidence ?? {}
      return record.node === gossip.name || refused + unreachableFrom.length > 0 ? 'ended' : 'silent'
    }),
  )
  const isHolder = (): boolean => replica.replicaSet.live.get(record.node)?.id === record.processId
  return replica.replicaSet.changed$.pipe(
    switchMap(() => (job.hasRole && !isHolder() ? absence$ : of('running' as const))),
    debounceTime(0, space.scheduler), // the streams may disagree within a step of the node
    distinctUntilChanged(),
    tap((loss) => reportSilence(job, loss === 'silent' ? message : undefined)),
    switchMap((loss) => {
      if (loss === 'running') return EMPTY
      return loss === 'silent' ? timer(gracePeriodMs, space.scheduler).pipe(map(() => loss)) : of(loss)
    }),
  )
}

/** Reports each silence once. The last write of the runner may arrive during it, and the job then looks at its record again. */
const reportSilence = (job: Job, message: string | undefined): void => {
  if (message !== undefined && message !== job.reportedSilence) job.report('job-late', message)
  job.reportedSilence = message
}

/** Opens the run for the next claim. A node that takes no work does so, too, because a newer node may never have known the runner. */
const release$ = (job: Job, record: RunRecord, loss: Loss): Observable<never> => {
  const hasTimedOut = loss === 'silent' && job.options.timeoutMs !== undefined
  if (hasTimedOut) job.fail(record, `${record.node} was silent for longer than "timeoutMs"`)
  else job.write({ ...record, state: 'released', interruptions: record.interruptions + Number(loss !== 'left') })
  return EMPTY
}

/** Emits when this node may run the job, and the nodes before it have had their chance. */
const turn$ = (job: Job, record: RunRecord | undefined, dueMs: number): Observable<unknown> => {
  const { gossip, space, replica, clock } = job.context
  const { role } = job.options
  const delayMs = (): number => {
    const lateMs = clock.nowMs() - dueMs
    const isOwn = record?.processId === replica.id && record.round > 0
    const hasLockFailed = record?.state === 'released' && record.error !== undefined
    const line = gossip
      .owners(job.key, { role })
      .filter((name) => name === gossip.name || replica.replicaSet.live.has(name))
    const isLast = clock.isOwnWrong || (isOwn && hasLockFailed) || !line.includes(gossip.name)
    const waitMs = Math.round(turnMs * Math.log2(1 + (isLast ? line.length : line.indexOf(gossip.name))))
    if (hasLockFailed) return retryDelayMs + waitMs
    // A node that catches up does not wait before each run.
    return isOwn && !isLast ? Math.max(0, waitMs - lateMs) : waitMs
  }
  const needs = `is ready${role === undefined ? '' : `, has the role "${role}"`} and has registered it`
  const advice = job.schedule === undefined ? '; if the start waits for the job, set "whileStarting"' : ''
  const waiting$ = timer(10_000, space.scheduler).pipe(
    tap(() => job.report('job-late', `"${job.idOf(dueMs)}" waits for a node that ${needs}${advice}`)),
    ignoreElements(),
  )
  return gossip.status$.pipe(switchMap(() => (job.mayRunHere ? timer(delayMs(), space.scheduler) : waiting$)))
}

/** The claim that follows a record. Empty if this node ends the run as failed instead. */
const claim$ = (job: Job, last: RunRecord | undefined, dueMs: number): Observable<RunRecord> => {
  const open = last?.state === 'released' ? last : undefined
  // A released run keeps its time and its counts. After any other record, a new run begins.
  const { round = 0, attempt = 0, interruptions = 0 } = open ?? {}
  if (open !== undefined && interruptions >= (job.options.maxAttempts ?? 5)) {
    job.fail(open, `${interruptions} attempts were interrupted, the last one on ${open.node}`)
    return EMPTY
  }
  const atMs = open?.atMs ?? job.schedule?.catchUp(dueMs, job.context.clock.nowMs()) ?? 0
  reportSkipped(job, dueMs, atMs, 'they are more than "catchUpMs" late: its runs take too long, or no node was there')
  const counts = { round: round + 1, attempt: attempt + 1, interruptions }
  const claim = { ...newRecord(job, atMs), ...counts }
  if (last === undefined) return of(claim)
  return of({ ...claim, epoch: last.epoch, predecessors: lineageOf(last), gap: { fromMs: last.atMs, untilMs: dueMs } })
}

/** Reports the times of this node that a claim by another expression has passed over. The claimer cannot know them. */
export const reportGap = (job: Job): void => {
  const gap = job.context.records.last(job.key)?.gap
  if (job.schedule === undefined || gap === undefined || gap.untilMs === job.checkedGapMs) return
  const { fromMs, untilMs } = gap
  job.checkedGapMs = untilMs
  const dueMs = job.schedule.after(Math.max(fromMs, job.registeredAt))
  reportSkipped(job, dueMs, untilMs, 'a node with another expression has claimed a later run')
}

const newRecord = ({ context: { gossip, replica, records }, key, schedule }: Job, atMs: number): RunRecord => {
  const nextMs = schedule?.after(atMs) ?? Infinity
  const runner = { node: gossip.name, processId: replica.id, predecessors: [] }
  const counts = { epoch: records.nextEpoch(key), round: 0, attempt: 0, interruptions: 0 }
  return {
    format: jobsFormat.version,
    ...counts,
    ...runner,
    atMs,
    state: 'claimed',
    ...(nextMs < Infinity && { nextMs }),
  }
}

const reportSkipped = (job: Job, fromMs: number, untilMs: number, reason: string): void => {
  if (fromMs >= untilMs) return
  const times = `from ${isoOf(fromMs)} until before ${isoOf(untilMs)}`
  job.report('job-skipped', `the job "${job.name}" skips its runs ${times}, because ${reason}`)
}
