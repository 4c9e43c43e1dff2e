import { pairwise, Subject } from 'rxjs'
import { backoffMs } from '../../lib/pure/backoff.js'
import { paced } from '../../lib/pure/operators.js'
import { RequestError } from '../messages/for-features.js'
import type { Cluster, Member } from './cluster.js'
import {
  type Algorithm,
  type Command,
  type Counter,
  groupsAfter,
  type HitGroup,
  hitsOf,
  latestOf,
  withGroup,
  type Writer,
} from './counter.js'
import { decode, encodeGroups, keyOf } from './protocol.js'
import type { Outcome, Router } from './router.js'

/** A counter's state just after a command was applied. */
export interface Reading {
  readonly counter: Counter
  readonly addedHits: number
  readonly nowMs: number
}

/** Converts a reading to the result a store returns. */
export type Present<R> = (reading: Reading, command: Command) => R

/** What this process knows about one key. */
interface Usage {
  readonly key: string
  /** The last command, whose settings also apply to the unsent hits. */
  command: Command
  /** The owner's last answer, plus the hits that the owner has not acknowledged. */
  estimate: Counter
  unsent: HitGroup[]
  inFlight: HitGroup[]
  hasAnswer: boolean
}

interface PendingReset {
  readonly usage: Usage
  isInFlight: boolean
}

const maxCachedKeys = 10_000
const maxDirtyKeys = 2 * maxCachedKeys
const maxDepartures = 1000
/** How long locally admitted hits are batched before being sent to their owners. */
const flushIntervalMs = 250
const retryBackoff = { firstMs: 10, maxMs: 100 }

/**
 * Rate-limits this process's requests. Normally, it sends each hit to the key's owner and waits for the count. If the
 * hit is within our share of the tolerance, or the owner is unresponsive, it decides locally and reports the hit later.
 */
export class Limiter<R> {
  /** An LRU cache. The least recently used key comes first. */
  readonly #cache = new Map<string, Usage>()
  /**
   * When the last hit of any evicted key expires. Until then, a key that looks new may really be an evicted one that
   * has reached its limit, so we ask the owner before admitting any of its hits locally.
   */
  #evictedUntilMs = -Infinity
  /** When members left or failed, oldest first. */
  #departuresMs: number[] = []
  /** The keys with unsent hits. */
  readonly #dirty = new Set<Usage>()
  /** The resets that no owner has confirmed, by key. */
  readonly #resets = new Map<string, PendingReset>()
  readonly #becameDirty = new Subject<void>()
  /** The writer that we use to update our estimates. These writes never leave this process. */
  readonly #writer: Writer = { id: -1, version: 0 }
  #runningCalls = 0

