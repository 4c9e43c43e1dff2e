import { pickIndexes, pickOne } from '../lib/random.js'
import type { PeerName } from '../protocol/message.js'
import type { Replica } from '../state/replica.js'
import type { Context } from '../step.js'
import type { PeerTable } from './peer-table.js'

/**
 * A random sample of the live peers, in the order of their turns.
 *
 * The sample is kept, so that a node sends to the same peers over the same connections. Its owner decides when a peer is replaced.
 */
export class PeerSample {
  #names: PeerName[] = []

  constructor(
    private readonly context: Pick<Context, 'random'>,
    private readonly peers: PeerTable,
  ) {}

  get size(): number {
    return this.#names.length
  }

  /** The peers in the sample. Call `removeGone` first. */
  get members(): Replica[] {
    return this.#names.map((name) => this.peers.get(name) as Replica)
  }

  has(name: PeerName): boolean {
    return this.#names.includes(name)
  }

  /** Adds a peer. By default its turn comes last. */
  add(name: PeerName, index = this.size): void {
    this.#names.splice(index, 0, name)
  }

  /** Puts a peer into the place of another. */
  replaceAt(index: number, name: PeerName): void {
    this.#names[index] = name
  }

  remove(name: PeerName): void {
    this.#names = this.#names.filter((other) => other !== name)
  }

  /** Removes the peer whose turn it is. */
  removeNext(): void {
    this.#names.shift()
  }

  /** Removes the peers that are no longer alive, and those that `keep` rejects. */
  removeGone(keep = (): boolean => true): void {
    this.#names = this.#names.filter((name) => this.peers.get(name)?.status === 'alive' && keep())
  }

  /** Fills the sample up to `size` with random peers, chosen from the first `among` of the live ones. */
  fill(size: number, among: number): void {
    const missing = Math.min(size, among) - this.size
    if (missing <= 0) return
    const candidates = pickIndexes(this.context.random, among, this.size + missing).map(
      (place) => this.peers.live.at(place).name,
    )
    this.#names.push(...candidates.filter((name) => !this.has(name)).slice(0, missing))
  }

  /** The next `count` peers. Their next turn comes after that of all others. */
  take(count: number): Replica[] {
    const next = this.#names.splice(0, count)
    this.#names.push(...next)
    return next.map((name) => this.peers.get(name) as Replica)
  }
}

/**
 * Round-robin contacts (SWIM, section 4.3) for a small cluster at rest.
 *
 * With n peers, each peer is due n rounds after the last exchange with it. An exchange that the peer started counts too, because it
 * informs both sides. So a node skips about half of its rounds. A dead peer starts no exchanges, so the cluster still probes it once
 * per round.
 */
export class RoundRobin {
  /** When the last exchange with each peer began. */
  readonly #exchangedMs = new Map<PeerName, number>()

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
  ) {}

  /** The peer that has been due for the longest time, if any is due. */
  next(): Replica | undefined {
    const { now, settings, random } = this.context
    const live = [...this.peers.live]
    const lastMs = ({ name }: Replica): number => this.#exchangedMs.get(name) ?? -Infinity
    const oldestMs = Math.min(...live.map(lastMs))
    if (Math.round((now.monotonicMs - oldestMs) / settings.roundIntervalMs) < live.length) return undefined
    const oldest = live.filter((peer) => lastMs(peer) === oldestMs)
    const peer = pickOne(random, oldest)
    if (peer !== undefined) this.#exchangedMs.set(peer.name, now.monotonicMs)
    return peer
  }

  /** A peer started an exchange. This node still contacts each peer once, because only the node that dials sees a connection close. */
  contactedBy(name: PeerName): void {
    if (this.#exchangedMs.has(name)) this.#exchangedMs.set(name, this.context.now.monotonicMs)
  }

  /** The cluster is no longer at rest. */
  reset(): void {
    this.#exchangedMs.clear()
  }
}
