import type { DigestCoverage } from '../evidence/digest-coverage.js'
import type { FailedProbes } from '../evidence/probe-loss.js'
import type { Suspicion } from '../evidence/suspicion.js'
import { type Address, formatAddress, isSameAddress, parseAddress } from '../lib/address.js'
import type { Delta, PeerName, Status } from '../protocol/message.js'
import type { Sizes } from '../protocol/sizes.js'
import type { PeerGeneration } from './fingerprint.js'
import { HeartbeatIntervals, type IntervalSettings } from './heartbeat-intervals.js'
import type { Lag } from './lag.js'
import { MembershipList, ownSlot } from './membership-list.js'
import type { OwnPeer } from './own-peer.js'
import { field, PeerRecords, SlotGroup } from './peer-records.js'
import { RecentChanges } from './recent-changes.js'
import type { Resync } from './resync.js'
import { VersionedMap } from './versioned-map.js'

/** What digests say about the nodes on the membership list, by slot. This node is one of them. */
export class DigestView {
  constructor(
    private readonly own: OwnPeer,
    private readonly store: PeerStore,
  ) {}

  isAlive(slot: number): boolean {
    return slot === ownSlot || this.store.isAlive(slot)
  }

  heartbeat(slot: number): number {
    return slot === ownSlot ? this.own.heartbeat : this.store.heartbeat(slot)
  }

  /** The heartbeats of all these slots, in their order. */
  heartbeats(slots: readonly number[]): number[] {
    return this.store.records.heartbeats(slots, this.own.heartbeat)
  }

  /** The max version in digests. During a resync it is that of the new copy. */
  maxVersion(slot: number): number {
    return slot === ownSlot ? this.own.maxVersion : this.store.digestMaxVersion(slot)
  }

  /** The gc version in digests. During a resync it is the goal. */
  gcVersion(slot: number): number {
    return slot === ownSlot ? this.own.gcVersion : this.store.digestGcVersion(slot)
  }
}

/** The flags of a record: two bits for the index of the status, and one for each of the others. */
export const flag = {
  status: 0b00_0011,
  announced: 0b00_0100,
  skipInterval: 0b00_1000,
  unsettled: 0b01_0000,
  listed: 0b10_0000,
} as const
export const statuses: readonly Status[] = ['alive', 'failed', 'left']

/** The state that only some peers have. It is created when needed. */
export class OptionalState {
  maxVersion = 0
  gcVersion = 0
  entries = new VersionedMap()
  resync: Resync | undefined
  failedProbes: FailedProbes | undefined
  suspicion: Suspicion | undefined
}

/** The state of all peers. Each peer has a slot until it is removed. */
export class PeerStore {
  readonly records = new PeerRecords()
  readonly intervals: HeartbeatIntervals
  readonly names: PeerName[] = []
  readonly optional: (OptionalState | undefined)[] = []
  readonly recentChanges = new RecentChanges()
  /** The replicas that are behind, by slot. */
  readonly lags = new Map<number, Lag>()
  readonly groups: Readonly<Record<Status, SlotGroup>>
  /** The peers that are gossiped. */
  readonly membershipList: MembershipList
  #digestRevision = 0
  readonly #unsettled = new Set<number>()
  readonly #free: number[] = []
  /** The addresses of the peers whose name is not their address. */
  readonly #addresses = new Map<number, Address>()

