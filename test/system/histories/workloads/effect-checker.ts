/** Records each call of an event handler, and checks that only a failed attempt or a fault repeats one. */
import { type EventContext, Refusal } from 'grapevine-rx/entities'
import { defer, NEVER, type Observable, tap } from 'rxjs'
import { isDisturbed, transitMs } from '../disturbance.js'
import type { History, Process, Timed } from '../history.js'
import { isClockFault } from '../plan.js'
import { seconds } from '../report.js'

/** These limits are low, so that a short history reaches them. */
export const handlerOptions = {
  handlerConcurrency: 2,
  handlerTimeoutMs: 5000,
  retry: { maxRetries: 2, firstDelayMs: 500 },
}

/** The successes of fast handlers may wait this long for their commit. */
const collectMs = 1000
/** A process that has lost its claim may still start the events that it has queued, until its running handlers end. */
const staleClaimMs = 2 * handlerOptions.handlerTimeoutMs

type About = Pick<EventContext, 'id' | 'key' | 'attempt' | 'isLastAttempt'>

export interface HandlerCall extends About {
  readonly process: Process
  readonly kind: string
  readonly startMs: number
  endMs: number
  /** A call stays `running` if its process ends first. */
  outcome: 'running' | 'succeeded' | 'failed' | 'refused'
}

/** A process has tried to save the row of an entity. */
export type Write = Timed<{ readonly id: string; readonly process: Process }>

/** What the checker needs to find the fault that explains a duplicate. */
export interface FaultEvidence {
  /** Whether a fault excuses the timeout of a command that this process has sent at this time. */
  readonly mayWait: (process: Process, calledMs: number) => boolean
  readonly writes: readonly Write[]
}

/** Whether no attempt should follow this call. */
export const isFinal = ({ outcome, isLastAttempt }: HandlerCall): boolean =>
  outcome === 'failed' ? isLastAttempt : outcome !== 'running'

export class EffectChecker {
  readonly #callsByKey = new Map<string, HandlerCall[]>()
  readonly #running = new Set<HandlerCall>()

  constructor(
    private readonly history: History,
    private readonly faults: FaultEvidence,
  ) {}

  callsOf(key: string): readonly HandlerCall[] {
    return this.#callsByKey.get(key) ?? []
  }

  /** Runs a handler, and records its call. An unsubscription counts as a timeout. */
  record$(process: Process, kind: string, about: About, handler: () => Observable<unknown>): Observable<unknown> {
    const { history } = this
    if (process.wasKilled) return NEVER
    const { id, key, attempt, isLastAttempt } = about
    const times = { startMs: history.nowMs, endMs: Infinity }
    const call: HandlerCall = { process, kind, id, key, attempt, isLastAttempt, ...times, outcome: 'running' }
    this.#callsByKey.set(key, [...this.callsOf(key), call])
    this.#running.add(call)
    this.#checkStart(call)
    const end = (outcome: HandlerCall['outcome']): void => {
      this.#running.delete(call)
      if (process.wasKilled || process.gossip.status === 'stopped') return
      Object.assign(call, { outcome, endMs: history.nowMs })
      history.count(`handler calls that ${outcome}`)
      history.trace(process, `ends ${describeCall(call)}`)
    }
    return defer(handler).pipe(
      tap({
        complete: () => end('succeeded'),
        error: (error: unknown) => end(error instanceof Refusal ? 'refused' : 'failed'),
        unsubscribe: () => end('failed'),
      }),
    )
  }

