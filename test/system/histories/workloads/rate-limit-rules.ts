/**
 * Checks the two rules that docs/guides/rate-limit.md promises. Neither asks why a result was wrong.
 *
 * 1. Results are exact, except around the time that a process or link is down, or a process reports `rate-limit-local`.
 * 2. A process only reports that around the time that a process or link is down, or the CPU is overloaded. The simulator
 *    knows when that is, so the library can't excuse itself with a warning.
 */
import { recoveryMs, transitMs } from '../disturbance.js'
import type { Fault, History, Process } from '../history.js'
import { isClockFault, isCpuFault } from '../plan.js'
import { seconds } from '../report.js'

/** The minimum interval between a store's warnings. Each also stands for those that it suppresses. */
const warningIntervalMs = 10_000
const detectWithinMs = 10_000
/** The time allowed for warnings to stop after a fault. A node that joins just before a failure can detect it late. */
export const calmWithinMs = 2 * detectWithinMs

export interface Limit {
  readonly name: string
  readonly limit: number
  readonly windowMs: number
}

/** A call to a store, or a series of calls. */
interface Calls {
  readonly client: string
  readonly sentMs: number
  answeredMs: number
}

export interface Request extends Calls {
  readonly process: Process
  /** Stays `undefined` if the process is killed before it answers. */
  isAllowed?: boolean
}

/** Two hits, a reset and another hit, and the count that they left at the end of the history. */
export interface Reset extends Calls {
  hits?: number | undefined
}

type Period = Pick<Fault, 'fromMs' | 'untilMs'>

export class RateLimitRules {
  /** The faults that take a process or link down. */
  readonly #outages: readonly Fault[]

  /** @param isolation The partition that follows the deploy and its fault. */
  constructor(
    private readonly history: History,
    private readonly options: { readonly tolerance: number; readonly timeoutMs: number },
    private readonly isolation: Fault | undefined,
  ) {
    const faults = [history.fault ?? [], isolation ?? []].flat()
    this.#outages = faults.filter(({ kind }) => !isClockFault(kind) && !isCpuFault(kind))
  }

