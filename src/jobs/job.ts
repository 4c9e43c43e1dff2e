// How the nodes agree on who runs a job. Each node that may run it publishes a flag: `false`, or `true` as its claim.
//
// 1. When a run is due, the first node in the order of `owners` that has a flag claims the job, unless a live peer has a claim.
// 2. It checks the same twice more, 100 ms apart. Of two nodes that claim together, the later one sees the other and withdraws.
// 3. It records the attempt in the shared map. It starts the work 100 ms later, so that the record has left even if the work blocks.
// 4. It records the end of the run, and then withdraws its claim.
//
// The record says which run is next, so a node with a slow clock or a new node neither repeats nor misses one. The claim of a node ends
// when the node fails or leaves, and the next node finds the open record. This is no consensus: it needs claims to arrive in 200 ms.
import type { Subscription } from 'rxjs'
import { ConfigError, type Diagnostic, type Gossip, type Namespace, type Peer } from '../index.js'
import { messageOf, show, stackOf } from '../lib/show.js'
import { attempt$, type Outcome } from './attempt.js'
import { Progress, type Records, type RunRecord } from './progress.js'
import type { Timetable } from './timetable.js'
import type { JobEvent, JobLock, JobRun, JobWork } from './types.js'

const checkIntervalMs = 100
/** Two checks rather than one long wait: if the process hangs during one interval, messages still travel in the other. */
const checksAfterClaim = 2
/** Timers use the monotonic clock, so a waiting job looks this often whether the wall clock has jumped. */
const maxSleepMs = 10_000
const retryDelayMs = 5000
/** A run that has waited this long for a node, or for the previous run, is reported. */
const lateAfterMs = 60_000
/** A run that lasts this long is reported, even if no other run waits. */
const longRunMs = 24 * 60 * 60 * 1000
const maxErrorLength = 500

/** What all jobs of a node share. */
export interface JobContext {
  readonly gossip: Pick<Gossip, 'name' | 'status' | 'members' | 'owners'>
  readonly flags: Namespace
  readonly records: Records
  readonly emit: (event: JobEvent) => void
}

/** A job, with checked options. */
export interface JobDefinition {
  readonly name: string
  /** The key of its flag and of its record. */
  readonly key: string
  readonly work: JobWork
  /** `undefined` for `once`. */
  readonly timetable: Timetable | undefined
  readonly role: string | undefined
  readonly lock: JobLock | undefined
  readonly maxAttempts: number
  readonly keepMs: number
  /** Is called when the job is removed or has no run left, with the last record and with what the work has thrown on this node. */
  readonly closed: (record: RunRecord | undefined, cause: unknown) => void
}

/** An attempt that this node has recorded. */
interface Attempt {
  readonly record: RunRecord
  readonly run: JobRun
  readonly controller: AbortController
  hasStarted: boolean
}

/** One job on one node. */
export class Job {
  #progress: Progress
  readonly #receiving: Subscription
  #timer: Subscription | undefined
  /** How many checks the claim of this node has passed; `undefined` without a claim. */
  #checks: number | undefined
  #attempt: Attempt | undefined
  #checksWithoutNode = 0
  #thrown: unknown
  #isRemoved = false

  constructor(
    private readonly context: JobContext,
    private definition: JobDefinition,
  ) {
    this.#progress = this.#progressFromNow()
    this.#receiving = context.records.value$(definition.key).subscribe(() => this.#abortIfOvertaken())
    this.#checkAfter(0)
  }

  get hasClaim(): boolean {
    return this.#checks !== undefined
  }

