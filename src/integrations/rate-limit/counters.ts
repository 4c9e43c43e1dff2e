import { defer, delay, Subject, Subscription, takeUntil } from 'rxjs'
import { delayReadyIfStarting } from '../../api/readiness.js'
import { paced } from '../../core/lib/operators.js'
import { RateLimiter } from '../../core/lib/pacing.js'
import { createLossyEntities } from '../../entities/create-entities.js'
import { type CommandContext, type Entities, EntityError, replicatedMemory } from '../../entities/index.js'
import type { Gossip, Namespace } from '../../index.js'
import { checkNode, checkOptions, checkValue, numberIn, stringLike } from '../../lib/arguments.js'
import { reasonOf, show } from '../../lib/show.js'
import { Allowance } from './allowance.js'
import {
  applyUpdate,
  type Bucket,
  type Buckets,
  emptyBucket,
  addressOf,
  mergeBuckets,
  rateLimitFormat,
  type CounterUpdate,
} from './buckets.js'
import { LocalCounter, reportsOf } from './local-counter.js'
import type { CounterCommand, Counter, Reading, Algorithm } from './algorithm.js'
import { isUnanswered, isUndelivered, CircuitBreaker } from './circuit-breaker.js'

/** The options of both stores. */
export interface RateLimitOptions {
  /**
   * How long a request waits for the owner of its counter. Then this node reports `rate-limit-local`, and counts by itself until that
   * owner answers again. Default `1000`.
   */
  readonly timeoutMs?: number | undefined
  /**
   * The share of the limit, from 0 to 1, by which a client may exceed it, so that ordinary requests wait for no other process. Each of
   * N processes admits up to `floor(limit * tolerance / N)` hits of a key before the owner has acknowledged them. Default `0`.
   */
  readonly tolerance?: number | undefined
}

/** The methods that both stores share with the other entry points: `ready`, `close` and `await using`. */
export type Closable = Pick<Entities<unknown, never>, 'ready' | 'close' | typeof Symbol.asyncDispose>

const maxLocalCounters = 10_000
/** How long the node collects locally counted hits before it sends them to their owners. */
const flushIntervalMs = 250
const diagnosticIntervalMs = 10_000
/** How long a store may delay readiness after the node has joined. The node can count locally, so no peer may keep it unready. */
const readyTimeoutMs = 10_000

/**
 * The counters of one rate limit. Normally the node sends each hit to the owner of its key, and waits for the count. It counts
 * locally within its `Allowance`, and while the owner's circuit is open. It flushes those hits to the owner in batches.
 */
export class Counters<S extends Counter, C extends CounterCommand> {
  readonly #buckets: Buckets<S, C>
  readonly #node: Namespace
  readonly #allowance: Allowance
  readonly #circuitBreaker: CircuitBreaker
  readonly #timeoutMs: number
  /** An LRU cache by the hashes of the keys. The least recently used counter comes first. */
  readonly #locals = new Map<string, LocalCounter<S, C>>()
  /** Until this time, a key that is new to the cache may have been evicted after it had used its allowance. */
  #evictedAllowanceEndsMs = -Infinity
  /** The local counters with hits for the next flush. */
  readonly #dirty = new Set<LocalCounter<S, C>>()
  readonly #becameDirty = new Subject<void>()
  readonly #diagnostics = new RateLimiter({ intervalMs: diagnosticIntervalMs })
  readonly #subscriptions = new Subscription()

