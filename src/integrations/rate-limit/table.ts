import { isDeepStrictEqual } from 'node:util'
import { distinctUntilChanged, repeat } from 'rxjs'
import { highestScoring } from '../../core/lib/hash.js'
import type { PeerName } from '../../index.js'
import { slices$ } from '../../lib/slices.js'
import type { Cluster, Member } from './cluster.js'
import type { Counter } from './counter.js'
import { decode, slotCount, slotIndexOf } from './protocol.js'

/** A counter is stored in its wire form, because its objects would take several times the memory. */
export interface StoredCounter {
  readonly text: string
  readonly originMs: number
}

export interface Slot {
  readonly index: number
  readonly counters: Map<string, StoredCounter>
  owner?: PeerName | undefined
  /** The peers to which this process sends its changes of the slot. */
  replicas: Replica[]
}

export interface Replica {
  readonly name: PeerName
  readonly id: number
  /** The keys whose latest state the peer has not acknowledged. Until the first transfer it is absent, and all keys are pending. */
  pending?: Set<string>
}

/** A share stays this long after its expiry, so that hits which are reported late do not count in the next window. */
const graceMs = 2000
const sweepPauseMs = 30_000

/** The counters that this process has, and the placement of their slots. Those of a slot that has moved away stay until they expire. */
export class Table {
  readonly slots: readonly Slot[] = Array.from({ length: slotCount }, (_, index) => ({
    index,
    counters: new Map(),
    replicas: [],
  }))
  /** The number of counters. */
  size = 0

  constructor(private readonly cluster: Cluster) {
    const sweeps$ = slices$(this, cluster.node.scheduler).pipe(repeat({ delay: () => cluster.timer$(sweepPauseMs) }))
    cluster.subscriptions.add(sweeps$.subscribe((keys) => this.#deleteExpired(keys)))
    const members$ = cluster.members$.pipe(distinctUntilChanged<readonly Member[]>(isDeepStrictEqual))
    cluster.subscriptions.add(members$.subscribe((members) => this.#place(members)))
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

  /** @param source A peer that has the change already. */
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

  /** Chooses the owner and the backup of each slot by rendezvous hashing. The backup is in another zone if there is one. */
  #place(members: readonly Member[]): void {
    const staying = members.filter(({ isLeaving }) => !isLeaving)
    const ready = staying.filter(({ isReady }) => isReady)
    // A process that starts or leaves owns slots only if there is no better one.
    const candidates = [ready, staying].find(({ length }) => length > 0) ?? members
    for (const slot of this.slots) {
      const best = (eligible: readonly Member[]): Member | undefined => {
        const names = eligible.map(({ name }) => name)
        return this.cluster.member(highestScoring(String(slot.index), names))
      }
      const owner = best(candidates)
      const others = candidates.filter((member) => member !== owner)
      const backup = best(others.filter(({ zone }) => zone !== owner?.zone)) ?? best(others)
      // A starting process already gets the slots that it will own.
      const replicas = [owner, backup, best(staying)]
      const peers = members.filter((member) => replicas.includes(member) && !this.cluster.isSelf(member.name))
      slot.owner = owner?.name
      slot.replicas = peers.map(({ name, id }) => slot.replicas.find((replica) => replica.id === id) ?? { name, id })
    }
  }
}

export const liveSharesOf = ({ text, originMs }: StoredCounter, nowMs: number): Counter =>
  decode(text, originMs).filter(({ expiresMs }) => expiresMs + graceMs > nowMs)
