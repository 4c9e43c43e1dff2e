/**
 * Tests a rate limit with either algorithm, with or without a tolerance. After the deploy and its fault, one process is
 * isolated while it keeps serving requests. Finally, every client that used up its limit tries again. A second rate
 * limit exercises either resets or a one-second window.
 */
import { kinds, type Limiter } from '../../../features/rate-limit/limited-cluster.js'
import { isCut, transitMs } from '../disturbance.js'
import type { Fault, History, Process } from '../history.js'
import { isClockFault, isCpuFault } from '../plan.js'
import type { Run, Workload } from '../workload.js'
import { hasWarned, RefusalChecker, ResetChecker } from './rate-limit-lockouts.js'

const limit = 12
/** A window long enough to contain the whole history, even if a clock is off by a day. */
const windowMs = 365 * 86_400_000
const newClientEveryMs = 1000
const detectWithinMs = 10_000
/** A node that joins just before a failure is declared can report it late (see docs/reference/exceptions.md). */
const newcomerDetectsWithinMs = 2 * detectWithinMs
const mergeWithinMs = 20_000

const sides = ['the side of the victims', 'the other side'] as const
/**
 * The budget for requests just after a split heals. They may reach either side's owner, so they can use whatever both
 * sides have left.
 */
const bothSides = 'both sides'

/** A batch of simultaneous requests from one client to one process. */
interface Burst {
  readonly process: Process
  readonly wasIsolated: boolean
  /** Whether the process started during a partition and still listed a peer on the other side as alive. */
  readonly wasDetecting: boolean
  readonly size: number
  readonly allowed: number
  readonly sentMs: number
  readonly answeredMs: number
}

class RateLimitRun implements Run {
  readonly #kind: (typeof kinds)[number]
  readonly #tolerance: number
  readonly #timeoutMs: number
  readonly #limiters = new Map<Process, Limiter>()
  readonly #burstsByClient = new Map<string, Burst[]>()
  readonly #longWindow: RefusalChecker
  readonly #shortWindow: RefusalChecker
  readonly #resets: ResetChecker
  readonly #hasResets: boolean
  #isQuiet = false
  #isolated: Process | undefined
  #isolation: Fault | undefined

