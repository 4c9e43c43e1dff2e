/**
 * One rate limit, with either algorithm, and with or without a tolerance. After the deploy and its fault, one process is
 * isolated and keeps answering requests. At the end, each client that has used up its limit tries again.
 */
import { kinds, type Limiter, limiters } from '../../integrations/rate-limit/limited-cluster.js'
import { transitMs } from '../disturbance.js'
import type { History, Process } from '../history.js'
import type { Run, Workload } from '../workload.js'

const limit = 12
/** The whole history lies in one window, even if a clock is wrong by a day. */
const windowMs = 365 * 86_400_000
const newClientEveryMs = 1000
/** A node reports `rate-limit-local` at most once in this time. */
const reportIntervalMs = 10_000
const mergeWithinMs = 20_000

/** Requests that one client sends to one process at the same time. */
interface Burst {
  readonly process: Process
  readonly wasIsolated: boolean
  readonly wasInSeparateCluster: boolean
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
  #isQuiet = false
  #isolated: Process | undefined

  constructor(private readonly history: History) {
    this.#kind = history.dice.one(kinds)
    this.#tolerance = history.dice.one([0, 0.75])
    // The guide recommends a longer timeout for processes in several regions.
    this.#timeoutMs = Math.max(1000, 40 * history.plan.latencyMs)
    history.note(`the ${this.#kind} store has a tolerance of ${this.#tolerance}`)
  }

  readonly start: Run['start'] = (process) => {
    const options = { limit, windowMs, tolerance: this.#tolerance, timeoutMs: this.#timeoutMs }
    this.#limiters.set(process, limiters[this.#kind](process.gossip, options))
    return { ready: Promise.resolve(), act: () => this.#act(process) }
  }

  async afterDeploy(): Promise<void> {
    const { history } = this
    if (history.fault !== undefined) await this.#isolate(history.dice.one(history.running))
    this.#isQuiet = true
    await history.sleep(mergeWithinMs)
    const usedUp = [...this.#burstsByClient].filter(([, bursts]) => bursts.some((burst) => this.#usesUpLimit(burst)))
    await Promise.all(usedUp.map(([client]) => this.#expectRefusal(client)))
  }

  readonly check = (): void => {
    for (const [client, bursts] of this.#burstsByClient) this.#checkBound(client, bursts)
  }

  #act(process: Process): void {
    if (this.#isQuiet) return
    const { dice, nowMs } = this.history
    const newest = Math.floor(nowMs / newClientEveryMs)
    const client = dice.chance(0.5) ? newest : dice.between(0, newest)
    void this.#send(process, `client-${client}`, dice.one([1, 1, 4, limit]))
  }

  async #send(process: Process, client: string, size: number): Promise<Burst> {
    const { history } = this
    const sentMs = history.nowMs
    const wasIsolated = process === this.#isolated
    const wasInSeparateCluster = this.#isInSeparateCluster(process)
    const answers = await Promise.all(Array.from({ length: size }, () => this.#limiters.get(process)!(client)))
    const allowed = answers.filter(({ isAllowed }) => isAllowed).length
    const burst = { process, wasIsolated, wasInSeparateCluster, size, allowed, sentMs, answeredMs: history.nowMs }
    this.#burstsByClient.set(client, [...(this.#burstsByClient.get(client) ?? []), burst])
    history.trace(process, `allows ${allowed} of ${size} requests of ${client} after ${history.nowMs - sentMs} ms`)
    return burst
  }

  /** Whether the deploy has replaced all processes that a partition has cut off, and this successor knows no other member. */
  #isInSeparateCluster({ gossip }: Process): boolean {
    const { fault, nowMs } = this.history
    if (fault?.kind !== 'partition' || nowMs > fault.untilMs + mergeWithinMs) return false
    const cutOffNames = fault.victims.map(({ name }) => name)
    const knowsOtherSide = [...gossip.members.keys()].some((name) => !cutOffNames.includes(name))
    return !knowsOtherSide && fault.victims.every(({ endMs }) => endMs <= nowMs)
  }

  async #isolate(process: Process): Promise<void> {
    const { history } = this
    await history.sleep(mergeWithinMs)
    history.note(`FAULT: ${process.id} is isolated`)
    history.cluster.network.partition([process.host])
    this.#isolated = process
    await history.sleep(history.dice.between(2000, 25_000))
    history.note('FAULT ends')
    history.cluster.network.heal()
    await history.sleep(3000)
    this.#isolated = undefined
  }

  /** Whether a burst has reached the limit by itself, and the guide allows no loss of its hits. */
  #usesUpLimit({ wasIsolated, size, allowed, sentMs, answeredMs }: Burst): boolean {
    // After an overload, times are fractional, so the difference may miss the timeout by a rounding error.
    const hasTimedOut = Math.round(answeredMs - sentMs) >= this.#timeoutMs
    if (size < limit || hasTimedOut) return false
    // The throttler does not count refused requests, and the isolated side may continue from zero.
    if (wasIsolated && this.#kind === 'throttler' && allowed < limit) return false
    const { fault, plan } = this.history
    if (fault === undefined || sentMs > fault.untilMs + mergeWithinMs) return true
    // Both replicas of a counter may have been cut off, and then replaced by the deploy.
    if (plan.fault.kind === 'partition' && fault.victims.length > 1) return false
    return answeredMs + transitMs(this.history) < fault.fromMs
  }

  /** The first requests may use the allowance of the process. */
  async #expectRefusal(client: string): Promise<void> {
    const { history } = this
    const allowance = Math.floor((limit * this.#tolerance) / history.running.length)
    const { allowed } = await this.#send(history.dice.one(history.running), client, allowance + 1)
    if (allowed > allowance) history.violate('a used-up limit is not forgotten', client)
    history.count('used-up limits')
  }

  /** Checks the first burst that exceeds the guide's bound. A separate cluster has a limit of its own. */
  #checkBound(client: string, bursts: readonly Burst[]): void {
    const { history } = this
    const firstMs = Math.min(...bursts.map(({ sentMs }) => sentMs))
    let allowed = 0
    for (const burst of bursts) {
      if (!burst.wasInSeparateCluster) allowed += burst.allowed
      if (allowed <= limit * (1 + this.#tolerance)) continue
      if (this.#isExcused(firstMs, burst.answeredMs)) history.count('clients beyond the bound, with an excuse')
      else history.violate('no client exceeds the bound', `${client} has got ${allowed} at ${burst.answeredMs} ms`)
      return
    }
    history.count('clients within the bound')
  }

  /** Whether a process has crashed or reported local counting in this time, or has started with a new allowance. */
  #isExcused(fromMs: number, untilMs: number): boolean {
    const isWithin = (atMs: number, lastsMs = 0): boolean => fromMs <= atMs + lastsMs && atMs <= untilMs
    return this.history.processes.some(
      ({ wasKilled, endMs, startMs, diagnostics }) =>
        (wasKilled && isWithin(endMs)) ||
        (this.#tolerance > 0 && isWithin(startMs)) ||
        diagnostics.some(({ kind, atMs }) => kind === 'rate-limit-local' && isWithin(atMs, reportIntervalMs)),
    )
  }
}

export const rateLimits: Workload = {
  name: 'rate-limits',
  actEveryMs: 600,
  settleMs: 0,
  begin: (history) => new RateLimitRun(history),
}
