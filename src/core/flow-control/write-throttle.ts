import type { Pressure } from '../events.js'
import type { Json } from '../lib/json.js'
import { backlogAgeMs } from '../state/backlog.js'
import type { Entry } from '../state/entry.js'
import type { PendingWrite } from '../state/own-peer.js'
import type { Context } from '../step.js'
import { WriteQueue } from './write-queue.js'
import { burstSeconds } from '../tuning.js'

/**
 * Publishes the application's writes: at once while they are below the write limit, and otherwise later.
 *
 * A gossip round carries a bounded number of bytes. Additional writes would make the copies on all nodes more and more stale. Here
 * they wait on the node that writes them, where a later write of the same key replaces an earlier one.
 */
export class WriteThrottle {
  readonly #queue = new WriteQueue()
  readonly #bucket: TokenBucket
  /** The last pressure that was emitted. */
  #emitted: Pressure | undefined

  /** @param published Called after each write that changed the own map, with the max version before it. */
  constructor(
    private readonly context: Context,
    private readonly published: (versionBefore: number) => void,
  ) {
    this.#bucket = new TokenBucket(context.now.monotonicMs)
  }

  /** When the next waiting write can be published; `Infinity` if none waits. */
  get nextMs(): number {
    const { writeRates, now } = this.context
    return this.#queue.size === 0 ? Infinity : this.#bucket.nextMs(writeRates.limitPerSecond, now.monotonicMs)
  }

  get pressure(): Pressure {
    const { writeRates, now } = this.context
    return {
      limitPerSecond: writeRates.limitPerSecond,
      wantedPerSecond: writeRates.wantedPerSecond(now.monotonicMs),
      waitingKeys: this.#queue.size,
    }
  }

  /** How many keys have a value once the waiting writes are published. */
  get keyCount(): number {
    return this.context.own.entries.valueCount + this.#queue.addedKeys
  }

  /** Whether `keyCount` includes a key. */
  has(key: string): boolean {
    const write = this.#queue.get(key)
    return write === undefined ? this.context.own.entries.get(key)?.kind === 'set' : write.value !== undefined
  }

  /** The latest value of a key, published or waiting. */
  value(key: string, nowMs: number): Json | undefined {
    const write = this.#queue.get(key)
    if (write === undefined) return this.context.own.entries.live(key, nowMs)?.value
    return write.deadlineMs > nowMs ? write.value : undefined
  }

  /** Publishes a write of the application, or adds it to the queue. */
  write(write: PendingWrite): void {
    const { own, writeRates, now, report } = this.context
    const nowMs = now.monotonicMs
    if (!own.wouldChange(write, nowMs)) return this.#queue.drop(write.key)
    writeRates.countWrite(nowMs)
    const isBelowLimit = this.#queue.size === 0 && this.#bucket.take(writeRates.limitPerSecond, nowMs)
    if (isBelowLimit) return this.#publish(write)
    this.#queue.put(write, own.entries.live(write.key, nowMs)?.deadlineMs)
    if (this.#queue.size > 1) return
    const limit = Math.round(writeRates.limitPerSecond)
    const message =
      `more is written than gossip can carry (${limit} writes a second): the latest write of each key waits; ` +
      'write less, or raise maxMessageBytes on all nodes'
    report({ kind: 'write-pressure', message })
  }

  /** Publishes a write of the node itself, ahead of the writes that wait. */
  writeAtOnce(write: PendingWrite): void {
    this.#publish(write)
  }

  /** Publishes the waiting writes that the limit allows by now. */
  publishDue(): void {
    const { writeRates, now } = this.context
    while (this.#queue.size > 0 && this.#bucket.take(writeRates.limitPerSecond, now.monotonicMs)) this.#publishNext()
    const wasWaiting = (this.#emitted?.waitingKeys ?? 0) > 0
    if (this.#queue.size > 0 !== wasWaiting) this.emitPressure()
  }

  /**
   * Makes this node's values expire `byMs` sooner. The monotonic clock stops while a machine is suspended, so a lease
   * would otherwise last longer on its owner than on the other nodes.
   */
  shortenLeases(byMs: number): void {
    this.#queue.shortenLeases(byMs)
    this.context.own.shortenLeases(byMs)
  }

  /** Replaces a published value that has expired by its tombstone. */
  expire(entry: Entry): void {
    const { own, now } = this.context
    const { maxVersion } = own
    own.expire(entry, now.monotonicMs)
    this.#queue.expired(entry.key)
    this.#changed(entry.key, maxVersion)
  }

  /** Publishes all waiting writes, because the node is about to leave. */
  flush(): void {
    while (this.#queue.size > 0) this.#publishNext()
  }

  /** Emits the pressure, if it changed. */
  emitPressure(): void {
    const { pressure } = this
    const before = this.#emitted ?? { ...pressure, wantedPerSecond: 0, waitingKeys: 0 }
    const keys = ['limitPerSecond', 'wantedPerSecond', 'waitingKeys'] as const
    if (keys.every((key) => pressure[key] === before[key])) return
    this.#emitted = pressure
    this.context.emit({ kind: 'pressure', pressure })
  }

  #publishNext(): void {
    const write = this.#queue.take()
    if (write !== undefined) this.#publish(write)
  }

  #publish(write: PendingWrite): void {
    const { own, now } = this.context
    const { maxVersion } = own
    own.write(write, now.monotonicMs)
    if (own.maxVersion > maxVersion) this.#changed(write.key, maxVersion)
  }

  /** Tells subscribers of a change of the own map, and peers too if the change took a version. */
  #changed(key: string, versionBefore: number): void {
    const { own, now, settings, emit } = this.context
    if (own.maxVersion > versionBefore) {
      own.checkpoints.advance(versionBefore, versionBefore, now.monotonicMs, backlogAgeMs(settings))
      this.published(versionBefore)
    }
    emit({ kind: 'own-update', key })
  }
}

/** A token bucket: each write takes a token, and tokens return at the rate of the current limit. */
export class TokenBucket {
  #tokens = Infinity
  #filledMs: number

  constructor(nowMs: number) {
    this.#filledMs = nowMs
  }

  /** Takes a token. Returns false if there is none. */
  take(perSecond: number, nowMs: number): boolean {
    this.#fill(perSecond, nowMs)
    if (this.#tokens < 1) return false
    this.#tokens -= 1
    return true
  }

  /** When the next token is available, if the limit stays the same. */
  nextMs(perSecond: number, nowMs: number): number {
    this.#fill(perSecond, nowMs)
    return this.#tokens >= 1 ? nowMs : nowMs + ((1 - this.#tokens) / perSecond) * 1000
  }

  #fill(perSecond: number, nowMs: number): void {
    const filled = this.#tokens + ((nowMs - this.#filledMs) / 1000) * perSecond
    this.#tokens = Math.min(filled, Math.max(1, perSecond * burstSeconds))
    this.#filledMs = nowMs
  }
}