  constructor(private readonly history: History) {
    this.#kind = history.dice.one(kinds)
    this.#tolerance = history.dice.one([0, 0.75])
    this.#hasResets = history.dice.chance(0.5)
    // The guide recommends a longer timeout for multi-region clusters.
    this.#timeoutMs = Math.max(1000, 40 * history.plan.latencyMs)
    const options = { tolerance: this.#tolerance, timeoutMs: this.#timeoutMs }
    this.#longWindow = new RefusalChecker(history, this.#kind, { ...options, limit, windowMs })
    this.#shortWindow = new RefusalChecker(history, this.#kind, { ...options, name: 'polls', limit: 3, windowMs: 1000 })
    this.#resets = new ResetChecker(history, options)
    history.note(`the ${this.#kind} store has a tolerance of ${this.#tolerance}`)
  }

  readonly start: Run['start'] = (process) => {
    this.#limiters.set(process, this.#longWindow.limiterOf(process))
    const useSecondLimit = this.#hasResets
      ? this.#resets.start(process)
      : this.#shortWindow.limiterOf(process).bind(undefined, 'poller')
    return { ready: Promise.resolve(), act: () => this.#act(process, useSecondLimit) }
  }

  async afterDeploy(): Promise<void> {
    const { history } = this
    if (history.fault !== undefined) await this.#isolate(history.dice.one(history.running))
    this.#isQuiet = true
    await history.sleep(mergeWithinMs)
    const usedUp = [...this.#burstsByClient].filter(([, bursts]) =>
      bursts.some((burst) => this.#usesUpLimit(burst, bursts)),
    )
    await Promise.all(usedUp.map(([client]) => this.#expectRefusal(client)))
    await this.#resets.check(this.#faults)
  }

  /** The faults that can delay or drop messages. */
  get #faults(): Fault[] {
    return [this.history.fault ?? [], this.#isolation ?? []].flat().filter(({ kind }) => !isClockFault(kind))
  }

  readonly check = (): void => {
    this.#longWindow.check(this.#faults)
    this.#shortWindow.check(this.#faults)
    for (const [client, bursts] of this.#burstsByClient) {
      this.#checkBound(client, bursts)
      for (const burst of bursts) this.#checkWait(client, burst)
    }
  }

  #act(process: Process, useSecondLimit: () => Promise<unknown>): void {
    if (this.#isQuiet) return
    const { dice, nowMs } = this.history
    const newest = Math.floor(nowMs / newClientEveryMs)
    const client = dice.chance(0.5) ? newest : dice.between(0, newest)
    void this.#send(process, `client-${client}`, dice.one([1, 1, 4, limit]))
    if (dice.chance(0.3)) void useSecondLimit()
  }

  async #send(process: Process, client: string, size: number): Promise<Burst> {
    const { history } = this
    const sentMs = history.nowMs
    const wasIsolated = process === this.#isolated
    const wasDetecting = this.#isDetectingPartition(process)
    const answers = await Promise.all(Array.from({ length: size }, () => this.#limiters.get(process)!(client)))
    const allowed = answers.filter(({ isAllowed }) => isAllowed).length
    const burst = { process, wasIsolated, wasDetecting, size, allowed, sentMs, answeredMs: history.nowMs }
    // The simulator still runs a killed process's timers, but a real client would never get these answers.
    if (process.wasKilled) return burst
    this.#burstsByClient.set(client, [...(this.#burstsByClient.get(client) ?? []), burst])
    history.trace(process, `allows ${allowed} of ${size} requests of ${client} after ${history.nowMs - sentMs} ms`)
    return burst
  }

  /**
   * Checks whether a process that started during the partition has yet to detect it. It can learn about an unreachable
   * peer from its own side, and only starts waiting for that peer then.
   */
  #isDetectingPartition(process: Process): boolean {
    const { fault, processes, nowMs } = this.history
    if (fault?.kind !== 'partition' || process.startMs <= fault.fromMs) return false
    if (nowMs >= Math.min(fault.untilMs, process.startMs + newcomerDetectsWithinMs)) return false
    const isCutOff = ({ host }: Process): boolean => fault.victims.some((victim) => victim.host === host)
    return processes.some(
      (other) => isCutOff(other) !== isCutOff(process) && process.gossip.members.get(other.name)?.status === 'alive',
    )
  }

  async #isolate(process: Process): Promise<void> {
    const { history } = this
    await history.sleep(mergeWithinMs)
    history.note(`FAULT: ${process.id} is isolated`)
    history.cluster.network.partition([process.host])
    this.#isolated = process
    const durationMs = history.dice.between(2000, 25_000)
    this.#isolation = {
      kind: 'partition',
      victims: [process],
      fromMs: history.nowMs,
      untilMs: history.nowMs + durationMs,
    }
    await history.sleep(durationMs)
    history.note('FAULT ends')
    history.cluster.network.heal()
    await history.sleep(3000)
    this.#isolated = undefined
  }

  /**
   * Checks whether a burst uses up the limit on its own, under conditions where the guide doesn't allow its hits to be
   * lost.
   */
  #usesUpLimit(burst: Burst, bursts: readonly Burst[]): boolean {
    const { wasIsolated, size, allowed, sentMs, answeredMs } = burst
    if (size < limit || this.#hasTimedOut(burst)) return false
    // The throttler doesn't count rejected requests, and the isolated side may have started again from zero.
    const hasUncountedRequests = this.#kind === 'throttler' && allowed < limit
    if (hasUncountedRequests && (wasIsolated || this.#mayCountLostHits(burst, bursts))) return false
    const { fault, plan } = this.history
    if (fault === undefined || sentMs > fault.untilMs + mergeWithinMs) return true
    // Both replicas of a counter may have been partitioned off and then replaced by the deploy.
    if (plan.fault.kind === 'partition' && fault.victims.length > 1) return false
    return answeredMs + transitMs(this.history) < fault.fromMs
  }

  /**
   * Checks whether a burst was counted together with hits that may have been lost. While the owner is isolated, a
   * process counts locally, and that count includes its own timed-out hits.
   */
  #mayCountLostHits({ process, sentMs, answeredMs }: Burst, bursts: readonly Burst[]): boolean {
    if (this.#isolation === undefined || answeredMs < this.#isolation.fromMs) return false
    const earlier = bursts.filter((other) => other.process === process && other.answeredMs <= answeredMs)
    return hasWarned(process, 'api', sentMs, answeredMs) && earlier.some((other) => this.#hasTimedOut(other))
  }

  /**
   * Checks that a client that used up its limit is still rejected. Its first few requests may get through on the
   * process's allowance.
   */
  async #expectRefusal(client: string): Promise<void> {
    const { history } = this
    const allowance = Math.floor((limit * this.#tolerance) / history.running.length)
    const { allowed } = await this.#send(history.dice.one(history.running), client, allowance + 1)
    if (allowed > allowance) history.violate('a used-up limit is not forgotten', client)
    history.count('used-up limits')
  }

  #checkWait(client: string, { process, sentMs, answeredMs }: Burst): void {
    const { fault, longestCpuWaitMs } = this.history
    const pausedMs = fault?.kind === 'pause' && fault.victims.includes(process) ? fault.untilMs - fault.fromMs : 0
    // A request waits for the core twice: once to send its batch, and once to time out.
    if (Math.floor(answeredMs - sentMs) > this.#timeoutMs + pausedMs + 2 * longestCpuWaitMs)
      this.history.violate('no request waits beyond timeoutMs', `${client} from ${sentMs} to ${answeredMs} ms`)
  }

  /**
   * Checks that a client didn't get too many requests through. Each allowed request is charged to a budget worth one
   * limit. Without a fault, the whole cluster shares a single budget.
   */
  #checkBound(client: string, bursts: readonly Burst[]): void {
    const { history } = this
    const firstMs = Math.min(...bursts.map(({ sentMs }) => sentMs))
    const spent = new Map<string, number>()
    const mixedBudgets = new Set<string>()
    for (const burst of bursts) {
      const budget = this.#budgetOf(burst)
      spent.set(budget, (spent.get(budget) ?? 0) + burst.allowed)
      const pooled = budget.startsWith(bothSides) ? sides.map((side) => budget.replace(bothSides, side)) : []
      const allowed = [budget, ...pooled].reduce((sum, name) => sum + (spent.get(name) ?? 0), 0)
      // Each process that starts adds one more allowance.
      const starts = history.processes.filter(
        ({ startMs, readyMs }) => readyMs + transitMs(history) >= firstMs && startMs <= burst.answeredMs,
      )
      if (this.#mayBeFromOwner(burst, budget)) mixedBudgets.add(budget)
      const limits = mixedBudgets.has(budget) ? 2 : 1
      const bound = limit * (limits + this.#tolerance * (1 + starts.length / history.plan.size))
      if (allowed > bound * Math.max(1, pooled.length))
        return history.violate(
          'no client exceeds the bound',
          `${client} has got ${allowed} from ${budget} at ${burst.answeredMs} ms`,
        )
    }
    const total = [...spent.values()].reduce((sum, allowed) => sum + allowed)
    history.count(`clients with up to ${Math.ceil(total / (limit * (1 + this.#tolerance)))} times their limit`)
  }

  /**
   * Checks whether a burst that was charged to its own process may really have been answered by the owner. A late
   * answer looks like a local decision, so such a budget is worth two limits.
   */
  #mayBeFromOwner(burst: Burst, budget: string): boolean {
    if (burst.allowed === 0 || !budget.includes(burst.process.id)) return false
    // On a slow core, even the owner's answers can arrive after `timeoutMs`.
    return this.#hasTimedOut(burst) ? isCpuFault(this.history.plan.fault.kind) : burst.answeredMs > burst.sentMs
  }

  #budgetOf(burst: Burst): string {
    const { fault } = this.history
    const inIsolation = this.#isolation && this.#budgetDuring(this.#isolation, burst)
    if (inIsolation !== undefined) return `${inIsolation} in the isolation`
    if (fault === undefined || isClockFault(fault.kind)) return 'the cluster'
    // Both replicas of a counter may have been partitioned off and then replaced by the deploy.
    const mayLoseBoth = fault.kind === 'partition' && fault.victims.length > 1 && burst.sentMs > fault.fromMs
    return this.#budgetDuring(fault, burst) ?? (mayLoseBoth ? 'the healed cluster' : 'the cluster')
  }

  /** Returns the extra budget, if any, that a burst may use because of a fault. These match the bounds in the guide. */
  #budgetDuring({ kind, victims, fromMs, untilMs }: Fault, burst: Burst): string | undefined {
    const { history } = this
    const { process, sentMs, answeredMs } = burst
    const detectedMs = fromMs + detectWithinMs + transitMs(history) + this.#timeoutMs
    const endMs = untilMs === fromMs ? detectedMs : untilMs + mergeWithinMs
    if (answeredMs + transitMs(history) < fromMs || sentMs > endMs) return undefined
    const isSettled = kind === 'partition' && sentMs > detectedMs && answeredMs < untilMs && !burst.wasDetecting
    if (!isSettled && hasWarned(process, 'api', sentMs, answeredMs)) {
      if (this.#hasTimedOut(burst)) return `the lost hits of ${process.id}`
      // A process decides locally either immediately, or when there's no time left for another attempt.
      if (answeredMs === sentMs || answeredMs - sentMs > this.#timeoutMs / 2) return `${process.id} alone`
    }
    if (answeredMs <= fromMs + history.plan.latencyMs * 2)
      return isCpuFault(kind) ? undefined : 'the hits without a backup'
    const splitsCluster = kind === 'partition' || kind === 'pause' || isCut(history.plan)
    if (!splitsCluster) return undefined
    if (answeredMs > untilMs) return bothSides
    return victims.some(({ host }) => host === process.host) ? sides[0] : sides[1]
  }

  #hasTimedOut({ sentMs, answeredMs }: Burst): boolean {
    // Round up, because times are fractional after an overload, and rounding errors can put the difference just under
    // the timeout.
    return Math.ceil(answeredMs - sentMs) >= this.#timeoutMs
  }
}

export const rateLimits: Workload = {
  name: 'rate-limits',
  actEveryMs: 600,
  settleMs: 0,
  begin: (history) => new RateLimitRun(history),
}