  /** Checks rule 2. */
  checkWarnings(): void {
    const { history } = this
    const { timeoutMs } = this.options
    for (const { id, diagnostics } of history.processes) {
      for (const { atMs, message } of diagnostics.filter(({ kind }) => kind === 'rate-limit-local')) {
        const isDown = ({ fromMs, untilMs, victims }: Fault): boolean =>
          fromMs <= atMs && (atMs <= untilMs + calmWithinMs + timeoutMs || this.#isHalfDown(victims, atMs))
        if (this.#outages.some(isDown) || this.#isOverloaded(atMs)) history.count('warnings')
        else history.violate('only a fault or an overload causes a warning', `${id} at ${seconds(atMs)}: ${message}`)
      }
    }
  }

  /** Checks that a client is only refused after it has sent more than the limit in one window. */
  checkRefusals({ name, limit, windowMs }: Limit, requests: readonly Request[]): void {
    const { history } = this
    // A counter doesn't age in transit. It may take three hops, and wait four round trips for a connection.
    const lifeMs = windowMs + 11 * (1.1 * history.plan.latencyMs + history.longestCpuWaitMs + 1)
    const isExact = this.#exactnessOf(name)
    for (const refused of requests.filter(({ isAllowed }) => isAllowed === false)) {
      // A hit that isn't exact may count late, or twice.
      const fromMs = isExact(refused) ? refused.sentMs - lifeMs : -Infinity
      const hits = requests.filter(({ sentMs, answeredMs }) => sentMs <= refused.answeredMs && answeredMs >= fromMs)
      if (hits.length > limit || hits.length + hits.filter((hit) => !isExact(hit)).length > limit)
        history.count('refusals')
      else history.violate('no client is refused below its limit', `${refused.client} at ${seconds(refused.sentMs)}`)
    }
  }

  /**
   * Checks that a client's exact requests share one limit, and so do those on each side of a detected partition.
   *
   * @param last A full limit of simultaneous requests to one process, sent after the cluster has recovered.
   */
  checkBound({ name, limit }: Limit, requests: readonly Request[], last: readonly Request[]): void {
    const { history } = this
    const { tolerance } = this.options
    const { client, sentMs: firstMs } = requests[0]!
    const isExact = this.#exactnessOf(name)
    const scopeOf = (request: Request) => this.#sideOf(request) ?? (isExact(request) ? 'the cluster' : undefined)
    const counted = requests.filter((request) => request.isAllowed === true && scopeOf(request) !== undefined)
    for (const scope of new Set(counted.map(scopeOf))) {
      const allowed = counted.filter((request) => scopeOf(request) === scope)
      // Each process that starts adds one more allowance.
      const starts = history.processes.filter(
        ({ startMs, readyMs }) => readyMs + transitMs(history) >= firstMs && startMs <= allowed.at(-1)!.answeredMs,
      )
      history.count(`requests allowed by ${scope}`, allowed.length)
      if (allowed.length > limit * (1 + tolerance * (1 + starts.length / history.plan.size)))
        history.violate('no client exceeds the bound', `${client} got ${allowed.length} from ${scope}`)
    }
    const allowance = Math.floor((limit * tolerance) / history.running.length)
    const allowedLast = last.filter(({ isAllowed }) => isAllowed).length
    if (allowedLast > Math.max(0, limit - counted.length) + allowance)
      history.violate('no hit is forgotten', `${client} got ${counted.length}, and ${allowedLast} more at the end`)
  }

  checkResets(name: string, resets: readonly Reset[]): void {
    for (const { client, hits = 0 } of resets.filter(this.#exactnessOf(name))) {
      if (hits === 1) this.history.count('exact resets')
      else this.history.violate('a reset clears the earlier hits, and no others', `${client} has ${hits} hits`)
    }
  }

  checkWait({ client, process, sentMs, answeredMs }: Request): void {
    const { fault, longestCpuWaitMs } = this.history
    const pausedMs = fault?.kind === 'pause' && fault.victims.includes(process) ? fault.untilMs - fault.fromMs : 0
    // A request waits for the core twice: once to send its batch, and once to time out.
    if (
      !process.wasKilled &&
      Math.floor(answeredMs - sentMs) > this.options.timeoutMs + pausedMs + 2 * longestCpuWaitMs
    )
      this.history.violate('no request waits beyond timeoutMs', `${client} from ${sentMs} to ${answeredMs} ms`)
  }

  /** Returns a function that checks whether rule 1 requires the results of some calls to a store to be exact. */
  #exactnessOf(store: string): (calls: Calls) => boolean {
    const { history } = this
    const warnings = history.processes
      .flatMap(({ diagnostics }) => diagnostics)
      .filter(({ kind, key }) => kind === 'rate-limit-local' && key === store)
    const periods: Period[] = [
      ...warnings.map(({ atMs }) => ({ fromMs: atMs - this.options.timeoutMs, untilMs: atMs + warningIntervalMs })),
      ...this.#outages.map(({ kind, victims, fromMs, untilMs }) => ({
        // If the deploy replaces two processes that are cut off together, both copies of an older counter may be lost.
        fromMs: kind === 'partition' && victims.length > 1 ? 0 : fromMs,
        untilMs: untilMs + recoveryMs,
      })),
    ]
    // A hit is only safe once it has reached the owner and its backup.
    const marginMs = transitMs(history)
    return ({ sentMs, answeredMs }) =>
      periods.every(({ fromMs, untilMs }) => answeredMs + marginMs < fromMs || untilMs + marginMs < sentMs)
  }

  /** Returns a request's side of the isolation, if both sides had detected it by then. */
  #sideOf({ process, sentMs, answeredMs }: Request): string | undefined {
    if (this.isolation === undefined) return undefined
    const { victims, fromMs, untilMs } = this.isolation
    const detectedMs = fromMs + detectWithinMs + transitMs(this.history) + this.options.timeoutMs
    if (sentMs <= detectedMs || answeredMs + transitMs(this.history) >= untilMs) return undefined
    return victims.includes(process) ? 'an isolated process' : 'the rest of the cluster'
  }

  /** Checks whether half of the processes have been killed, which the others can't tell from a partition. */
  #isHalfDown(victims: readonly Process[], atMs: number): boolean {
    const serving = this.history.processes.filter(({ readyMs, leaveMs, endMs }) => {
      return readyMs + transitMs(this.history) < atMs && atMs < Math.min(leaveMs, endMs)
    })
    return victims.filter(({ wasKilled }) => wasKilled).length >= serving.length
  }

  /**
   * Checks whether the core was slow enough for an owner to miss its shortest deadline, which is half of `timeoutMs`.
   * It may need ten round trips, and each message waits for the core.
   */
  #isOverloaded(atMs: number): boolean {
    const { cpuWaitsMs, plan } = this.history
    const { timeoutMs } = this.options
    const recent = cpuWaitsMs.slice(Math.max(0, Math.floor((atMs - timeoutMs) / 1000) - 2), Math.floor(atMs / 1000) + 1)
    return recent.some((waitMs) => 20 * (1.1 * plan.latencyMs + waitMs) >= timeoutMs / 2)
  }
}
