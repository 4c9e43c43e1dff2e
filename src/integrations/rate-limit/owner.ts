import { concat, defer, EMPTY, expand, from, interval, mergeMap, type Observable, retry, takeUntil, tap } from 'rxjs'
import type { PeerName } from '../../index.js'
import { pauseCheckIntervalMs, PauseDetector } from '../../lib/pause-detector.js'
import type { Cluster } from './cluster.js'
import { type Algorithm, extendExpiry, type Writer } from './counter.js'
import { type Answer, decodeGroups, encode, type Update } from './protocol.js'
import type { Replication } from './replication.js'
import type { Slot, Table } from './table.js'

/** A full process refuses new keys. If it evicted old ones, a flood of keys would lift the limit of a client. */
export const maxCounters = 250_000
/** A claim waits for this part of a request's timeout, so that the request still gets its answer. */
const claimTimeoutShare = 0.75
const claimRetryMs = 20

interface Claim {
  readonly writer: Writer
  isGranted: boolean
}

/**
 * Counts the hits of the slots that this process owns.
 *
 * While gossip spreads, two processes may both believe that they own a slot. So an owner first claims it: it asks every live process
 * to stop counting the slot and to send its counters. This is not consensus. If a process does not answer in time, the owner warns
 * and counts anyway, and the counters merge later.
 */
export class Owner {
  readonly #claims = new Map<Slot, Claim>()
  /** The live peers that have ever claimed a slot. */
  readonly #claimants = new Set<PeerName>()
  readonly #pauseDetector: PauseDetector

  constructor(
    private readonly cluster: Cluster,
    private readonly table: Table,
    private readonly replication: Replication,
    private readonly algorithm: Algorithm,
  ) {
    const { node, messages, subscriptions } = cluster
    messages.answer('update', (updates) => updates.map((update) => this.answer(update)))
    messages.answer('release', (indexes, { peer }) => this.#release(indexes, peer))
    subscriptions.add(cluster.members$.subscribe(() => this.#releaseMovedSlots()))
    subscriptions.add(
      messages.peers$.subscribe((live) => {
        for (const peer of this.#claimants) if (!live.has(peer)) this.#claimants.delete(peer)
      }),
    )
    // The peers may have replaced this process during a pause, without asking it.
    this.#pauseDetector = new PauseDetector(node.clock)
    subscriptions.add(this.#pauseDetector.pauses$.subscribe(() => this.#claims.clear()))
    subscriptions.add(interval(pauseCheckIntervalMs, node.scheduler).subscribe(() => this.#pauseDetector.check()))
  }

  answer({ key, admitted, command }: Update): Answer {
    const { cluster, table, algorithm } = this
    this.#pauseDetector.check()
    const slot = table.slotOf(key)
    if (this.#needsClaim(slot)) this.#claim(table.slots.filter((other) => this.#needsClaim(other)))
    const claim = this.#claims.get(slot)
    if (claim?.isGranted !== true) return 'later'
    if (table.size >= maxCounters && !slot.counters.has(key)) return 'full'
    if (cluster.splitReason !== undefined) cluster.warn(cluster.splitReason)

    const nowMs = cluster.nowMs()
    const counter = table.get(key, nowMs)
    for (const group of decodeGroups(admitted, nowMs)) algorithm.add(counter, claim.writer, group, command)
    const addedHits = algorithm.apply(counter, claim.writer, command, nowMs)
    extendExpiry(counter, command)
    const text = encode(counter, nowMs)
    if (counter.length > 0) table.set(key, { text, originMs: nowMs })
    this.replication.schedule()
    return { addedHits, counter: text }
  }

  #needsClaim(slot: Slot): boolean {
    return !this.#claims.has(slot) && this.cluster.isSelf(slot.owner)
  }

  #claim(slots: readonly Slot[]): void {
    const { cluster } = this
    const claim = { writer: { id: cluster.randomId(), version: 0 }, isGranted: false }
    const grant = (): void => {
      claim.isGranted = true
    }
    for (const slot of slots) this.#claims.set(slot, claim)
    // A process that has gone may have passed its counters to one that had answered before, so a retry asks all again.
    const released$ = defer(() => this.#askAll$(slots.filter((slot) => this.#claims.get(slot) === claim))).pipe(
      retry({ delay: () => cluster.timer$(claimRetryMs) }),
    )
    const overdue$ = cluster
      .timer$(claimTimeoutShare * cluster.timeoutMs)
      .pipe(tap(() => cluster.warn('a process has not answered the new owner of a counter in time')))
    cluster.subscriptions.add(
      concat(cluster.node.membersKnown$, released$).pipe(takeUntil(overdue$)).subscribe({ complete: grant }),
    )
  }

  /** Also asks the earlier claimants that the answers name, because gossip may not have told this process of them yet. */
  #askAll$(slots: readonly Slot[]): Observable<unknown> {
    const { gossip, messages, members, timeoutMs } = this.cluster
    const indexes = slots.map(({ index }) => index)
    const asked = new Set([gossip.name])
    const ask$ = (peer: PeerName): Observable<PeerName> => {
      const { status = 'alive' } = gossip.members.get(peer) ?? {}
      if (asked.has(peer) || status !== 'alive') return EMPTY
      asked.add(peer)
      return messages.request(peer, 'release', indexes, { timeoutMs }).pipe(
        tap(({ copies }) => this.replication.receive(peer, copies)),
        mergeMap(({ claimants }) => claimants),
      )
    }
    return from([...members.map(({ name }) => name), ...this.#claimants]).pipe(expand(ask$))
  }

  async #release(indexes: readonly number[], peer: PeerName) {
    const slots = this.table.slots.filter(({ index }) => indexes.includes(index))
    for (const slot of slots) this.#claims.delete(slot)
    this.#claimants.add(peer)
    return { claimants: [...this.#claimants], copies: await this.replication.transfer(peer, slots) }
  }

  #releaseMovedSlots(): void {
    for (const slot of this.#claims.keys()) if (!this.cluster.isSelf(slot.owner)) this.#claims.delete(slot)
  }
}