  constructor(
    private readonly cluster: Cluster,
    private readonly router: Router,
    private readonly algorithm: Algorithm,
    private readonly present: Present<R>,
    public tolerance: number,
  ) {
    const { node, subscriptions, members$ } = cluster
    const hasWork = (): boolean => this.#dirty.size > 0 || this.#resets.size > 0
    const pace = { delayMs: flushIntervalMs, pauseMs: () => flushIntervalMs, hasWork }
    subscriptions.add(this.#becameDirty.pipe(paced(pace, node.scheduler)).subscribe(() => this.flush()))
    subscriptions.add(members$.pipe(pairwise()).subscribe(([before]) => this.#recordDepartures(before)))
  }

  get isBusy(): boolean {
    return this.#dirty.size > 0 || this.#resets.size > 0 || this.#runningCalls > 0
  }

  /** Applies a command to a client's counter, taking at most `timeoutMs`. Only resets can fail. */
  count(client: string, command: Command): R | Promise<R> {
    const usage = this.#usageOf(keyOf(client), command)
    // While a reset is pending, the owner may still have the old count, so use our estimate. These hits are never
    // reported to the owner.
    if (this.#resets.has(usage.key)) return this.#countLocally(usage, command, { sendsLater: false })
    if (this.router.isCircuitOpen(usage.key)) this.#giveUpOnOwner(usage)
    else if (!this.#isWithinAllowance(usage, command)) return this.#askOwner(usage, command)
    return this.#countLocally(usage, command, { sendsLater: true })
  }

  /** Sends locally applied resets and hits to their owners. */
  flush(): void {
    for (const reset of this.#resets.values()) void this.#flushReset(reset)
    for (const usage of this.#dirty) this.#flushHits(usage)
  }

  #flushHits(usage: Usage): void {
    if (usage.unsent.length === 0 || this.router.isCircuitOpen(usage.key)) return
    void this.#askOwner(usage, { ...usage.command, kind: 'read' })
  }

  async #flushReset(reset: PendingReset): Promise<void> {
    const { key, command } = reset.usage
    if (reset.isInFlight || this.router.isCircuitOpen(key)) return
    reset.isInFlight = true
    const outcome = await this.#send(reset.usage, { ...command, kind: 'reset' }, this.cluster.timeoutMs)
    reset.isInFlight = false
    if (outcome !== 'later' && outcome !== 'unknown' && this.#resets.get(key) === reset) this.#resets.delete(key)
  }

  /**
   * Whether we can admit a hit without asking the owner. Each key may have `limit * tolerance` unacknowledged hits,
   * divided equally among the members. A member that has left or failed is still included for one more window, since it
   * may have used its share.
   */
  #isWithinAllowance({ estimate, unsent, inFlight, hasAnswer }: Usage, { kind, limit, windowMs }: Command): boolean {
    if (this.tolerance === 0 || kind !== 'increment') return false
    const nowMs = this.cluster.nowMs()
    if (!hasAnswer && nowMs < this.#evictedUntilMs) return false
    const departed = this.#departuresMs.length - 1 - this.#departuresMs.findLastIndex((ms) => ms + windowMs <= nowMs)
    const allowance = Math.floor((limit * this.tolerance) / Math.max(1, this.cluster.members.length + departed))
    const isBlocked = estimate.some(({ block }) => block.hits > limit)
    const hasRoom = hitsOf(groupsAfter(estimate, nowMs - windowMs)) + 1 <= limit
    return hasRoom && !isBlocked && hitsOf(unsent) + hitsOf(inFlight) < allowance
  }

  #recordDepartures(before: readonly Member[]): void {
    const departed = before.filter(({ name, id }) => this.cluster.member(name)?.id !== id)
    this.#departuresMs = [...this.#departuresMs, ...departed.map(() => this.cluster.nowMs())].slice(-maxDepartures)
  }

  async #askOwner(usage: Usage, command: Command): Promise<R> {
    const { cluster } = this
    let sentMs = cluster.nowMs()
    const deadlineMs = sentMs + cluster.timeoutMs
    for (let attempts = 1; sentMs < deadlineMs; attempts++) {
      const outcome = await this.#send(usage, command, deadlineMs - sentMs)
      if (typeof outcome === 'object') return this.present(outcome, command)
      // Don't resend a hit that may have arrived: double counting could reject a client that's under its limit.
      if (outcome !== 'later') return this.#countLocally(usage, command, { sendsLater: false })
      const nowMs = cluster.nowMs()
      const pauseMs = backoffMs(attempts, retryBackoff, cluster.node.random)
      // Only retry if there's enough time left for a round trip. After a timeout, we can't tell whether the hits
      // arrived and can't resend them. If we stop now, we can still report them later.
      const roundTripMs = Math.min(2 * (nowMs - sentMs), cluster.timeoutMs / 4)
      if (nowMs + pauseMs + roundTripMs >= deadlineMs) break
      this.#runningCalls += 1
      await cluster.timer$(pauseMs).forEach(() => undefined)
      this.#runningCalls -= 1
      sentMs = cluster.nowMs()
    }
    this.#giveUpOnOwner(usage)
    return this.#countLocally(usage, command, { sendsLater: true })
  }

  /** Sends a command and any unsent hits to the key's owner, then updates our estimate from the reply. */
  async #send(usage: Usage, command: Command, timeoutMs: number): Promise<Reading | Extract<Outcome, string>> {
    const { cluster } = this
    const sentMs = cluster.nowMs()
    const groups = usage.unsent.filter(({ atMs }) => atMs + command.windowMs > sentMs)
    usage.unsent = []
    usage.inFlight.push(...groups)
    this.#dirty.delete(usage)
    this.#runningCalls += 1
    const outcome = await this.router.send(
      { key: usage.key, admitted: encodeGroups(groups, sentMs), command },
      timeoutMs,
    )
    this.#runningCalls -= 1
    usage.inFlight = usage.inFlight.filter((group) => !groups.includes(group))

    if (outcome === 'later') for (const group of groups) this.#enqueue(usage, group)
    if (outcome === 'unknown') this.#giveUpOnOwner(usage)
    if (outcome === 'full') cluster.warn('the cluster has no room for more counters')
    if (typeof outcome === 'string') return outcome

    const nowMs = cluster.nowMs()
    const counter = decode(outcome.counter, nowMs)
    // The reply replaces our estimate. Replies arrive in order, so it includes all our hits except those that are still
    // in flight or unsent. Add those back.
    for (const group of [...usage.inFlight, ...usage.unsent]) this.algorithm.add(counter, this.#writer, group, command)
    usage.estimate = counter
    usage.hasAnswer = true
    return { counter, addedHits: outcome.addedHits, nowMs }
  }

  #giveUpOnOwner({ key }: Usage): void {
    this.router.openCircuit(key)
    this.cluster.warn(`a counter's owner did not respond within ${this.cluster.timeoutMs} ms`)
  }

  #countLocally(usage: Usage, command: Command, { sendsLater }: { readonly sendsLater: boolean }): R {
    if (command.kind === 'reset') this.#enqueueReset(usage)
    const nowMs = this.cluster.nowMs()
    const hits = this.algorithm.apply(usage.estimate, this.#writer, command, nowMs)
    if (sendsLater && hits !== 0) this.#enqueue(usage, { atMs: nowMs, hits })
    return this.present({ counter: usage.estimate, addedHits: hits, nowMs }, command)
  }

  #enqueueReset(usage: Usage): void {
    if (this.#resets.size >= maxDirtyKeys) {
      const facts = { code: 'OVERLOADED', peer: undefined, topic: 'update', isRetrySafe: true } as const
      throw new RequestError(`${maxDirtyKeys} rate limit resets are already pending; try again later`, facts)
    }
    this.#resets.set(usage.key, { usage, isInFlight: false })
    this.#becameDirty.next()
  }

  #enqueue(usage: Usage, group: HitGroup): void {
    usage.unsent = withGroup(usage.unsent, group, usage.command.windowMs)
    // Evicted keys stay in this set until their hits are sent, so it needs its own limit.
    if (this.#dirty.size < maxDirtyKeys) this.#dirty.add(usage)
    else this.cluster.warn('too many hits are waiting to be sent to the nodes that own their counters')
    this.#becameDirty.next()
  }

  #usageOf(key: string, command: Command): Usage {
    const usage = this.#cache.get(key) ?? { key, command, estimate: [], unsent: [], inFlight: [], hasAnswer: false }
    usage.command = command
    this.#cache.delete(key)
    this.#cache.set(key, usage)
    if (this.#cache.size > maxCachedKeys) {
      const oldest = this.#cache.values().next().value as Usage
      const endsMs = latestOf(groupsAfter(oldest.estimate, -Infinity)) + oldest.command.windowMs
      this.#evictedUntilMs = Math.max(this.#evictedUntilMs, endsMs)
      this.#cache.delete(oldest.key)
      this.#flushHits(oldest)
    }
    return usage
  }
}
