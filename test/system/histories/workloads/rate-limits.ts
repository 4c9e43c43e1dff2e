/**
 * Tests a rate limit with either algorithm, with or without a tolerance. After the deploy and its fault, one process is
 * isolated while it keeps serving requests. Finally, every client tries to use its whole limit again. A second rate
 * limit exercises either resets or a one-second window.
 */
import { createRateLimitStore, type RateLimitStore } from 'grapevine-rx/rate-limit'
import { kinds, limiters } from '../../../features/rate-limit/limited-cluster.js'
import type { Fault, History, Process } from '../history.js'
import type { Application, Run, Workload } from '../workload.js'
import { calmWithinMs, type Limit, RateLimitRules, type Request, type Reset } from './rate-limit-rules.js'

/** Its window is long enough to contain the whole history, even if a clock is off by a day. */
const api: Limit = { name: 'api', limit: 12, windowMs: 365 * 86_400_000 }
const polls: Limit = { name: 'polls', limit: 3, windowMs: 1000 }
const logins: Limit = { name: 'logins', limit: 2, windowMs: 86_400_000 }
const newClientEveryMs = 1000

/** Sends simultaneous requests from one client to one process, and appends them to `log`. */
type Send = (client: string, count: number, log: Request[]) => Promise<unknown>

class RateLimitRun implements Run {
  readonly #kind: (typeof kinds)[number]
  readonly #options: { readonly tolerance: number; readonly timeoutMs: number }
  readonly #hasResets: boolean
  readonly #apis = new Map<Process, Send>()
  readonly #loginStores = new Map<Process, RateLimitStore>()
  readonly #clients = new Map<string, { readonly requests: Request[]; readonly last: Request[] }>()
  readonly #polls: Request[] = []
  readonly #lockedOut: Reset[] = []
  readonly #resets: Reset[] = []
  #users = 0
  #isQuiet = false
  #isolation: Fault | undefined

  constructor(private readonly history: History) {
    this.#kind = history.dice.one(kinds)
    // The guide recommends a longer timeout for multi-region clusters.
    this.#options = { tolerance: history.dice.one([0, 0.75]), timeoutMs: Math.max(1000, 40 * history.plan.latencyMs) }
    this.#hasResets = history.dice.chance(0.5)
    history.note(`the ${this.#kind} store has a tolerance of ${this.#options.tolerance}`)
  }

  start(process: Process): Application {
    const { history } = this
    const { dice } = history
    const send = this.#senderFor(process, api)
    this.#apis.set(process, send)
    const useSecondLimit = this.#hasResets
      ? this.#startLogins(process)
      : this.#senderFor(process, polls).bind(undefined, 'poller', 1, this.#polls)
    const act = (): void => {
      if (this.#isQuiet) return
      const newest = Math.floor(history.nowMs / newClientEveryMs)
      // Only every other client comes back, because its later hits could hide the loss of its earlier ones.
      const client = `client-${dice.chance(0.5) ? newest : 2 * Math.floor(dice.between(0, newest) / 2)}`
      if (!this.#clients.has(client)) this.#clients.set(client, { requests: [], last: [] })
      void send(client, dice.one([1, 1, 4, api.limit]), this.#clients.get(client)!.requests)
      if (dice.chance(0.3)) void useSecondLimit()
    }
    return { ready: Promise.resolve(), act }
  }

  async afterDeploy(): Promise<void> {
    const { history } = this
    const anyProcess = (): Process => history.dice.one(history.running)
    if (history.fault !== undefined) await this.#isolate(anyProcess())
    this.#isQuiet = true
    await history.sleep(calmWithinMs)
    const readCount = async (reset: Reset): Promise<void> => {
      reset.hits = (await this.#loginStores.get(anyProcess())!.get(reset.client))?.totalHits
    }
    await Promise.all(
      [...this.#clients].map(([client, { last }]) => this.#apis.get(anyProcess())!(client, api.limit, last)),
    )
    await Promise.all(this.#resets.map(readCount))
  }

  check(): void {
    const rules = new RateLimitRules(this.history, this.#options, this.#isolation)
    rules.checkWarnings()
    rules.checkResets(logins.name, this.#resets)
    rules.checkRefusals(polls, this.#polls)
    for (const { requests, last } of this.#clients.values()) {
      rules.checkRefusals(api, [...requests, ...last])
      rules.checkBound(api, requests, last)
      for (const request of [...requests, ...last]) rules.checkWait(request)
    }
  }

  #senderFor(process: Process, limit: Limit): Send {
    const { history } = this
    const limiter = limiters[this.#kind](process.gossip, { ...this.#options, ...limit })
    const sendOne = async (client: string, log: Request[]): Promise<void> => {
      const request: Request = { client, process, sentMs: history.nowMs, answeredMs: Infinity }
      log.push(request)
      const { isAllowed, hits } = await limiter(client)
      request.answeredMs = history.nowMs
      // The simulator still runs a killed process's timers, but a real client would never get this answer.
      if (!process.wasKilled) request.isAllowed = isAllowed
      history.trace(
        process,
        `${isAllowed ? 'allows' : 'refuses'} hit ${hits} of ${client}, sent at ${request.sentMs} ms`,
      )
    }
    return (client, count, log) => Promise.all(Array.from({ length: count }, () => sendOne(client, log)))
  }

  /** Returns a function that either locks a new user out, or resets a locked-out user who then tries once more. */
  #startLogins(process: Process): () => Promise<void> {
    const { history } = this
    const store = createRateLimitStore(process.gossip, logins.name, this.#options)
    store.init(logins)
    this.#loginStores.set(process, store)
    const lockOut = async (): Promise<void> => {
      this.#users += 1
      const user = { client: `user-${this.#users}`, sentMs: history.nowMs, answeredMs: Infinity }
      await Promise.all([store.increment(user.client), store.increment(user.client)])
      history.trace(process, `has locked out ${user.client} since ${user.sentMs} ms`)
      this.#lockedOut.push(user)
    }
    return async () => {
      const user = this.#lockedOut.shift()
      if (user === undefined) return lockOut()
      await store.resetKey(user.client)
      history.trace(process, `has reset ${user.client}`)
      await store.increment(user.client)
      this.#resets.push({ ...user, answeredMs: history.nowMs })
    }
  }

  async #isolate(process: Process): Promise<void> {
    const { history } = this
    await history.sleep(calmWithinMs)
    history.note(`FAULT: ${process.id} is isolated`)
    history.cluster.network.partition([process.host])
    const { nowMs } = history
    const durationMs = history.dice.between(2000, 25_000)
    this.#isolation = { kind: 'partition', victims: [process], fromMs: nowMs, untilMs: nowMs + durationMs }
    await history.sleep(durationMs)
    history.note('FAULT ends')
    history.cluster.network.heal()
    await history.sleep(3000)
  }
}

export const rateLimits: Workload = {
  name: 'rate-limits',
  actEveryMs: 600,
  settleMs: 0,
  begin: (history) => new RateLimitRun(history),
}
