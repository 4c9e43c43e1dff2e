// When a node claims a run. The record of the job says which run is next, so a new node neither repeats nor misses one. When that run is
// due and no live process holds it, every node with the job waits for its turn, and claims the run unless the record changes first.
// The order only spares needless claims: a node that does nothing delays the next one by half a second, and rival claims are safe.
import {
  combineLatest,
  concat,
  defer,
  EMPTY,
  merge,
  type Observable,
  of,
  timer,
  distinctUntilChanged,
  filter,
  ignoreElements,
  map,
  repeat,
  subscribeOn,
  switchMap,
  take,
  tap,
} from 'rxjs'
import { isoOf, type Job } from './job.js'
import { hasEnded, lineageOf, type RunRecord } from './records.js'

/** Timers use the monotonic clock, so a waiting job looks this often whether the wall clock has jumped. */
const maxSleepMs = 10_000
/** The second node in line waits this long, the fourth twice as long, and so on. */
const turnMs = 500
/** How long the first attempt may block its process if the job has no `timeoutMs`. It doubles with each interruption. */
const firstPatienceMs = 60_000
export const retryDelayMs = 5000

/** How a process has lost the run that it held. */
type Loss = 'orderly' | 'interrupted' | 'timed-out'

/** Emits a claim when it is the turn of this node. It follows one state of the record, so subscribe anew after each change. */
export const claims$ = (job: Job): Observable<RunRecord> =>
  defer(() => step$(job)).pipe(subscribeOn(job.context.node.scheduler), repeat())

/** Completes when it is time to look again. */
const step$ = (job: Job): Observable<RunRecord> => {
  const { node, replica, records, clock } = job.context
  if (!replica.isCurrent) return replica.isCurrent$.pipe(filter(Boolean), take(1), ignoreElements())
  const record = records.get(job.key)
  if (record === undefined && job.timetable !== undefined) return begin$(job)
  // The answers to a confirmation bring the present time of each peer.
  if (clock.isInFuture(record?.atMs ?? 0)) return replica.confirm$(job.key).pipe(switchMap(() => begin$(job, record)))
  const dueMs = dueMsOf(job, record)
  const waitMs = dueMs - clock.nowMs()
  if (waitMs > 0) return timer(Math.min(waitMs, maxSleepMs), node.scheduler).pipe(ignoreElements())
  const isHeld = record?.state === 'claimed' || record?.state === 'started'
  return (isHeld ? losses$(job, record) : of<Loss>('orderly')).pipe(
    switchMap((loss) => (loss === undefined ? EMPTY : turn$(job, record, dueMs).pipe(map(() => loss)))),
    take(1),
    filter(() => replica.isCurrent), // the process may have been paused
    switchMap((loss) => claim$(job, record, dueMs, loss)),
  )
}

/** The scheduled time of the first run that has not ended, or `Infinity`. */
const dueMsOf = ({ timetable, registeredAt }: Job, record: RunRecord | undefined): number => {
  if (record === undefined || !hasEnded(record)) return record?.atMs ?? 0
  // If a deploy has changed the expression, its times before the deploy are not missed runs.
  return timetable?.after(Math.max(record.atMs, Math.min(registeredAt, (record.nextMs ?? Infinity) - 1))) ?? Infinity
}

/** Writes the first record of a schedule, by which later nodes know of its first run. It may replace a record in the future. */
const begin$ = (job: Job, future?: RunRecord): Observable<never> => {
  const { records, clock } = job.context
  const last = records.last(job.key)
  const atMs = last === undefined ? job.registeredAt : clock.nowMs()
  if (future !== undefined) {
    if (!clock.isInFuture(future.atMs)) return EMPTY
    const cause = `a wrong clock has moved the job "${job.name}" to ${isoOf(future.atMs)}`
    job.report('job-clock', `${cause}; it goes on from now, so it may have skipped some runs and may repeat others`)
  } else if (last !== undefined) reportSkipped(job, dueMsOf(job, last), atMs, 'its record has expired')
  job.write({ ...newRecord(job, atMs), state: 'completed' })
  return EMPTY
}

