import type { Address } from '../lib/address.js'
import type { IntervalEstimate } from '../evidence/phi.js'
import type { FailedProbes } from '../evidence/probe-loss.js'
import type { Suspicion } from '../evidence/suspicion.js'
import type { Generation } from '../generation.js'
import type { PeerName, Status } from '../protocol/message.js'
import { field } from './peer-records.js'
import type { PeerState } from './peer-state.js'
import { OptionalState, flag, type PeerStore } from './peer-store.js'
import type { Resync } from './resync.js'
import { VersionedMap } from './versioned-map.js'

/** The entries of a peer without writes. */
const noEntries = new VersionedMap()

/**
 * Reads and writes the state of one peer in the peer store.
 *
 * It is created for each access. Do not keep it, because the slot may get another peer.
 */
export class ReplicaFields implements PeerState {
  constructor(
    protected readonly store: PeerStore,
    readonly slot: number,
  ) {}

  get name(): PeerName {
    return this.store.names[this.slot] as PeerName
  }

  get address(): Address {
    return this.store.address(this.slot)
  }

  get generation(): Generation {
    return this.store.records.get(this.slot, field.generation)
  }

  get heartbeat(): number {
    return this.store.records.get(this.slot, field.heartbeat)
  }

  set heartbeat(heartbeat: number) {
    this.store.records.set(this.slot, field.heartbeat, heartbeat)
  }

  get maxVersion(): number {
    return this.kept?.maxVersion ?? 0
  }

  set maxVersion(version: number) {
    if (version === this.maxVersion) return
    this.keep().maxVersion = version
    this.store.digestChanged()
  }

  get gcVersion(): number {
    return this.kept?.gcVersion ?? 0
  }

  set gcVersion(version: number) {
    if (version === this.gcVersion) return
    this.keep().gcVersion = version
    this.store.digestChanged()
  }

  get status(): Status {
    return this.store.status(this.slot)
  }

  get statusSinceMs(): number {
    return this.store.records.get(this.slot, field.statusSinceMs)
  }

  set statusSinceMs(sinceMs: number) {
    this.store.records.set(this.slot, field.statusSinceMs, sinceMs)
  }

  /** Whether the application knows the peer. A peer that was introduced as failed or left is hidden. */
  get announced(): boolean {
    return (this.store.records.flags(this.slot) & flag.announced) !== 0
  }

  set announced(isAnnounced: boolean) {
    const others = this.store.records.flags(this.slot) & ~flag.announced
    this.store.records.setFlags(this.slot, isAnnounced ? others | flag.announced : others)
  }

  get entries(): VersionedMap {
    return this.kept?.entries ?? noEntries
  }

  get resync(): Resync | undefined {
    return this.kept?.resync
  }

  /** The probes that the peer failed since its last heartbeat or ack. */
  get failedProbes(): FailedProbes | undefined {
    return this.kept?.failedProbes
  }

  /** The suspicion that the peer has not refuted. A failed peer keeps it. */
  get suspicion(): Suspicion | undefined {
    return this.kept?.suspicion
  }

  /** The expected intervals between its heartbeats, corrected for the digest coverage since the last one. */
  expectedIntervals(ms: number): IntervalEstimate {
    return this.store.intervals.expectedUntil(this.slot, ms)
  }

  /** When its newest heartbeat arrived, plus the time when this node could receive nothing. */
  get lastArrivalMs(): number {
    return this.store.intervals.lastMs(this.slot)
  }

  /** An upper bound of the encoded bytes. During a resync only the larger of both copies counts, so that a full node can replace one. */
  get bytes(): number {
    return Math.max(this.entries.bytes, this.resync?.entries.bytes ?? 0)
  }

  /** The state that only some peers have. */
  protected get kept(): OptionalState | undefined {
    return this.store.optional[this.slot]
  }

  /** Returns the peer's `OptionalState`, and creates it if necessary. */
  protected keep(): OptionalState {
    return (this.store.optional[this.slot] ??= new OptionalState())
  }
}
