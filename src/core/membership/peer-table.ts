import { type Address, formatAddress } from '../lib/address.js'
import { pickIndexes, type Random } from '../lib/random.js'
import type { Delta, PeerName, DigestRow } from '../protocol/message.js'
import type { SlotGroup } from '../state/peer-records.js'
import type { PeerState } from '../state/peer-state.js'
import { DigestView, PeerStore } from '../state/peer-store.js'
import { Replica } from '../state/replica.js'
import type { Context } from '../step.js'
import { maxRequested } from '../tuning.js'
import { BackPressure } from './back-pressure.js'
import { type EndedGeneration, ForgottenPeers, goneGossipMs } from './forgotten-peers.js'
import { DiscoveryPolicy } from './seeds.js'

/** The peers with one status. */
export class PeerGroup {
  constructor(
    private readonly store: PeerStore,
    private readonly slots: SlotGroup,
  ) {}

  get size(): number {
    return this.slots.size
  }

  /** The peer at a place below `size`. Valid until the next change. */
  at(place: number): Replica {
    return new Replica(this.store, this.slots.at(place))
  }

  *[Symbol.iterator](): IterableIterator<Replica> {
    for (let place = 0; place < this.size; place++) yield this.at(place)
  }

  /** Up to `count` different random peers. */
  pick(random: Random, count: number): Replica[] {
    return pickIndexes(random, this.size, count).map((place) => this.at(place))
  }

  /** Returns the index at which the peers added since the last call begin. A call resets it, so there must be only one caller. */
  acceptNew(): number {
    return this.slots.acceptNew()
  }

  has(slot: number): boolean {
    return this.slots.has(slot)
  }

  /** Visits the slots, without creating an object for each peer. */
  eachSlot(visit: (slot: number) => void): void {
    for (let place = 0; place < this.size; place++) visit(this.slots.at(place))
  }
}

/** All peers that this node knows, has forgotten, or knows by name only. */
export class PeerTable {
  /** The state of the peers, by slot. */
  readonly store: PeerStore
  /** What digests say about the peers and this node. */
  readonly digestView: DigestView
  readonly live: PeerGroup
  readonly failed: PeerGroup
  readonly left: PeerGroup
  readonly #slots = new Map<PeerName, number>()
  readonly forgotten: ForgottenPeers
  readonly #requested = new Set<PeerName>()
  readonly backPressure: BackPressure
  readonly #discovery: DiscoveryPolicy
  #bytes = 0

  constructor(private readonly context: Context) {
    const { settings, own, sizes, coverage } = context
    this.store = new PeerStore(settings, own, sizes, coverage)
    const { alive, failed, left } = this.store.groups
    this.digestView = new DigestView(own, this.store)
    this.live = new PeerGroup(this.store, alive)
    this.failed = new PeerGroup(this.store, failed)
    this.left = new PeerGroup(this.store, left)
    this.forgotten = new ForgottenPeers(settings)
    this.backPressure = new BackPressure(settings.roundIntervalMs)
    this.#discovery = new DiscoveryPolicy(context, (name, address) =>
      this.store.isAt(this.#slots.get(name) as number, address),
    )
  }

  get size(): number {
    return this.#slots.size
  }

  /** An upper bound of the encoded bytes of all peers. */
  get bytes(): number {
    return this.#bytes
  }

  /** Whether there are `maxPeers` live peers. */
  get isFull(): boolean {
    return this.live.size >= this.context.settings.maxPeers
  }

  /** Whether there are `maxPeers` peers, including those that failed or left. */
  get isTaken(): boolean {
    return this.size >= this.context.settings.maxPeers
  }

  /** Whether this node asks others for the peers that its digest does not list; see `DiscoveryPolicy`. */
  get asksForUnknownPeers(): boolean {
    return !this.isTaken && this.#discovery.asksMostPeers
  }

  /** Whether this node asks the node at `address` for the peers that its digest does not list. */
  asksForUnknownPeersAt(address: Address): boolean {
    return !this.isTaken && this.#discovery.asksPeerAt(address)
  }

  get(name: PeerName): Replica | undefined {
    const slot = this.#slots.get(name)
    return slot === undefined ? undefined : new Replica(this.store, slot)
  }

  /** The peer that is reached at that address. By default the address is its name. */
  at(address: string): Replica | undefined {
    const named = this.get(address)
    if (named !== undefined && formatAddress(named.address) === address) return named
    for (const replica of this.live) if (formatAddress(replica.address) === address) return replica
    return undefined
  }

