import type { KeyObject } from 'node:crypto'
import type { ClusterKey } from './key.js'
import { counterAt, type SealedFrame } from './sealed-frame.js'

/** How many messages may overtake another one before it counts as a replay. */
const windowSize = 32

/**
 * The numbers of the messages that arrived from one sender: accepts each number once.
 *
 * It remembers the latest ones. An older number is rejected, as it may have arrived before.
 */
export class ReplayWindow {
  /** Ascending. */
  readonly #seen: number[] = []

  /** @param rejectedUpTo Numbers up to this one are rejected from the start. */
  constructor(private rejectedUpTo: number) {}

  /** The highest number that arrived. */
  get latest(): number {
    return this.#seen.at(-1) ?? this.rejectedUpTo
  }

  /** Whether the number arrives for the first time; remembers it. */
  tryAccept(counter: number): boolean {
    if (counter <= this.rejectedUpTo) return false
    const seen = this.#seen
    let place = seen.length
    while ((seen[place - 1] ?? -Infinity) > counter) place--
    if (seen[place - 1] === counter) return false
    seen.splice(place, 0, counter)
    if (seen.length > windowSize) this.rejectedUpTo = seen.shift() as number
    return true
  }
}

interface KnownSender {
  readonly window: ReplayWindow
  /** The key of its latest message. */
  key: ClusterKey
  /** The secret of the sender under that key. */
  secret: KeyObject
}

/** A sender that has been silent for this time keeps only its highest number. Most such senders have ended. */
const silentMs = 600_000

/** A sender is dropped after this time. From then on, each sender whose clock is further behind is rejected. */
const droppedMs = 86_400_000

/** So many senders are never dropped for their age. A cluster with few restarts then needs no clock at all. */
const minSenders = 256

/** The senders from which authentic messages have arrived, each identified by its salt, with the numbers of these messages. */
export class ReplayFilter {
  readonly #senders = new Map<string, KnownSender>()
  /** The highest number of each silent sender. */
  readonly #silent = new Map<string, number>()
  /** The highest number that arrived from a sender that is no longer remembered. */
  #droppedCounter = -1
  #sweptMs = -Infinity

  /** @param maxSenders The default is more than a cluster has nodes, so the filter drops only processes that have ended. */
  constructor(
    private readonly wallMs: () => number,
    private readonly maxSenders = 32_768,
  ) {}

  /** The secret of a sender. It is derived only if the sender or its key is new. */
  secretOf(salt: string, key: ClusterKey): KeyObject {
    const sender = this.#senders.get(salt)
    return sender?.key === key ? sender.secret : key.secretOf(salt, 'gossip')
  }

  /** Whether an authentic message arrives for the first time; remembers it. */
  tryAccept({ salt, counter }: SealedFrame, key: ClusterKey, secret: KeyObject): boolean {
    const sender = this.#senders.get(salt) ?? this.#add(salt, key, secret)
    if (!sender.window.tryAccept(counter)) return false
    sender.key = key
    sender.secret = secret
    return true
  }

  #add(salt: string, key: ClusterKey, secret: KeyObject): KnownSender {
    const sender = { key, secret, window: new ReplayWindow(this.#silent.get(salt) ?? this.#droppedCounter) }
    this.#silent.delete(salt)
    const nowMs = this.wallMs()
    const size = this.#senders.size + this.#silent.size
    if (size >= this.maxSenders) this.#dropUpTo(this.#medianCounter())
    else if (size >= minSenders && Math.abs(nowMs - this.#sweptMs) >= silentMs) this.#sweep(nowMs)
    this.#senders.set(salt, sender)
    return sender
  }

  /** Counters follow the wall clock of their sender, so the highest one tells since when the sender has been silent. */
  #sweep(nowMs: number): void {
    this.#sweptMs = nowMs
    this.#silenceUpTo(counterAt(nowMs - silentMs))
    this.#dropUpTo(counterAt(nowMs - droppedMs))
  }

  #medianCounter(): number {
    const counters = [...this.#silent.values(), ...[...this.#senders.values()].map(({ window }) => window.latest)]
    return counters.sort((a, b) => a - b)[(counters.length - 1) >> 1] as number
  }

  #silenceUpTo(counter: number): void {
    for (const [salt, { window }] of this.#senders) {
      if (window.latest > counter) continue
      this.#senders.delete(salt)
      this.#silent.set(salt, window.latest)
    }
  }

  /** The messages of a dropped sender must not count as new again. */
  #dropUpTo(counter: number): void {
    this.#silenceUpTo(counter)
    for (const [salt, latest] of this.#silent) {
      if (latest > counter) continue
      this.#silent.delete(salt)
      this.#droppedCounter = Math.max(this.#droppedCounter, latest)
    }
  }
}
