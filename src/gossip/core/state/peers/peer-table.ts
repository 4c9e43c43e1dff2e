import { formatAddress } from '../../../../lib/pure/address.js'
import { pickSome, type Random } from '../../../../lib/pure/random.js'
import type { Environment } from '../environment.js'
import { configuredZoneOf, type PeerState } from '../maps/peer-state.js'
import type { ExpiryDeadlines } from '../maps/deadlines.js'
import type { Delta, PeerName, Status } from '../messages/message.js'
import { maxRequested } from '../tuning.js'
import { type EndedGeneration, ForgottenPeers, goneGossipMs } from './forgotten-peers.js'
import { MutableReplica, type Replica } from './replica.js'
import { Ring } from './ring.js'

/** The peers that have one status. */
export class PeerGroup extends Set<Replica> {
  filter(isWanted: (replica: Replica) => boolean): Replica[] {
    return [...this].filter(isWanted)
  }

  pick(random: Random, count: number): Replica[] {
    return pickSome(random, [...this], count)
  }
}

/** All peers that this node knows, has forgotten, or knows by name only. */
export class PeerTable {
  readonly live = new PeerGroup()
  readonly failed = new PeerGroup()
  readonly left = new PeerGroup()
  /** The peers whose copy has work left for later turns of the event loop: see `continueCopy`. */
  readonly unfinished = new Set<Replica>()
  /** The peers that this node knows by name only. */
  readonly requested = new Set<PeerName>()
  readonly forgotten: ForgottenPeers
  /** An upper bound of the encoded bytes of all peers. `trackChange` keeps it up to date. */
  bytes = 0
  /** When a peer was last added or changed its status, on the monotonic clock. */
  regroupedMs = -Infinity
  /** When a peer last refuted a suspicion although a node could not connect to it, in awake time. */
  refutedMs = -Infinity
  /** The name at which the range of the last partial digest has ended. */
  rangeEnd: PeerName = ''
  readonly #replicas = new Map<PeerName, Replica>()
  /** Until this time, any node may still gossip a peer that this node forgot early to free capacity. */
  #evictedUntilMs = -Infinity
  /** The rings of all live members, and of those in this node's zone. */
  #rings: { all?: Ring<Replica>; zone?: Ring<Replica> } = {}

  constructor(
    private readonly environment: Environment,
    private readonly own: PeerState,
    private readonly deadlines: ExpiryDeadlines,
  ) {
    this.forgotten = new ForgottenPeers(environment.settings)
  }

  get size(): number {
    return this.#replicas.size
  }

  /** Whether there are `maxPeers` live peers. */
  get isFull(): boolean {
    return this.live.size >= this.environment.settings.maxPeers
  }

  /** Whether there are `maxPeers` peers, including those that failed or left. */
  get isTaken(): boolean {
    return this.size >= this.environment.settings.maxPeers
  }

  /** The ring of the live members. It is built at its first use after a change. */
  get ring(): Ring<Replica> {
    this.#rings.all ??= new Ring(this.own.name, this.live)
    return this.#rings.all
  }

  /**
   * This node's children in the broadcast tree of a member. A node in the root's zone has its parent on the ring of that zone, so a write
   * does not leave the zone on its way there. All other nodes have theirs on the whole ring.
   */
  childrenFor(root: PeerName): Replica[] {
    const member = this.stateOf(root)
    const zone = member && configuredZoneOf(member)
    if (zone === undefined) return this.ring.childrenFor(root)
    const isInZone = (other: PeerState): boolean => configuredZoneOf(other) === zone
    const inOtherZones = this.ring.childrenFor(root).filter((child) => !isInZone(child))
    if (!isInZone(this.own)) return inOtherZones
    this.#rings.zone ??= new Ring(this.own.name, this.live.filter(isInZone))
    return [...this.#rings.zone.childrenFor(root), ...inOtherZones]
  }

  get(name: PeerName): Replica | undefined {
    return this.#replicas.get(name)
  }

  /** The peer that is reached at that address. By default the address is its name. */
  at(address: string): Replica | undefined {
    const named = this.get(address)
    if (named !== undefined && formatAddress(named.address) === address) return named
    return [...this.live].find((replica) => formatAddress(replica.address) === address)
  }

  all(): IterableIterator<Replica> {
    return this.#replicas.values()
  }

  isLive(replica: Replica): boolean {
    return replica.status === 'alive' && this.get(replica.name) === replica
  }

  /** @param sinceMs Since when the peer has the status, on the monotonic clock. */
  setStatus(replica: Replica, status: Status, sinceMs = this.environment.now.monotonicMs): void {
    this.#groupOf(replica.status).delete(replica)
    this.#groupOf(status).add(replica)
    this.#rings = {}
    replica.statusChanged(status, sinceMs)
    replica.interrupted()
    this.regroupedMs = replica.changedMs
  }

  #groupOf(status: Status): PeerGroup {
    return status === 'alive' ? this.live : this[status]
  }

