import type { PeerName } from '../../../gossip/index.js'
import type { LostMessage } from '../types.js'

export type LossCause = Pick<LostMessage, 'reason' | 'detail'>

/** Losses that share a peer and a cause. */
interface LossGroup {
  readonly peer: PeerName
  readonly cause: LossCause
  readonly countsByTopic: Map<string, number>
}

/** How many losses we keep one by one, in order. We only count the rest. */
const maxListed = 10_000
/** Limits the counters to about 30 MB, in case every message has its own topic. */
const maxCounters = 500_000

/** Holds the losses that `lost$` will emit in the next turn. A loop can drop millions of messages before then. */
export class UnreportedLosses {
  readonly #listed: LostMessage[] = []
  readonly #groups = new Map<string, LossGroup>()
  #counters = 0

  get isEmpty(): boolean {
    return this.#listed.length === 0 && this.#groups.size === 0
  }

  add(peer: PeerName, topic: string, cause: LossCause, count: number): void {
    if (count === 1 && this.#listed.length < maxListed) this.#listed.push({ peer, topic, ...cause })
    else this.#count(peer, topic, cause, count)
  }

  forEach(report: (message: LostMessage) => void): void {
    for (const message of this.#listed) report(message)
    for (const { peer, cause, countsByTopic } of this.#groups.values())
      for (const [topic, count] of countsByTopic) for (let i = 0; i < count; i++) report({ peer, topic, ...cause })
  }

  #count(peer: PeerName, topic: string, cause: LossCause, count: number): void {
    const key = `${peer}\0${cause.detail}`
    const group = this.#groups.get(key) ?? { peer, cause, countsByTopic: new Map<string, number>() }
    const before = group.countsByTopic.get(topic)
    if (before === undefined) {
      if (this.#counters === maxCounters) return
      this.#counters += 1
      this.#groups.set(key, group)
    }
    group.countsByTopic.set(topic, (before ?? 0) + count)
  }
}
