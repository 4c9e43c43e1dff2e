import { defer, Subject, Subscription } from 'rxjs'
import { paced } from '../../core/lib/operators.js'
import { RateLimiter } from '../../core/lib/pacing.js'
import { createLossyEntities } from '../../entities/create-entities.js'
import { type CommandContext, type Entities, EntityError, replicatedMemory } from '../../entities/index.js'
import type { Gossip, Namespace } from '../../index.js'
import { checkNode, checkOptions, checkValue, numberIn, textLike } from '../../lib/arguments.js'
import { reasonOf, show } from '../../lib/show.js'
import { Allowance } from './allowance.js'
import {
  applyUpdate,
  type Bucket,
  type Buckets,
  emptyBucket,
  placeOf,
  rateLimitFormat,
  type Update,
} from './buckets.js'
import { LocalCounter, reportsOf } from './local-counter.js'
import type { Command, Counter, Reading, Rules } from './rules.js'
import { isUnanswered, isUndelivered, SilentOwners } from './circuit-breaker.js'

/** The options of both stores. */
export interface RateLimitOptions {
  /**
   * How long a request waits for the owner of its counter. Then this node reports `rate-limit-local`, and counts by itself until that
   * owner answers again. Default `1000`.
   */
  readonly timeoutMs?: number | undefined
  /**
   * The share of the limit, from 0 to 1, by which a client may exceed it, so that ordinary requests wait for no other process. Each of
   * N processes admits up to `floor(limit * tolerance / N)` hits of a key before the owner has confirmed them. Default `0`.
   */
  readonly tolerance?: number | undefined
}

/** The methods that both stores share with the other entry points: `ready`, `close` and `await using`. */
export type Closable = Pick<Entities<unknown, never>, 'ready' | 'close' | typeof Symbol.asyncDispose>

const maxLocalCounters = 10_000
/** How long this node collects the hits that it has counted by itself, before it sends them to their owners. */
const batchMs = 250
const diagnosticIntervalMs = 10_000

/**
 * The counters of one store. The owner of a key counts a request, with two exceptions: this node counts it within its `Allowance`,
 * and while the owner is one of the `SilentOwners`. The node sends those hits to the owner later.
 */
export class Counters<S extends Counter, C extends Command> {
  readonly #buckets: Buckets<S, C>
  readonly #node: Namespace
  readonly #allowance: Allowance
  readonly #silentOwners: SilentOwners
  readonly #timeoutMs: number
  /** By the hashes of their keys, the least recently used first. */
  readonly #locals = new Map<string, LocalCounter<S, C>>()
  /** Until this time, a key without a local counter may have used its allowance already. */
  #forgottenUntilMs = -Infinity
  /** The local counters with hits for the next batch. */
  readonly #due = new Set<LocalCounter<S, C>>()
  readonly #becameDue = new Subject<void>()
  readonly #diagnostics = new RateLimiter({ intervalMs: diagnosticIntervalMs })
  readonly #subscriptions = new Subscription()

