import { pickIndexes, type Random } from '../../lib/random.js'
import type { PeerName } from '../messages/message.js'
import type { Replica } from './replica.js'
import type { PeerTable } from './peer-table.js'

/**
 * A random sample of the live peers, in the order of their turns.
 *
 * The sample is kept, so that a node sends to the same peers over the same connections. Its owner decides when a peer is replaced.
 */
export class PeerSample {
  #names: PeerName[] = []

  constructor(
    private readonly random: Random,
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
  fill(size: number, among = this.peers.live.size): void {
    const missing = Math.min(size, among) - this.size
    if (missing <= 0) return
    const candidates = pickIndexes(this.random, among, this.size + missing).map(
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