  constructor(
    settings: IntervalSettings,
    own: PeerGeneration,
    readonly sizes: Sizes,
    coverage: DigestCoverage,
  ) {
    this.intervals = new HeartbeatIntervals(this.records, settings, coverage, flag.skipInterval)
    const group = (): SlotGroup => new SlotGroup(this.records)
    this.groups = { alive: group(), failed: group(), left: group() }
    this.membershipList = new MembershipList(own, (slot) => this.#generationAt(slot))
  }

  /** Adds a live peer without entries. Returns its slot. */
  add({ name, address, generation, heartbeat }: Delta, nowMs: number): number {
    const { records } = this
    const slot = this.#free.pop() ?? this.names.length
    records.reserve(slot + 1)
    this.names[slot] = name
    this.setAddress(slot, address)
    this.optional[slot] = undefined
    records.setFlags(slot, 0)
    records.set(slot, field.generation, generation)
    records.set(slot, field.heartbeat, heartbeat)
    records.set(slot, field.statusSinceMs, nowMs)
    this.intervals.begin(slot, nowMs)
    this.digestChanged()
    this.recentChanges.changed(slot, nowMs)
    this.groups.alive.add(slot)
    this.list(slot, nowMs)
    return slot
  }

  heartbeat(slot: number): number {
    return this.records.get(slot, field.heartbeat)
  }

  /** The max version in digests. During a resync it is that of the new copy. */
  digestMaxVersion(slot: number): number {
    return this.#resync(slot)?.maxVersion ?? this.optional[slot]?.maxVersion ?? 0
  }

  /** The gc version in digests. During a resync it is the goal. */
  digestGcVersion(slot: number): number {
    return this.#resync(slot)?.goal ?? this.optional[slot]?.gcVersion ?? 0
  }

  /** Changes whenever the versions in digests may have changed. */
  get revision(): number {
    return this.#digestRevision
  }

  /** Call it after each change of the versions in digests. */
  digestChanged(): void {
    this.#digestRevision += 1
  }

  isAlive(slot: number): boolean {
    return (this.records.flags(slot) & flag.status) === 0
  }

  /** Whether the peer is alive, without failed probes, suspicion or resync. Then a heartbeat needs no further checks. */
  isSettled(slot: number): boolean {
    return (this.records.flags(slot) & (flag.status | flag.unsettled)) === 0
  }

  /** Records a newer heartbeat of a settled peer. */
  recordHeartbeat(slot: number, heartbeat: number, nowMs: number): void {
    this.records.set(slot, field.heartbeat, heartbeat)
    this.intervals.arrived(slot, nowMs)
  }

  address(slot: number): Address {
    return this.#addresses.get(slot) ?? (parseAddress(this.names[slot] as PeerName) as Address)
  }

  setAddress(slot: number, address: Address): void {
    if (formatAddress(address) === this.names[slot]) this.#addresses.delete(slot)
    else this.#addresses.set(slot, address)
  }

  /** Whether the peer has this address. */
  isAt(slot: number, address: Address): boolean {
    return isSameAddress(this.address(slot), address)
  }

  status(slot: number): Status {
    return statuses[this.records.flags(slot) & flag.status] as Status
  }

  setStatus(slot: number, status: Status, nowMs: number): void {
    const { records, groups } = this
    groups[this.status(slot)].delete(slot)
    records.setFlags(slot, (records.flags(slot) & ~flag.status) | statuses.indexOf(status))
    groups[status].add(slot)
    if (status === 'alive') this.list(slot, nowMs)
  }

  /** Adds the peer to the membership list. */
  list(slot: number, nowMs: number): void {
    const marks = this.records.flags(slot)
    if ((marks & flag.listed) !== 0) return
    this.records.setFlags(slot, marks | flag.listed)
    this.membershipList.add(slot, nowMs)
  }

  /** Removes the peer from the membership list. */
  unlist(slot: number, nowMs: number): void {
    const marks = this.records.flags(slot)
    if ((marks & flag.listed) === 0) return
    this.records.setFlags(slot, marks & ~flag.listed)
    this.membershipList.remove(slot, nowMs)
  }

  /** The slots of the peers that need periodic checks: those with failed probes, a suspicion or a resync. */
  get unsettled(): ReadonlySet<number> {
    return this.#unsettled
  }

  /** Updates `unsettled` and the flag. */
  updateSettled(slot: number): void {
    const { records } = this
    const contents = this.optional[slot]
    const isSuspected = contents?.suspicion !== undefined && this.isAlive(slot)
    const isUnsettled = isSuspected || contents?.failedProbes !== undefined || contents?.resync !== undefined
    const others = records.flags(slot) & ~flag.unsettled
    records.setFlags(slot, isUnsettled ? others | flag.unsettled : others)
    if (isUnsettled) this.#unsettled.add(slot)
    else this.#unsettled.delete(slot)
  }

  /** Removes a peer. Another one may get its slot. */
  remove(slot: number, nowMs: number): void {
    this.unlist(slot, nowMs)
    this.groups[this.status(slot)].delete(slot)
    this.recentChanges.forget(slot)
    this.optional[slot]?.entries.clear()
    this.optional[slot] = undefined
    this.lags.delete(slot)
    this.#unsettled.delete(slot)
    this.#addresses.delete(slot)
    this.#free.push(slot)
  }

  #resync(slot: number): Resync | undefined {
    const isUnsettled = (this.records.flags(slot) & flag.unsettled) !== 0
    return isUnsettled ? this.optional[slot]?.resync : undefined
  }

  #generationAt(slot: number): PeerGeneration {
    return { name: this.names[slot] as PeerName, generation: this.records.get(slot, field.generation) }
  }
}
