import type { KeyObject } from 'node:crypto'
import type { ClusterKey } from './key.js'
import type { SealedFrame } from './sealed-frame.js'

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

/** The senders from which authentic messages have arrived, each identified by its salt, with the numbers of these messages. */
export class ReplayFilter {
  readonly #senders = new Map<string, KnownSender>()
  /** The highest number that arrived from a sender that is no longer remembered. */
  #droppedCounter = -1

  /** @param maxSenders The default is more than a cluster has nodes, so the filter drops only processes that have ended. */
  constructor(private readonly maxSenders = 32_768) {}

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
    const sender = { key, secret, window: new ReplayWindow(this.#droppedCounter) }
    if (this.#senders.size >= this.maxSenders) this.#dropOldest()
    this.#senders.set(salt, sender)
    return sender
  }

  /** Drops the half that was silent for longest. Their messages must not count as new again. */
  #dropOldest(): void {
    const byAge = [...this.#senders].sort(([, a], [, b]) => a.window.latest - b.window.latest)
    for (const [salt, { window }] of byAge.slice(0, byAge.length / 2)) {
      this.#senders.delete(salt)
      this.#droppedCounter = Math.max(this.#droppedCounter, window.latest)
    }
  }
}