  constructor(
    gossip: Gossip,
    private readonly name: string,
    options: RateLimitOptions,
    private readonly rules: Rules<S, C>,
  ) {
    checkNode(rules.factory, gossip)
    checkValue('the name of a rate limit', name, textLike('1 to 50 letters, digits, "_", "." or "-"', /^[\w.-]{1,50}$/))
    checkOptions(rules.factory, options, { timeoutMs: numberIn(1, 300_000), tolerance: numberIn(0, 1) })
    // In a deploy on a busy machine, the move of a counter takes several hundred milliseconds.
    this.#timeoutMs = options.timeoutMs ?? 1000
    const update = (bucket: Bucket<S>, input: Update<C>, { nowMs }: CommandContext) =>
      applyUpdate(rules, bucket, input, nowMs)
    this.#buckets = createLossyEntities(gossip, `${rules.prefix}.${name}`, {
      initial: emptyBucket,
      commands: { update },
      timeoutMs: this.#timeoutMs,
      store: replicatedMemory({ waitForBackup: false }),
    })
    this.#node = gossip.namespace('rate-limit')
    const { scheduler } = this.#node
    this.#allowance = new Allowance(options.tolerance ?? 0)
    this.#silentOwners = new SilentOwners(this.#buckets, scheduler)

    const pace = { delayMs: batchMs, pauseMs: () => batchMs, hasWork: () => this.#due.size > 0 }
    const lastBatch$ = defer(() => this.#sendLastBatch())
    this.#subscriptions.add(this.#becameDue.pipe(paced(pace, scheduler)).subscribe(() => void this.#sendBatch()))
    this.#subscriptions.add(
      gossip.peers$.subscribe((peers) => this.#allowance.setPeers(peers.values(), this.#clockMs())),
    )
    this.#subscriptions.add(this.#silentOwners.probe$().subscribe())
    this.#subscriptions.add(gossip.delayLeave(`the last hits of the rate limit ${show(name)}`, lastBatch$))
    this.#subscriptions.add(gossip.status$.subscribe({ complete: () => this.#subscriptions.unsubscribe() }))
  }

  get closable(): Closable {
    const close = (): Promise<void> => {
      // The entities wait for their last commands before they close.
      void this.#sendLastBatch()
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
    if (this.#silentOwners.hasOwnerOf(local.place)) {
      this.#reportLocal(this.#noAnswer)
      return this.#countHere(local, command, clockMs)
    }
    if (this.#isWithinAllowance(local, command, limit, clockMs)) {
      local.allowanceUsedUntilMs = clockMs + command.windowMs
      return this.#countHere(local, command, clockMs)
    }
    try {
      return await this.#update(local, command)
    } catch (error) {
      if (isUndelivered(error)) return this.#countHere(local, command, this.#clockMs())
      return local.countUnreported(command, this.#clockMs())
    }
  }

  /**
   * This keeps the bound. Once the owner has confirmed a hit beyond the limit, the estimate allows no further request. So each process
   * admits at most one allowance beyond the limit.
   */
  #isWithinAllowance(local: LocalCounter<S, C>, command: C, limit: number, clockMs: number): boolean {
    if (!local.hasAnswer && clockMs < this.#forgottenUntilMs) return false
    const allowance = this.#allowance.hitsFor(limit, command.windowMs, clockMs)
    if (allowance <= 0 || local.unconfirmedHits >= allowance) return false
    return this.rules.isAllowed(local.preview(command, clockMs).counter, limit)
  }

  #countHere(local: LocalCounter<S, C>, command: C, clockMs: number): Reading<S> {
    const reading = local.count(command, clockMs)
    this.#schedule(local)
    return reading
  }

  #schedule(local: LocalCounter<S, C>): void {
    if (!local.hasUnsent || this.#locals.get(local.place.hash) !== local) return
    this.#due.add(local)
    this.#becameDue.next()
  }

  async #sendBatch(): Promise<void> {
    await Promise.all([...this.#due].map((local) => this.#sendHits(local)))
  }

  #sendLastBatch(): Promise<void> {
    this.#allowance.withdraw()
    return this.#sendBatch()
  }

  async #sendHits(local: LocalCounter<S, C>): Promise<void> {
    if (this.#silentOwners.hasOwnerOf(local.place)) return
    // No request waits for the result, and `#update` has reported the error.
    await this.#update(local).catch(() => undefined)
  }

  /** Sends the unsent hits of a counter to its owner, followed by the command. */
  async #update(local: LocalCounter<S, C>, command?: C): Promise<Reading<S>> {
    const { place, windowMs } = local
    const owner = this.#buckets.owner(place.bucket)
    const batch = local.takeBatch()
    const reports = reportsOf(batch.groups, this.#clockMs())
    const update = { format: rateLimitFormat.version, hash: place.hash, windowMs, reports, command }
    this.#due.delete(local)
    try {
      const answer = await this.#buckets.dispatch(place.bucket, 'update', update)
      local.confirm(batch, answer, this.#clockMs())
      return answer
    } catch (error) {
      // Hits that may have arrived are not sent again, because a client should never be refused below its limit.
      if (isUndelivered(error)) local.putBack(batch, this.#clockMs())
      else local.abandon(batch)
      this.#schedule(local)
      if (isUnanswered(error)) this.#silentOwners.add(owner, place)
      this.#reportLocal(this.#reasonFor(error))
      throw error
    }
  }

  #localCounterOf(key: string, clockMs: number): LocalCounter<S, C> {
    const place = placeOf(key)
    const local = this.#locals.get(place.hash) ?? new LocalCounter(this.rules, place, clockMs)
    this.#locals.delete(place.hash)
    this.#locals.set(place.hash, local)
    if (this.#locals.size > maxLocalCounters) this.#forget(this.#locals.values().next().value as LocalCounter<S, C>)
    return local
  }

  #forget(local: LocalCounter<S, C>): void {
    this.#locals.delete(local.place.hash)
    this.#forgottenUntilMs = Math.max(this.#forgottenUntilMs, local.allowanceUsedUntilMs)
    const wasDue = this.#due.delete(local)
    if (wasDue) void this.#sendHits(local)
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
    const message = `the rate limit ${show(this.name)} counts some requests on this node alone, so the cluster may allow too many: ${reason}`
    this.#node.report({ kind: 'rate-limit-local', key: this.name, message })
  }
}
