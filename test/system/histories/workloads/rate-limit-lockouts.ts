/** The lower bounds of rate limits: a client below its limit gets through, and so does one whose key was reset. */
import { createRateLimitStore, type RateLimitOptions, type RateLimitStore } from 'grapevine-rx/rate-limit'
import { type kinds, type Limit, type Limiter, limiters } from '../../../features/rate-limit/limited-cluster.js'
import { isCut, transitMs } from '../disturbance.js'
import type { Fault, History, Process } from '../history.js'

/** This long after the end of a fault, a delayed hit or counter may still arrive. */
const delayedHitsMs = 10_000
/** A node reports `rate-limit-local` at most once in this time. */
const reportIntervalMs = 10_000

/** Whether a report of `rate-limit-local` by its own process covers a request. */
export const hasWarned = ({ diagnostics }: Process, store: string, sentMs: number, answeredMs: number): boolean =>
  diagnostics.some(
    ({ kind, key, atMs }) =>
      kind === 'rate-limit-local' && key === store && sentMs <= atMs + reportIntervalMs && atMs <= answeredMs,
  )

interface Request {
  readonly sentMs: number
  answeredMs: number
  isRefused: boolean
}

/** A rate limit that records its requests. Each refusal needs more than `limit` of them within one window. */
export class RefusalChecker {
  readonly #requestsByClient = new Map<string, Request[]>()

  constructor(
    private readonly history: History,
    private readonly kind: (typeof kinds)[number],
    private readonly options: Limit,
  ) {}

  limiterOf(process: Process): Limiter {
    const limiter = limiters[this.kind](process.gossip, this.options)
    return async (client) => {
      const request = { sentMs: this.history.nowMs, answeredMs: Infinity, isRefused: false }
      this.#requestsByClient.set(client, [...(this.#requestsByClient.get(client) ?? []), request])
      const answer = await limiter(client)
      request.answeredMs = this.history.nowMs
      request.isRefused = !answer.isAllowed && !process.wasKilled
      return answer
    }
  }

  check(faults: readonly Fault[]): void {
    const { history } = this
    const { limit, windowMs } = this.options
    // A window grows by the delay of each message that carries a hit: to the owner, its backup and the next owner.
    const spanMs = windowMs + 3 * (1.1 * history.plan.latencyMs + history.longestCpuWaitMs + 1)
    for (const [client, requests] of this.#requestsByClient) {
      for (const { sentMs, answeredMs } of requests.filter(({ isRefused }) => isRefused)) {
        const earlier = requests.filter((other) => other.sentMs <= answeredMs)
        const countSince = (fromMs: number): number => earlier.filter((other) => other.answeredMs >= fromMs).length
        const fault = faults.find(({ fromMs, untilMs }) => fromMs <= answeredMs && sentMs <= untilMs + delayedHitsMs)
        if (countSince(sentMs - spanMs) > limit) history.count('refusals above the limit')
        else if (fault && countSince(fault.fromMs - spanMs) > limit) history.count('refusals because of delayed hits')
        else history.violate('no client is refused below its limit', `${client} at ${answeredMs} ms`)
      }
    }
  }
}

interface Lockout {
  readonly user: string
  readonly firstHitMs: number
  /** The process that has counted the hits, unless it has got the answer of another one. */
  readonly countedAloneBy: Process | undefined
  /** Without a report of `rate-limit-local`, that process was the owner. */
  readonly wasReported: boolean
}

interface Reset extends Lockout {
  readonly caller: Process
  readonly resolvedMs: number
  /** How long the hit after the reset has waited for its answer. */
  hitWaitMs: number
}

/** Each user is locked out, gets a reset from any process, and then tries once more. */
export class ResetChecker {
  readonly #stores = new Map<Process, RateLimitStore>()
  readonly #resets: Reset[] = []
  readonly #lockedOut: Lockout[] = []
  #users = 0

  constructor(
    private readonly history: History,
    private readonly options: RateLimitOptions & { readonly timeoutMs: number },
  ) {}