  constructor(
    gossip: Gossip,
    private readonly name: string,
    options: RateLimitOptions,
    private readonly algorithm: Algorithm<S, C>,
  ) {
    checkNode(algorithm.factory, gossip)
    checkValue(
      'the name of a rate limit',
      name,
      stringLike('1 to 50 letters, digits, "_", "." or "-"', /^[\w.-]{1,50}$/),
    )
    checkOptions(algorithm.factory, options, { timeoutMs: numberIn(1, 300_000), tolerance: numberIn(0, 1) })
    // In a deploy on a busy machine, the move of a counter takes several hundred milliseconds.
    this.#timeoutMs = options.timeoutMs ?? 1000
    const update = (bucket: Bucket<S>, input: CounterUpdate<C>, { nowMs }: CommandContext) =>
      applyUpdate(algorithm, bucket, input, nowMs)
    this.#node = gossip.namespace('rate-limit')
    this.#buckets = createLossyEntities(
      gossip,
      `${algorithm.prefix}.${name}`,
      {
        initial: emptyBucket,
        commands: { update },
        timeoutMs: this.#timeoutMs,
        store: replicatedMemory({ waitForBackup: false }),
      },
      {
        merge: (winner, loser) => mergeBuckets(algorithm, winner, loser, this.#node.clock().wallMs),
        onNoQuorum: () =>
          this.#reportLocal('the owner of a counter has no quorum, so unreachable processes may count the same key'),
      },
    )
    const { scheduler } = this.#node
    this.#allowance = new Allowance(options.tolerance ?? 0)
    this.#circuitBreaker = new CircuitBreaker(this.#buckets, scheduler)

    const pace = { delayMs: flushIntervalMs, pauseMs: () => flushIntervalMs, hasWork: () => this.#dirty.size > 0 }
    const finalFlush$ = defer(() => this.#flushFinally())
    this.#subscriptions.add(this.#becameDirty.pipe(paced(pace, scheduler)).subscribe(() => void this.#flush()))
    this.#subscriptions.add(
      gossip.peers$.subscribe((peers) => this.#allowance.setPeers(peers.values(), this.#clockMs())),
    )
    this.#subscriptions.add(this.#circuitBreaker.probe$().subscribe())
    this.#subscriptions.add(gossip.delayLeave(`the last hits of the rate limit ${show(name)}`, finalFlush$))
    this.#subscriptions.add(gossip.status$.subscribe({ complete: () => this.#subscriptions.unsubscribe() }))
    // A store that has closed or was refused counts locally, so it must not keep its node from becoming ready.
    const ready$ = defer(() => this.#buckets.ready().catch(() => undefined))
    const timeout$ = this.#node.membersKnown$.pipe(delay(readyTimeoutMs, scheduler))
    delayReadyIfStarting(gossip, `the rate limit ${name}`, ready$.pipe(takeUntil(timeout$)))
  }

  get closable(): Closable {
    const close = (): Promise<void> => {
      // The entities wait for their last commands before they close.
      void this.#flushFinally()
      this.#subscriptions.unsubscribe()
      return this.#buckets.close()
    }
    return { ready: () => this.#buckets.ready(), close, [Symbol.asyncDispose]: close }
  }

  /**
   * Applies a command to the counter of a key. It never rejects.
   *
   * @param limit The limit of a request. Without it, the command has no allowance.
   */
  async count(key: string, command: C, limit = 0): Promise<Reading<S>> {
    const clockMs = this.#clockMs()
    const local = this.#localCounterOf(key, clockMs)
    local.windowMs = command.windowMs
    if (this.#circuitBreaker.isOpenFor(local.address)) {
      this.#reportLocal(this.#noAnswer)
      return this.#countLocally(local, command, clockMs)
    }
    if (this.#isWithinAllowance(local, command, limit, clockMs)) {
      local.allowanceUsedUntilMs = clockMs + command.windowMs
      return this.#countLocally(local, command, clockMs)
    }
    try {
      return await this.#update(local, command)
    } catch (error) {
      if (isUndelivered(error)) return this.#countLocally(local, command, this.#clockMs())
      return local.countUnreported(command, this.#clockMs())
    }
  }

  /**
   * Whether the node may admit a request without asking the owner. The estimate includes the owner's last count, so each process
   * admits at most one allowance beyond the limit.
   */
  #isWithinAllowance(local: LocalCounter<S, C>, command: C, limit: number, clockMs: number): boolean {
    if (!local.hasAnswer && clockMs < this.#evictedAllowanceEndsMs) return false
    const allowance = this.#allowance.hitsFor(limit, command.windowMs, clockMs)
    if (allowance <= 0 || local.unacknowledgedHits >= allowance) return false
    return this.algorithm.isAllowed(local.preview(command, clockMs).counter, limit)
  }

  #countLocally(local: LocalCounter<S, C>, command: C, clockMs: number): Reading<S> {
    const reading = local.count(command, clockMs)
    this.#scheduleFlush(local)
    return reading
  }

  #scheduleFlush(local: LocalCounter<S, C>): void {
    if (!local.hasUnsent || this.#locals.get(local.address.hash) !== local) return
    this.#dirty.add(local)
    this.#becameDirty.next()
  }

  async #flush(): Promise<void> {
    await Promise.all([...this.#dirty].map((local) => this.#sendHits(local)))
  }

  #flushFinally(): Promise<void> {
    this.#allowance.withdraw()
    return this.#flush()
  }

  async #sendHits(local: LocalCounter<S, C>): Promise<void> {
    if (this.#circuitBreaker.isOpenFor(local.address)) return
    // No request waits for the result, and `#update` has reported the error.
    await this.#update(local).catch(() => undefined)
  }

  /** Sends the unsent hits of a counter to its owner, followed by the command. */
  async #update(local: LocalCounter<S, C>, command?: C): Promise<Reading<S>> {
    const { address, windowMs } = local
    const owner = this.#buckets.owner(address.bucket)
    const batch = local.takeBatch()
    const reports = reportsOf(batch.groups, this.#clockMs())
    const update = { format: rateLimitFormat.version, hash: address.hash, windowMs, reports, command }
    this.#dirty.delete(local)
    try {
      const answer = await this.#buckets.dispatch(address.bucket, 'update', update)
      local.acknowledge(batch, answer, this.#clockMs())
      return answer
    } catch (error) {
      // Hits that may have arrived are not sent again, because a client should never be refused below its limit.
      if (isUndelivered(error)) local.requeue(batch, this.#clockMs())
      else local.discard(batch)
      this.#scheduleFlush(local)
      if (isUnanswered(error)) this.#circuitBreaker.open(owner, address)
      this.#reportLocal(this.#reasonFor(error))
      throw error
    }
  }

  #localCounterOf(key: string, clockMs: number): LocalCounter<S, C> {
    const address = addressOf(key)
    const local = this.#locals.get(address.hash) ?? new LocalCounter(this.algorithm, address, clockMs)
    this.#locals.delete(address.hash)
    this.#locals.set(address.hash, local)
    if (this.#locals.size > maxLocalCounters) this.#evict(this.#locals.values().next().value as LocalCounter<S, C>)
    return local
  }

  #evict(local: LocalCounter<S, C>): void {
    this.#locals.delete(local.address.hash)
    this.#evictedAllowanceEndsMs = Math.max(this.#evictedAllowanceEndsMs, local.allowanceUsedUntilMs)
    const wasDirty = this.#dirty.delete(local)
    if (wasDirty) void this.#sendHits(local)
  }

  #clockMs(): number {
    return this.#node.clock().monotonicMs
  }

  get #noAnswer(): string {
    return `the owner of a counter has not answered within ${this.#timeoutMs} ms`
  }

  /** The message of an `EntityError` names a bucket and a command, of which users know nothing. */
  #reasonFor(error: unknown): string {
    if (isUnanswered(error)) return this.#noAnswer
    return error instanceof EntityError && error.cause !== undefined ? error.cause.message : reasonOf(error)
  }

  #reportLocal(reason: string): void {
    if (!this.#diagnostics.tryAcquire(this.name, this.#node.scheduler.now())) return
    const message = `the rate limit ${show(this.name)} counts some requests without the rest of the cluster, so it may allow too many: ${reason}`
    this.#node.report({ kind: 'rate-limit-local', key: this.name, message })
  }
}