  /** Closes the job as soon as this node has no claim. */
  remove(): void {
    if (this.#isRemoved) return
    this.#isRemoved = true
    if (!this.hasClaim) this.#close()
  }

  /** Registers the name again while the removed job still runs. A second `Job` would overlap with that run. */
  redefine(definition: JobDefinition): void {
    if (!this.#isRemoved) throw new ConfigError(`this node has a job ${show(definition.name)} already`)
    this.definition = definition
    this.#progress = this.#progressFromNow()
    this.#isRemoved = false
  }

  /** Closes the job at once, because the node has stopped. */
  stop(): void {
    const attempt = this.#attempt
    this.#close()
    attempt?.controller.abort()
    if (attempt?.hasStarted === true) this.#emit(attempt.run, { kind: 'aborted' })
  }

  #progressFromNow(): Progress {
    const { key, timetable } = this.definition
    return new Progress(this.context.records, key, timetable, Math.floor(this.#nowMs()))
  }

  #close(): void {
    this.#isRemoved = true
    this.#attempt = undefined
    this.#timer?.unsubscribe()
    this.#receiving.unsubscribe()
    if (this.context.gossip.status.kind !== 'stopped') this.context.flags.delete(this.definition.key)
    this.definition.closed(this.#progress.latest, this.#thrown)
  }

  #abortIfOvertaken(): void {
    // A lock may have refused the other node, so with a lock this node goes on.
    if (this.#attempt === undefined || this.definition.lock !== undefined) return
    if (this.#progress.isPast(this.#attempt.record)) this.#attempt.controller.abort()
  }

  #check(): void {
    const { gossip, flags, records } = this.context
    const { key } = this.definition
    if (!records.isReady) return this.#checkAfter(checkIntervalMs)
    this.#progress.begin(gossip.name)
    const waitMs = this.#progress.dueMs - this.#nowMs()
    if (waitMs === Infinity || this.#isRemoved) return this.#close()
    if (waitMs > 0 || !this.#mayClaim()) return this.#rest(waitMs > 0 ? Math.min(waitMs, maxSleepMs) : checkIntervalMs)
    if (this.#checks === undefined) {
      flags.set(key, true)
      this.#checks = 0
    } else if (flags.value(gossip.name, key) === true) this.#checks += 1 // unless flow control still delays the claim
    if (this.#checks < checksAfterClaim) this.#checkAfter(checkIntervalMs)
    else this.#recordAttempt()
  }

  #mayClaim(): boolean {
    const { gossip, flags } = this.context
    const { name, key, role } = this.definition
    const first = gossip.owners(key, { role }).find((member) => flags.value(member, key) !== undefined)
    this.#checksWithoutNode = first === undefined ? this.#checksWithoutNode + 1 : 0
    if (this.#checksWithoutNode === lateAfterMs / checkIntervalMs) {
      const nodes = role === undefined ? 'no node that takes work' : `no node with the role ${show(role)}`
      this.#report('job-late', `the job ${show(name)} is due, but ${nodes} has registered it`)
    }
    const isRival = ({ name: member, status }: Peer): boolean =>
      member !== gossip.name && status === 'alive' && flags.value(member, key) === true
    return first === gossip.name && ![...gossip.members.values()].some(isRival)
  }

  /** Withdraws the claim, and checks again later. */
  #rest(delayMs: number): void {
    const { gossip, flags } = this.context
    const { key, role } = this.definition
    this.#checks = undefined
    this.#attempt = undefined
    if (this.#isRemoved) return this.#close()
    this.#checkAfter(delayMs)
    if (role === undefined || gossip.members.get(gossip.name)?.roles.includes(role) === true) flags.set(key, false)
  }

  #recordAttempt(): void {
    const { name, timetable, maxAttempts } = this.definition
    const { latest, dueMs } = this.#progress
    const node = this.context.gossip.name
    const isRepeated = latest?.state === 'open'
    if (isRepeated && latest.attempt >= maxAttempts) {
      this.#fail({ ...latest, node }, `${latest.attempt} attempts were interrupted, the last one on ${latest.node}`)
      return this.#rest(0)
    }
    const atMs = isRepeated || timetable === undefined ? dueMs : timetable.catchUp(dueMs, this.#nowMs())
    if (atMs > dueMs) {
      const message =
        `the job ${show(name)} skips its runs from ${isoOf(dueMs)} until before ${isoOf(atMs)}, because they are more than ` +
        '"catchUpMs" late: its runs take longer than its interval, or no node was there to run it'
      this.#report('job-skipped', message)
    }
    const record: RunRecord = { atMs, attempt: isRepeated ? latest.attempt + 1 : 1, node, state: 'open' }
    this.#progress.write(record)
    const controller = new AbortController()
    const scheduledAt = new Date(timetable === undefined ? this.#progress.registeredMs : atMs)
    const run = { name, id: this.#idOf(record), scheduledAt, attempt: record.attempt, signal: controller.signal }
    const attempt = { record, run, controller, hasStarted: false }
    this.#attempt = attempt
    this.#after(checkIntervalMs, () => this.#start(attempt))
  }

  #start(attempt: Attempt): void {
    const { gossip } = this.context
    const { key, role, timetable, work, lock } = this.definition
    const { run, record } = attempt
    // A node that wakes from a long pause is no owner. A node that has begun to drain since its claim does this last run.
    const isAwake = gossip.status.kind === 'draining' || gossip.owners(key, { role }).includes(gossip.name)
    if (!isAwake || this.#progress.isPast(record)) return this.#rest(checkIntervalMs)
    const untilNextMs = Math.max(0, (timetable?.after(record.atMs) ?? Infinity) - this.#nowMs())
    const lateMs = Math.min(untilNextMs + lateAfterMs, longRunMs)
    const message = `${show(run.id)} has run for ${Math.round(lateMs / 1000)} s, and later runs wait for it: give its work a timeout`
    this.#after(lateMs, () => this.#report('job-late', message))
    attempt.hasStarted = true
    this.#emit(run, { kind: 'started' })
    if (this.#attempt !== attempt) return // a subscriber has stopped the node
    attempt$(run, work, lock).subscribe((outcome) => {
      if (this.#attempt === attempt) this.#guarded(() => this.#end(attempt, outcome))
    })
  }

  #end({ record, run }: Attempt, outcome: Outcome): void {
    const { kind, error } = outcome
    this.#attempt = undefined
    this.#thrown = error
    if (kind === 'failed') this.#fail(record, messageOf(error), stackOf(error))
    else if (kind === 'locked' && record.attempt > 1) {
      this.#fail(record, 'an attempt was interrupted, and the lock refuses another: check whether the work is complete')
    } else if (kind !== 'aborted') this.#progress.write({ ...record, state: 'completed' }, this.definition.keepMs)
    else if (!run.signal.aborted) {
      this.#report('job-failed', `the lock of ${show(run.id)} failed in attempt ${run.attempt}: ${stackOf(error)}`)
    }
    this.#rest(kind === 'aborted' && !run.signal.aborted ? retryDelayMs : 0)
    this.#emit(run, outcome)
  }

  #fail(record: RunRecord, reason: string, details = reason): void {
    this.#report('job-failed', `${show(this.#idOf(record))} failed: ${details}`)
    this.#progress.write({ ...record, state: 'failed', error: reason.slice(0, maxErrorLength) }, this.definition.keepMs)
  }

  #idOf({ atMs }: RunRecord): string {
    const { name, timetable } = this.definition
    return timetable === undefined ? name : `${name}@${isoOf(atMs)}`
  }

  #emit({ name, id, scheduledAt, attempt }: JobRun, outcome: Outcome): void {
    this.context.emit({ name, id, scheduledAt, attempt, ...outcome })
  }

  #report(kind: Diagnostic['kind'], message: string): void {
    this.context.flags.report({ kind, message, key: this.definition.name })
  }

  #nowMs(): number {
    return this.context.flags.clock().wallMs
  }

  #checkAfter(delayMs: number): void {
    this.#after(delayMs, () => this.#check())
  }

  #after(delayMs: number, step: () => void): void {
    this.#timer?.unsubscribe()
    this.#timer = this.context.flags.scheduler.schedule(() => this.#guarded(step), delayMs)
  }

  /** A node at its limits refuses writes. No caller could catch that error, and it must not end the process. */
  #guarded(step: () => void): void {
    try {
      step()
    } catch (cause) {
      const { name, key } = this.definition
      this.#report(
        'job-failed',
        `this node cannot coordinate the job ${show(name)}, and tries again: ${messageOf(cause)}`,
      )
      if (this.#attempt !== undefined) return
      this.#checks = undefined
      this.context.flags.delete(key) // so that another node goes ahead
      this.#checkAfter(retryDelayMs)
    }
  }
}

const isoOf = (unixMs: number): string => new Date(unixMs).toISOString()
