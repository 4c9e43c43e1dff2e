/**
 * Checks that rate limits aren't too strict: a client must get through if it's under its limit or its key was reset.
 */
import { createRateLimitStore, type RateLimitOptions, type RateLimitStore } from 'grapevine-rx/rate-limit'
import { type kinds, type Limit, type Limiter, limiters } from '../../../features/rate-limit/limited-cluster.js'
import { isCut, transitMs } from '../disturbance.js'
import type { Fault, History, Process } from '../history.js'

/** How long after a fault ends a delayed hit or counter may still arrive. */
const delayedHitsMs = 10_000
/** The minimum interval between a node's `rate-limit-local` diagnostics. */
const reportIntervalMs = 10_000

/** Checks whether the process reported a `rate-limit-local` diagnostic that covers the request. */
export const hasWarned = (
  { diagnostics }: Pick<Process, 'diagnostics'>,
  store: string,
  sentMs: number,
  answeredMs: number,
): boolean =>
  diagnostics.some(
    ({ kind, key, atMs }) =>
      kind === 'rate-limit-local' && key === store && sentMs <= atMs + reportIntervalMs && atMs <= answeredMs,
  )

interface Request {
  readonly sentMs: number
  answeredMs: number
  isRefused: boolean
}

/**
 * Wraps a rate limiter and records its requests, to check that it only rejects clients that sent more than `limit` in
 * one window.
 */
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
    // Extend the window by the latency of the three hops that a hit can take: to the owner, its backup and the next
    // owner.
    const spanMs = windowMs + 3 * (1.1 * history.plan.latencyMs + history.longestCpuWaitMs + 1)
    // A counter doesn't age in transit, and a new process's first copy also waits four round trips for the connection.
    const connectMs = 8 * 1.1 * history.plan.latencyMs
    const hasNewProcess = (fromMs: number, toMs: number): boolean =>
      history.processes.some(({ startMs, readyMs }) => startMs <= toMs && fromMs <= readyMs)
    for (const [client, requests] of this.#requestsByClient) {
      for (const { sentMs, answeredMs } of requests.filter(({ isRefused }) => isRefused)) {
        const earlier = requests.filter((other) => other.sentMs <= answeredMs)
        const countSince = (fromMs: number): number => earlier.filter((other) => other.answeredMs >= fromMs).length
        const fault = faults.find(({ fromMs, untilMs }) => fromMs <= answeredMs && sentMs <= untilMs + delayedHitsMs)
        if (countSince(sentMs - spanMs) > limit) history.count('refusals above the limit')
        else if (fault && countSince(fault.fromMs - spanMs) > limit) history.count('refusals because of delayed hits')
        else if (hasNewProcess(sentMs - spanMs, answeredMs) && countSince(sentMs - spanMs - connectMs) > limit)
          history.count('refusals because a counter waited for a connection')
        else history.violate('no client is refused below its limit', `${client} at ${answeredMs} ms`)
      }
    }
  }
}

interface Lockout {
  readonly user: string
  readonly firstHitMs: number
  /** The process that counted the hits locally, or `undefined` if another process answered. */
  readonly countedAloneBy: Process | undefined
  /** Whether that process reported `rate-limit-local`. If it didn't, it was the key's owner. */
  readonly wasReported: boolean
}

interface Reset extends Lockout {
  readonly caller: Process
  readonly resolvedMs: number
  /** How long the first hit after the reset took to be answered. */
  hitWaitMs: number
  /** The count in that answer. */
  hitsAfterReset?: number
}

/**
 * Checks whether the caller may still have been retrying a reset when the next hit came. If so, it had recently
 * reported `rate-limit-local`, and it counted that hit without waiting.
 */
const mayBePending = ({ caller, resolvedMs, hitWaitMs }: Reset): boolean =>
  hitWaitMs === 0 && hasWarned(caller, 'logins', resolvedMs, resolvedMs)