/** Emits when the runner has lost its run, and `undefined` whenever it is, or may be, at work. */
const losses$ = (job: Job, record: RunRecord): Observable<Loss | undefined> => {
  const { gossip, node, replica } = job.context
  const { timeoutMs } = job.options
  const patienceMs = timeoutMs ?? firstPatienceMs * 2 ** Math.min(record.interruptions, 10)
  const message = `${record.node} is silent, but its process exists: "${job.idOf(record.atMs)}" may block it, so this node waits for up to ${patienceMs / 1000} s`
  const silence$ = merge(
    node.portClosed$(record.address).pipe(map((): Loss => 'interrupted')),
    timer(patienceMs, node.scheduler).pipe(map((): Loss => (timeoutMs === undefined ? 'interrupted' : 'timed-out'))),
    reportAfter$(job, 5000, message),
  ).pipe(take(1))
  // A node that is alive and no holder runs another process by now, or has closed its jobs.
  const byStatus = { running: EMPTY, failed: silence$, left: of<Loss>('orderly'), alive: of<Loss>('interrupted') }
  return combineLatest([replica.holders$, gossip.peers$]).pipe(
    map(([holders, peers]) => {
      if (holders.get(record.node)?.id === record.processId) return 'running'
      return record.node === gossip.name ? 'alive' : (peers.get(record.node)?.status ?? 'failed')
    }),
    distinctUntilChanged(),
    switchMap((status) => concat(of(undefined), byStatus[status])),
  )
}

/** Emits when this node may run the job, and the nodes before it have had their chance. */
const turn$ = (job: Job, record: RunRecord | undefined, dueMs: number): Observable<unknown> => {
  const { gossip, node, replica, clock } = job.context
  const { role } = job.options
  const delayMs = (): number => {
    const lateMs = clock.nowMs() - dueMs
    const isOwn = record?.processId === replica.id && record.round > 0
    const hasLockFailed = record?.state === 'released' && record.error !== undefined
    const line = gossip.owners(job.key, { role }).filter((name) => name === gossip.name || replica.holders.has(name))
    const isLast = clock.isOwnWrong || (isOwn && hasLockFailed) || !line.includes(gossip.name)
    const waitMs = Math.round(turnMs * Math.log2(1 + (isLast ? line.length : line.indexOf(gossip.name))))
    // A node that catches up does not wait before each run.
    return hasLockFailed ? retryDelayMs + waitMs : isOwn && !isLast ? Math.max(0, waitMs - lateMs) : waitMs
  }
  const needs = `is ready${role === undefined ? '' : `, has the role "${role}"`} and has registered it`
  const advice = job.timetable === undefined ? '; if the start waits for the job, set "whileStarting"' : ''
  const waiting$ = reportAfter$(job, 10_000, `"${job.idOf(dueMs)}" waits for a node that ${needs}${advice}`)
  return gossip.status$.pipe(switchMap(() => (job.mayRunHere ? timer(delayMs(), node.scheduler) : waiting$)))
}

/** The claim that follows a record. Empty if this node ends the run as failed instead. */
const claim$ = (job: Job, last: RunRecord | undefined, dueMs: number, loss: Loss): Observable<RunRecord> => {
  const open = last === undefined || hasEnded(last) ? undefined : last
  const interruptions = (open?.interruptions ?? 0) + Number(loss === 'interrupted')
  if (open !== undefined && (loss === 'timed-out' || interruptions >= (job.options.maxAttempts ?? 5))) {
    const interrupted = `${interruptions} attempts were interrupted, the last one on ${open.node}`
    job.fail(open, loss === 'timed-out' ? `${open.node} was silent for longer than "timeoutMs"` : interrupted)
    return EMPTY
  }
  const atMs = open?.atMs ?? job.timetable?.catchUp(dueMs, job.context.clock.nowMs()) ?? 0
  reportSkipped(job, dueMs, atMs, 'they are more than "catchUpMs" late: its runs take too long, or no node was there')
  const counts = { round: (open?.round ?? 0) + 1, attempt: (open?.attempt ?? 0) + 1, interruptions }
  return of({ ...newRecord(job, atMs), ...counts, ...(last && { epoch: last.epoch, predecessors: lineageOf(last) }) })
}

/** A record that begins a new epoch. */
const newRecord = ({ context: { gossip, replica, records }, key, timetable }: Job, atMs: number): RunRecord => {
  const nextMs = timetable?.after(atMs) ?? Infinity
  const runner = { node: gossip.name, address: { ...gossip.address }, processId: replica.id, predecessors: [] }
  const counts = { epoch: (records.last(key)?.epoch ?? 0) + 1, round: 0, attempt: 0, interruptions: 0 }
  return { ...counts, ...runner, atMs, state: 'claimed', ...(nextMs < Infinity && { nextMs }) }
}

const reportSkipped = (job: Job, fromMs: number, untilMs: number, reason: string): void => {
  if (fromMs >= untilMs) return
  const times = `from ${isoOf(fromMs)} until before ${isoOf(untilMs)}`
  job.report('job-skipped', `the job "${job.name}" skips its runs ${times}, because ${reason}`)
}

const reportAfter$ = (job: Job, delayMs: number, message: string): Observable<never> =>
  timer(delayMs, job.context.node.scheduler).pipe(
    tap(() => job.report('job-late', message)),
    ignoreElements(),
  )