  /** Returns a function that takes the next step of a user on this process. */
  start(process: Process): () => Promise<void> {
    const store = createRateLimitStore(process.gossip, 'logins', this.options)
    store.init({ windowMs: 86_400_000, limit: 2 })
    this.#stores.set(process, store)
    return () => this.#act(process, store)
  }

  async #act(process: Process, store: RateLimitStore): Promise<void> {
    const { history } = this
    const locked = this.#lockedOut.shift()
    if (locked === undefined) {
      this.#users += 1
      const next = { user: `user-${this.#users}`, firstHitMs: history.nowMs }
      await Promise.all([store.increment(next.user), store.increment(next.user)])
      history.trace(process, `has locked out ${next.user} since ${next.firstHitMs} ms`)
      const waitedMs = history.nowMs - next.firstHitMs
      const isAlone = waitedMs === 0 || waitedMs > this.options.timeoutMs / 2
      const wasReported = hasWarned(process, 'logins', next.firstHitMs, history.nowMs)
      this.#lockedOut.push({ ...next, countedAloneBy: isAlone ? process : undefined, wasReported })
      return
    }
    await store.resetKey(locked.user)
    history.trace(process, `has reset ${locked.user}`)
    const reset = { ...locked, caller: process, resolvedMs: history.nowMs, hitWaitMs: Infinity }
    this.#resets.push(reset)
    await store.increment(locked.user)
    reset.hitWaitMs = history.nowMs - reset.resolvedMs
  }

  async check(faults: readonly Fault[]): Promise<void> {
    await Promise.all(this.#resets.map((reset) => this.#checkReset(reset, faults)))
  }

  async #checkReset(reset: Reset, faults: readonly Fault[]): Promise<void> {
    const { user, firstHitMs, resolvedMs } = reset
    const { history } = this
    const { totalHits = 0 } = (await this.#stores.get(history.dice.one(history.running))!.get(user)) ?? {}
    if (totalHits === 1) {
      history.count('exact resets')
      return
    }
    const fault = faults.find(
      ({ fromMs, untilMs }) => fromMs <= resolvedMs + transitMs(history) && firstHitMs <= untilMs + delayedHitsMs,
    )
    if (totalHits === 0) {
      // Both replicas of a counter may have been cut off, and then replaced by the deploy.
      const mayLoseBoth = faults.some(
        ({ kind, victims, untilMs }) => kind === 'partition' && victims.length > 1 && firstHitMs < untilMs,
      )
      if (fault !== undefined || mayLoseBoth) history.count('hits after a reset that a fault has lost')
      else history.violate('a hit after a reset counts', user)
      return
    }
    if (totalHits === 2 && fault !== undefined && this.#mayCountTwice(reset, fault)) {
      history.count('hits after a reset that a partition has repeated')
      return
    }
    const excuse = fault && this.#excuseFor(reset, fault)
    if (excuse === undefined) history.violate('a reset takes effect', `${user} has ${totalHits} hits`)
    else history.count(excuse)
  }

  /** The guide's case: a partition begins within the round trip of a hit, and the owner is declared failed within `timeoutMs`. */
  #mayCountTwice({ resolvedMs, hitWaitMs }: Reset, { kind, fromMs }: Fault): boolean {
    const roundTripMs = 2.2 * this.history.plan.latencyMs
    const hasLostAnswer = kind === 'partition' && resolvedMs <= fromMs && fromMs <= resolvedMs + roundTripMs
    return hasLostAnswer && hitWaitMs > transitMs(this.history) && hitWaitMs < this.options.timeoutMs
  }

  /** Why the guide allows earlier hits to outlast a reset during this fault, if it does. */
  #excuseFor({ caller, countedAloneBy = caller, wasReported }: Reset, fault: Fault): string | undefined {
    if (caller.endMs <= fault.untilMs + delayedHitsMs) return 'resets that have ended with their process'
    if (countedAloneBy === caller) return undefined
    if (wasReported) return 'resets that have overtaken delayed hits'
    const splitsCluster = fault.kind === 'partition' || isCut(this.history.plan)
    return splitsCluster ? 'resets that a partition has undone' : undefined
  }
}
