import { repeat } from 'rxjs'
import { highestScoring } from '../../lib/pure/hash.js'
import type { PeerName } from '../../gossip/index.js'
import { slices$ } from '../common/slices.js'
import type { Cluster, Member } from './cluster.js'
import type { Counter } from './counter.js'
import { decode, slotCount, slotIndexOf } from './protocol.js'

/** A counter in wire format. Decoded objects would take several times as much memory. */
export interface StoredCounter {
  readonly text: string
  readonly originMs: number
}

export interface Slot {
  readonly index: number
  readonly counters: Map<string, StoredCounter>
  owner?: PeerName | undefined
  /** The members that store this slot, possibly including us. */
  holders: readonly Member[]
  /** The peers we replicate this slot to. */
  replicas: Replica[]
}

export interface Replica {
  readonly name: PeerName
  readonly id: number
  /**
   * Keys with changes that the peer hasn't acknowledged. Until the first transfer, this is `undefined` and all keys
   * count as pending.
   */
  pending?: Set<string>
}

/**
 * How long expired shares are kept. A hit that was admitted locally may reach the owner after its window has ended.
 * Without the old share, that hit would open a new window instead of counting toward the old one.
 */
const graceMs = 2000
const sweepPauseMs = 30_000

/** Stores our counters and assigns slots to members. When a slot moves away, its counters stay until they expire. */
export class Table {
  readonly slots: readonly Slot[] = Array.from({ length: slotCount }, (_, index) => ({
    index,
    counters: new Map(),
    holders: [],
    replicas: [],
  }))
  /** The number of counters. */
  size = 0
  /** The members as of the last slot assignment. */
  #members = new Map<PeerName, Member>()

  constructor(private readonly cluster: Cluster) {
    const sweeps$ = slices$(this, cluster.node.scheduler).pipe(repeat({ delay: () => cluster.timer$(sweepPauseMs) }))
    cluster.subscriptions.add(sweeps$.subscribe((keys) => this.#deleteExpired(keys)))
    cluster.subscriptions.add(cluster.members$.subscribe((members) => this.#follow(members)))
  }

  *[Symbol.iterator](): Iterator<string> {
    for (const { counters } of this.slots) yield* counters.keys()
  }

  slotOf(key: string): Slot {
    return this.slots[slotIndexOf(key)] as Slot
  }

  get(key: string, nowMs: number): Counter {
    const stored = this.slotOf(key).counters.get(key)
    return stored === undefined ? [] : liveSharesOf(stored, nowMs)
  }

  /** @param source A peer that already has the change. */
  set(key: string, stored: StoredCounter, source?: PeerName): void {
    const { counters, replicas } = this.slotOf(key)
    if (!counters.has(key)) this.size += 1
    counters.set(key, stored)
    for (const { name, pending } of replicas) if (name !== source) pending?.add(key)
  }

  #deleteExpired(keys: readonly string[]): void {
    const nowMs = this.cluster.nowMs()
    for (const key of keys) {
      if (this.get(key, nowMs).length > 0) continue
      const { counters, replicas } = this.slotOf(key)
      counters.delete(key)
      this.size -= 1
      for (const { pending } of replicas) pending?.delete(key)
    }
  }

  /**
   * Reassigns slots after a membership change. If a slot's holders are unchanged, they still outscore the members they
   * beat last time, so we only compare them with new or changed members. That doesn't hold during a stand-down,
   * when owners and backups come from different lists.
   */
  #follow(members: readonly Member[]): void {
    const before = this.#members
    const added = members.filter((member) => !isUnchanged(member, before.get(member.name)))
    if (added.length === 0 && members.length === before.size) return
    this.#members = new Map(members.map((member) => [member.name, member]))
    const hasStandDown = members.some(({ isStandingDown }) => isStandingDown)
    for (const slot of this.slots) {
      const keepsHolders =
        !hasStandDown && slot.holders.every((holder) => isUnchanged(holder, this.#members.get(holder.name)))
      this.#place(slot, keepsHolders ? [...slot.holders, ...added] : members)
    }
  }

  /** Chooses a slot's owner and backup by rendezvous hashing. If possible, the two are in different zones. */
  #place(slot: Slot, members: readonly Member[]): void {
    const staying = members.filter(({ isLeaving }) => !isLeaving)
    const ready = staying.filter(({ isReady }) => isReady)
    // Only assign slots to processes that aren't ready as a last resort.
    const candidates = [ready, staying].find(({ length }) => length > 0) ?? members
    const best = (eligible: readonly Member[]): Member | undefined => {
      const names = eligible.map(({ name }) => name)
      return eligible[names.indexOf(highestScoring(String(slot.index), names) ?? '')]
    }
    const owner = best(candidates)
    // A process that stands down keeps its copies, so it can still be the backup.
    const keepers = candidates === ready ? staying.filter((one) => one.isReady || one.isStandingDown) : candidates
    const others = keepers.filter((member) => member !== owner)
    const backup = best(others.filter(({ zone }) => zone !== owner?.zone)) ?? best(others)
    // Also replicate to a starting process that will own this slot once it's ready.
    const holders = [owner, backup, best(staying)]
    slot.holders = members.filter((member) => holders.includes(member))
    const peers = slot.holders.filter(({ name }) => !this.cluster.isSelf(name))
    slot.owner = owner?.name
    slot.replicas = peers.map(({ name, id }) => slot.replicas.find((replica) => replica.id === id) ?? { name, id })
  }
}

const isUnchanged = ({ id, zone, isReady, isLeaving, isStandingDown }: Member, other: Member | undefined): boolean =>
  id === other?.id &&
  zone === other.zone &&
  isReady === other.isReady &&
  isLeaving === other.isLeaving &&
  isStandingDown === other.isStandingDown

export const liveSharesOf = ({ text, originMs }: StoredCounter, nowMs: number): Counter =>
  decode(text, originMs).filter(({ expiresMs }) => expiresMs + graceMs > nowMs)
