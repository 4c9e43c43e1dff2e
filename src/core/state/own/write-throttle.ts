import type { Json } from '../../lib/json.js'
import type { Environment } from '../environment.js'
import type { Pressure } from '../events.js'
import { namespaceOf } from '../maps/peer-state.js'
import { averageRounds } from '../tuning.js'
import type { OwnPeer, Write } from './own-peer.js'
import { WriteQueue } from './write-queue.js'

/** The pressure of a node that has not written anything. */
export const noPressure: Pressure = { limitPerSecond: Infinity, wantedPerSecond: 0, waitingKeys: 0 }

/** An average never quite reaches 0, so a lower rate counts as 0. */
const minPerSecond = 0.0005

/**
 * Publishes the application's writes: at once, unless the network is congested (Scuttlebutt's flow control, van Renesse et al. 2008,
 * section 4).
 *
 * Under congestion, writes wait on the node that makes them, and are published as fast as a peer pulls them. A later write of the same
 * key replaces the waiting one and keeps its place. Without the queue it would move to the end of the backlog, so peers would never
 * get a key that changes often. The application and the namespaces take turns, so that a burst of one does not delay the others.
 */
export class WriteThrottle {
  /** The queues that have a write, by namespace, in the order of their turns. */
  readonly #queues = new Map<string | undefined, WriteQueue>()
  /** The application's writes up to a time. Each counts less the older it is. */
  #wanted = { count: 0, atMs: -Infinity }
  #limitPerSecond = Infinity
  /** The last pressure that was emitted. */
  #emitted = noPressure

  constructor(
    private readonly environment: Environment,
    private readonly own: OwnPeer,
  ) {}

  get pressure(): Pressure {
    const wantedPerSecond = (this.#recentWrites / this.#averageMs) * 1000
    return {
      limitPerSecond: this.#limitPerSecond,
      wantedPerSecond: wantedPerSecond < minPerSecond ? 0 : wantedPerSecond,
      waitingKeys: [...this.#queues.values()].reduce((sum, { size }) => sum + size, 0),
    }
  }

  /** The latest value of a key, published or waiting. */
  value(key: string, nowMs: number): Json | undefined {
    const write = this.#queues.get(namespaceOf(key))?.get(key)
    if (write === undefined) return this.own.entries.live(key, nowMs)?.value
    return write.deadlineMs > nowMs ? write.value : undefined
  }

  /** Publishes a write of the application, or adds it to the queue. */
  write(write: Write): void {
    const { own } = this
    const { now, journal } = this.environment
    const nowMs = now.monotonicMs
    const isChange = own.wouldChange(write, nowMs)
    if (isChange) this.#wanted = { count: this.#recentWrites + 1, atMs: nowMs }
    const wasWaiting = this.#queues.size > 0
    if (this.#limitPerSecond === Infinity && !wasWaiting) return isChange ? this.publish(write) : undefined
    const namespace = namespaceOf(write.key)
    const queue = this.#queues.get(namespace) ?? new WriteQueue()
    if (isChange) queue.put(write, own.entries.live(write.key, nowMs)?.deadlineMs)
    else queue.drop(write.key)
    if (queue.size > 0) this.#queues.set(namespace, queue)
    else this.#queues.delete(namespace)
    this.#emitIfQueueStartsOrEnds()
    if (wasWaiting || !isChange) return
    const message =
      `this node writes more than any peer takes (about ${Math.round(this.#limitPerSecond)} writes a second): ` +
      'the latest write of each key waits; write less, or give the peers more bandwidth or CPU'
    journal.report({ kind: 'write-pressure', message })
  }

  /** Lets writes wait, because the fastest peer takes only so many a second. */
  limitTo(limitPerSecond: number): void {
    this.#limitPerSecond = limitPerSecond
  }

  /** Ends the limit, and publishes at most so many of the waiting writes. Returns whether any still wait. */
  release(maxWrites = Infinity): boolean {
    this.#limitPerSecond = Infinity
    for (let count = 0; count < maxWrites && this.#queues.size > 0; count++) this.#publishNext()
    this.#emitIfQueueStartsOrEnds()
    return this.#queues.size > 0
  }

  /** A peer pulls the writes after `version`. Publishes waiting writes until there are more than its window takes. */
  fillWindow(version: number, windowBytes: number): void {
    if (this.#queues.size === 0) return
    let bytes = 0
    for (const entry of this.own.entries.since(version)) if ((bytes += entry.bytes) > windowBytes) break
    while (bytes <= windowBytes && this.#queues.size > 0) bytes += this.#publishNext()
    this.#emitIfQueueStartsOrEnds()
  }

  /** Publishes a write at once, ahead of the writes that wait. */
  publish(write: Write): void {
    const { now, journal } = this.environment
    const hasExpired = write.deadlineMs <= now.monotonicMs
    const isSet = write.value !== undefined && !hasExpired
    if (this.own.write(write, now.monotonicMs) || hasExpired)
      journal.emit({ kind: 'own-update', key: write.key, isSet })
  }

  /**
   * Makes this node's values expire `byMs` sooner. The monotonic clock stops while a machine is suspended, so a lease
   * would otherwise last longer on its owner than on the other nodes.
   */
  shortenLeases(byMs: number): void {
    for (const queue of this.#queues.values()) queue.shortenLeases(byMs)
    this.own.shortenLeases(byMs)
  }

  /** Emits the pressure, if it changed. */
  emitPressure(): void {
    const { pressure } = this
    const keys = ['limitPerSecond', 'wantedPerSecond', 'waitingKeys'] as const
    if (keys.every((key) => pressure[key] === this.#emitted[key])) return
    this.#emitted = pressure
    this.environment.journal.emit({ kind: 'pressure', pressure })
  }

  #emitIfQueueStartsOrEnds(): void {
    if (this.#queues.size > 0 !== this.#emitted.waitingKeys > 0) this.emitPressure()
  }

  /** Returns the bytes that the write has added to the map. */
  #publishNext(): number {
    const { own } = this
    const { maxVersion } = own
    const [namespace, queue] = this.#queues.entries().next().value as [string | undefined, WriteQueue]
    const write = queue.take() as Write
    this.#queues.delete(namespace)
    if (queue.size > 0) this.#queues.set(namespace, queue)
    this.publish(write)
    return own.maxVersion > maxVersion ? (own.entries.get(write.key)?.bytes ?? 0) : 0
  }

  /** After this time a write counts for a third (1/e) in the wanted rate. */
  get #averageMs(): number {
    return averageRounds * this.environment.settings.roundIntervalMs
  }

  get #recentWrites(): number {
    const { count, atMs } = this.#wanted
    return count * Math.exp((atMs - this.environment.now.monotonicMs) / this.#averageMs)
  }
}