  check(): void {
    for (const calls of this.#callsByKey.values())
      for (let i = 1; i < calls.length; i++) this.#checkRepetition(calls[i]!, calls.slice(0, i))
  }

  #checkStart(call: HandlerCall): void {
    const { history } = this
    const { process, kind, attempt, isLastAttempt } = call
    const { handlerConcurrency, retry } = handlerOptions
    const { status } = process.gossip
    if (status !== 'ready' && !(status === 'draining' && this.#mayBeLast(process)))
      history.violate('only a ready process begins a handler', `${status}: ${describeCall(call)}`)
    const { length } = [...this.#running].filter((other) => other.process === process && other.kind === kind)
    if (length > handlerConcurrency) history.violate('handlers keep their concurrency limit', describeCall(call))
    if (length === handlerConcurrency) history.count('handler calls at the concurrency limit')
    if (attempt > retry.maxRetries + 1 || isLastAttempt !== attempt > retry.maxRetries)
      history.violate('the attempts end at their limit', describeCall(call))
  }

  /** Whether a process can reach no other that is ready. */
  #mayBeLast(process: Process): boolean {
    const { running, nowMs } = this.history
    return running.every((other) => other.gossip.status !== 'ready' || this.#areSeparated(process, other, nowMs, nowMs))
  }

  #checkRepetition(call: HandlerCall, earlier: readonly HandlerCall[]): void {
    const { history } = this
    // Each earlier call must have failed, or have a fault of its own. So one fault does not excuse further duplicates.
    for (const before of earlier) {
      const detail = `${describeCall(before)}, and then ${describeCall(call)}`
      if (before.outcome === 'failed' && before.endMs <= call.startMs && before.attempt < call.attempt) {
        const minDelayMs = (handlerOptions.retry.firstDelayMs * 2 ** (before.attempt - 1)) / 2
        const isEarly = call.startMs - before.endMs < minDelayMs && !isClockFault(history.plan.fault.kind)
        if (isEarly && this.#causeOf(before, call) === undefined) this.history.violate('a retry backs off', detail)
        continue
      }
      const cause = this.#causeOf(before, call)
      if (cause === undefined) this.history.violate('only a fault repeats an effect', detail)
      else history.count(`effects repeated after ${cause}`)
    }
  }

  /** The fault that explains a duplicate. It must hit one of the two calls before the first outcome is committed. */
  #causeOf(first: HandlerCall, second: HandlerCall): string | undefined {
    const { history, faults } = this
    const { process } = first
    // The commit may have to wait for a new owner, which takes several round trips.
    const committedMs = first.endMs + collectMs + 2 * transitMs(history)
    const mayBeUncommitted = process.endMs <= committedMs || faults.mayWait(process, first.endMs)
    if (process.wasKilled && process.endMs <= second.startMs && mayBeUncommitted) return 'a crash'
    const hasTimedOut = process.diagnostics.some(({ kind }) => kind === 'leave-timeout')
    if (hasTimedOut && faults.mayWait(process, process.leaveMs)) return 'a leave that a fault has delayed'

    const fromMs = first.startMs - staleClaimMs
    const untilMs = Math.min(committedMs, second.startMs)
    const runners = [process, second.process]
    const { fault } = history
    if (fault?.kind === 'pause' && runners.some((runner) => fault.victims.includes(runner)))
      if (fault.fromMs <= untilMs && fromMs <= fault.untilMs) return 'a pause'
    // A third process can revoke the claim of a runner that it cannot reach.
    const writes = faults.writes.filter(({ id, atMs }) => id === first.id && fromMs <= atMs && atMs <= second.startMs)
    const isCutOff = (runner: Process): boolean =>
      writes.some((write) => this.#areSeparated(runner, write.process, first.startMs, untilMs))
    return runners.some(isCutOff) ? 'a partition or an overload' : undefined
  }

  /** Whether two running processes could not communicate at some moment of this time. Those of two clusters never can. */
  #areSeparated(one: Process, other: Process, fromMs: number, untilMs: number): boolean {
    const { history } = this
    if (history.processes.includes(one) !== history.processes.includes(other)) return true
    if (one.wasKilled || other.wasKilled || history.fault?.kind === 'pause') return false
    return isDisturbed(history, [one, other], fromMs, untilMs)
  }
}

const describeCall = ({ kind, id, attempt, process, startMs, endMs, outcome }: HandlerCall): string =>
  `${kind} of ${id}, attempt ${attempt} on ${process.id} (${seconds(startMs)} to ${seconds(endMs)}, ${outcome})`