  *all(): IterableIterator<Replica> {
    for (const slot of this.#slots.values()) yield new Replica(this.store, slot)
  }

  /** Adds a peer without entries, as a delta introduces it. It replaces an earlier generation. */
  add(delta: Delta): Replica {
    this.forgotten.readmit(delta.name)
    this.remove(delta.name)
    const slot = this.store.add(delta, this.context.now.monotonicMs)
    const replica = new Replica(this.store, slot)
    this.#slots.set(replica.name, slot)
    this.#requested.delete(replica.name)
    return replica
  }

  /** Removes a peer, and remembers its generation and heartbeat. */
  forget(replica: Replica): void {
    this.#discovery.evicted(replica.statusSinceMs)
    this.forgotten.remember(replica, this.context.now.monotonicMs)
    this.remove(replica.name)
  }

  /** Whether this node has forgotten a peer, and the row or delta is no newer. */
  isForgotten(state: Omit<DigestRow, 'maxVersion' | 'gcVersion'>): boolean {
    return this.forgotten.lastKnown(state) !== undefined
  }

  /** Another node gossips a peer that this node has forgotten. */
  heardForgotten(state: Pick<DigestRow, 'status' | 'ageMs'>, sender: PeerName): void {
    if (this.#slots.has(sender)) this.#discovery.heardForgotten(state, sender)
  }

  remove(name: PeerName): void {
    const replica = this.get(name)
    if (replica === undefined) return
    this.#bytes -= replica.bytes
    this.#slots.delete(name)
    this.store.remove(replica.slot, this.context.now.monotonicMs)
    this.backPressure.accept(name)
    this.#discovery.forget(name)
  }

  /** Runs a change of a replica, and updates `bytes`. */
  trackBytes<T>(replica: Replica, change: () => T): T {
    const before = replica.bytes
    const result = change()
    this.#bytes += replica.bytes - before
    return result
  }

  /** The live peers of which another node has writes that this node lacks. The last writes of a peer that is gone may be lost. */
  behind(): Replica[] {
    const { store } = this
    return [...store.lags.keys()].filter((slot) => store.isAlive(slot)).map((slot) => new Replica(store, slot))
  }

  /** The failed peers that are no longer gossiped. */
  get longFailed(): Replica[] {
    return [...this.failed].filter((replica) => !this.isGossiped(replica))
  }

  /** The gossiped peers that changed after `sinceMs`, the latest first. */
  gossipedSince(sinceMs: number): Replica[] {
    const changed = this.store.recentChanges.since(sinceMs).map((slot) => new Replica(this.store, slot))
    return changed.filter((replica) => this.isGossiped(replica))
  }

  /** Discounts `byMs` from the silence of all live peers, because this node could not receive during that time. */
  shiftArrivals(byMs: number, nowMs: number): void {
    const { intervals } = this.store
    intervals.skipBacklog(nowMs + this.context.settings.evaluationIntervalMs)
    this.live.eachSlot((slot) => intervals.shift(slot, byMs, nowMs))
    for (const slot of this.store.unsettled) this.store.optional[slot]?.suspicion?.shift(byMs, nowMs)
  }

  /** Notes a name from a digest, to request the state of the peer. */
  request(name: PeerName): void {
    if (this.#requested.size < maxRequested) this.#requested.add(name)
  }

  /** Whether the state of a peer is to be requested. */
  isRequested(name: PeerName): boolean {
    return this.#requested.has(name)
  }

  /** Removes and returns the names to request. If there is no reply, another digest will contain them again. */
  takeRequested(): PeerName[] {
    if (this.#requested.size === 0) return []
    const names = [...this.#requested]
    this.#requested.clear()
    return names
  }

  /** The state of a peer, or of this node. */
  stateOf(name: PeerName): PeerState | undefined {
    return name === this.context.own.name ? this.context.own : this.get(name)
  }

  /** A peer that this node knows of, but no longer gossips. */
  ended(name: PeerName): EndedGeneration | undefined {
    const known = this.get(name)
    if (known === undefined) return this.forgotten.get(name)
    return this.isGossiped(known) ? undefined : known
  }

  /** Whether digests and deltas contain a peer. */
  isGossiped(peer: PeerState): boolean {
    if (peer.status === 'alive') return true
    return this.context.now.monotonicMs - peer.statusSinceMs < goneGossipMs(this.context.settings)
  }
}