  /** Adds a peer without entries, as a delta introduces it. It replaces an earlier generation. */
  add(delta: Delta): Replica {
    this.forgotten.delete(delta.name)
    const replica = new MutableReplica(delta, this.environment, this.deadlines, this.get(delta.name)?.lastFailure)
    this.#remove(delta.name)
    this.regroupedMs = replica.changedMs
    this.#replicas.set(replica.name, replica)
    this.live.add(replica)
    this.#rings = {}
    this.requested.delete(replica.name)
    return replica
  }

  forget(replica: Replica): void {
    const { settings, now } = this.environment
    this.#evictedUntilMs = Math.max(this.#evictedUntilMs, replica.statusSinceMs + goneGossipMs(settings))
    this.forgotten.remember(replica, now.monotonicMs)
    this.#remove(replica.name)
  }

  #remove(name: PeerName): void {
    const replica = this.get(name)
    if (replica === undefined) return
    this.bytes -= replica.entries.bytes
    this.#replicas.delete(name)
    this.#groupOf(replica.status).delete(replica)
    this.#rings = {}
    this.unfinished.delete(replica)
    replica.entries.clear()
  }

  /** Runs a change of a replica, and updates what depends on its entries. */
  trackChange<T>(replica: Replica, change: () => T): T {
    const { bytes } = replica.entries
    const zone = configuredZoneOf(replica)
    const result = change()
    this.bytes += replica.entries.bytes - bytes
    if (configuredZoneOf(replica) !== zone) delete this.#rings.zone
    return result
  }

  /** The live peers of which another node has writes that this node lacks. The last writes of a peer that is gone may be lost. */
  behind(): Replica[] {
    return this.live.filter(({ lag }) => lag !== undefined)
  }

  get declined(): PeerName[] {
    return [...this.all()].filter(({ isDeclined }) => isDeclined).map(({ name }) => name)
  }

  get longFailed(): Replica[] {
    return this.failed.filter((replica) => !this.isGossiped(replica))
  }

  /** The peers that digests and deltas contain: the live ones, and those that failed or left a short while ago. */
  get gossiped(): Replica[] {
    return [...this.all()].filter((replica) => this.isGossiped(replica))
  }

  /**
   * Whether this node asks a peer, or else a seed, for the peers that its digest does not list. It does not while the other node still
   * gossips peers that were forgotten here. That node would send them with their state in each exchange, and this one would ignore them.
   */
  asksForUnknown(peer: Replica | undefined): boolean {
    const outdatedUntilMs = Math.max(this.#evictedUntilMs, peer?.outdatedUntilMs ?? -Infinity)
    return !this.isTaken && this.environment.now.monotonicMs >= outdatedUntilMs
  }

  request(name: PeerName): void {
    if (this.requested.size < maxRequested) this.requested.add(name)
  }

  /** Removes and returns the names to request. If there is no reply, another digest will contain them again. */
  takeRequested(): PeerName[] {
    const names = [...this.requested]
    this.requested.clear()
    return names
  }

  stateOf(name: PeerName): PeerState | undefined {
    return name === this.own.name ? this.own : this.get(name)
  }

  /** A peer that this node knows of, but no longer gossips. */
  ended(name: PeerName): EndedGeneration | undefined {
    const known = this.get(name)
    if (known === undefined) return this.forgotten.get(name)
    return this.isGossiped(known) ? undefined : known
  }

  isGossiped(peer: PeerState): boolean {
    if (peer.status === 'alive') return true
    return this.environment.now.monotonicMs - peer.statusSinceMs < goneGossipMs(this.environment.settings)
  }
}