/**
 * Checks that resets take effect. Each user is locked out, is reset by an arbitrary process, and then tries once more.
 */
export class ResetChecker {
  readonly #stores = new Map<Process, RateLimitStore>()
  readonly #resets: Reset[] = []
  readonly #lockedOut: Lockout[] = []
  #users = 0

  constructor(
    private readonly history: History,
    private readonly options: RateLimitOptions & { readonly timeoutMs: number },
  ) {}

  /** Creates the store on a process, and returns a function that performs some user's next step there. */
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
    const reset: Reset = { ...locked, caller: process, resolvedMs: history.nowMs, hitWaitMs: Infinity }
    this.#resets.push(reset)
    reset.hitsAfterReset = (await store.increment(locked.user)).totalHits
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
      // Both replicas of a counter may have been partitioned off and then replaced by the deploy.
      const mayLoseBoth = faults.some(
        ({ kind, victims, untilMs }) => kind === 'partition' && victims.length > 1 && firstHitMs < untilMs,
      )
      if (fault !== undefined || mayLoseBoth) history.count('hits after a reset that a fault has lost')
      else if (mayBePending(reset)) history.count('hits that a pending reset has erased')
      else history.violate('a hit after a reset counts', user)
      return
    }
    if (totalHits === 2 && fault !== undefined && this.#mayCountTwice(reset, fault)) {
      history.count('hits after a reset that a partition has repeated')
      return
    }
    if (totalHits === 3 && this.#hasOvertakenFailover(reset)) {
      history.count('resets that have overtaken hits delayed by a failover')
      return
    }
    const excuse = fault && this.#excuseFor(reset, fault)
    if (excuse === undefined) history.violate('a reset takes effect', `${user} has ${totalHits} hits`)
    else history.count(excuse)
  }

  /**
   * Checks for the case in which the guide allows a hit to count twice: a partition starts during the hit's round trip,
   * and the owner is declared failed within `timeoutMs`.
   */
  #mayCountTwice({ resolvedMs, hitWaitMs }: Reset, { kind, fromMs }: Fault): boolean {
    const roundTripMs = 2.2 * this.history.plan.latencyMs
    const hasLostAnswer = kind === 'partition' && resolvedMs <= fromMs && fromMs <= resolvedMs + roundTripMs
    return hasLostAnswer && hitWaitMs > transitMs(this.history) && hitWaitMs < this.options.timeoutMs
  }

  /**
   * Checks whether a reset took effect before another process reported the hits that it counted during a failover. A
   * process that declares an owner failed in mid-request warns, and then counts locally until the next owner answers.
   */
  #hasOvertakenFailover({ caller, countedAloneBy = caller, firstHitMs, hitsAfterReset }: Reset): boolean {
    if (countedAloneBy === caller || hitsAfterReset !== 1) return false
    const { diagnostics, membership } = countedAloneBy
    const killed = this.history.processes.filter(({ wasKilled }) => wasKilled).map(({ name }) => name)
    const failures = membership.filter(({ kind, peer }) => kind === 'failed' && killed.includes(peer))
    const atFailures = diagnostics.filter(({ atMs }) => failures.some((failure) => failure.atMs === atMs))
    return hasWarned({ diagnostics: atFailures }, 'logins', firstHitMs, firstHitMs)
  }

  /** Returns the reason, if any, why the guide allows earlier hits to survive a reset during this fault. */
  #excuseFor({ caller, countedAloneBy = caller, wasReported }: Reset, fault: Fault): string | undefined {
    if (caller.endMs <= fault.untilMs + delayedHitsMs) return 'resets that have ended with their process'
    if (countedAloneBy === caller) return undefined
    if (wasReported) return 'resets that have overtaken delayed hits'
    const splitsCluster = fault.kind === 'partition' || isCut(this.history.plan)
    return splitsCluster ? 'resets that a partition has undone' : undefined
  }
}
