import { filter, firstValueFrom, from, identity, mergeMap, mergeWith, Subject, take } from 'rxjs'
import { exhaustMapBy, paced } from '../../lib/pure/operators.js'
import type { PeerName } from '../../gossip/index.js'
import { RequestError } from '../messages/for-features.js'
import type { Cluster } from './cluster.js'
import { merge } from './counter.js'
import { type Copy, encode } from './protocol.js'
import { liveSharesOf, type Slot, type StoredCounter, type Table } from './table.js'

/** How often changes are replicated. Requests don't wait for the backup, so a crash loses the last interval's hits. */
const intervalMs = 100
/**
 * The size of a page of counters, chosen so that merging one takes only a few milliseconds. Each page must be
 * acknowledged before the next is sent.
 */
const pageBytes = 16 * 1024
/** The minimum time a replica gets to answer, since we may have to connect to it first. */
const minTimeoutMs = 2500

/** A snapshot of one counter in a page. Once the peer acknowledges the page, the key is removed from `pending`. */
interface PageEntry {
  readonly key: string
  readonly stored: StoredCounter
  readonly pending: Set<string>
}

/**
 * Sends every local or received change to the slot's replicas, retrying until acknowledged. This one mechanism updates
 * backups, moves counters during deploys, and merges them after a partition.
 */
export class Replication {
  readonly #triggers = new Subject<void>()
  readonly #acknowledged = new Subject<void>()

  /** Emits when a page is acknowledged by a peer that isn't leaving. */
  readonly acknowledged$ = this.#acknowledged.asObservable()

  constructor(
    private readonly cluster: Cluster,
    private readonly table: Table,
  ) {
    cluster.messages.answer('replicate', (copies, { peer }) => {
      this.receive(peer, copies)
      return { isLeaving: cluster.member(cluster.gossip.name)?.isLeaving === true }
    })
    cluster.messages.answer('catchUp', (_, { peer }) =>
      cluster.members$.pipe(
        filter(() => table.size === 0 || cluster.member(peer) !== undefined),
        take(1),
        mergeMap(() => this.#sendAll(peer)),
      ),
    )
    const pace = { delayMs: intervalMs, pauseMs: () => intervalMs, hasWork: () => this.laggingPeers().length > 0 }
    const transfers$ = this.#triggers.pipe(
      mergeWith(cluster.members$),
      paced(pace, cluster.node.scheduler),
      mergeMap(() => this.laggingPeers()),
      exhaustMapBy(identity, (peer) => from(this.#sendAll(peer))),
    )
    cluster.subscriptions.add(transfers$.subscribe())
  }

  /** Schedules replication. Call it after changing the table. */
  schedule(): void {
    this.#triggers.next()
  }

  /** Returns the peers with unacknowledged changes, excluding those that are leaving. */
  laggingPeers(): PeerName[] {
    const names = new Set<PeerName>()
    for (const { counters, replicas } of this.table.slots) {
      for (const { name, pending = counters } of replicas) if (pending.size > 0) names.add(name)
    }
    return [...names].filter((name) => this.cluster.member(name)?.isLeaving === false)
  }

  receive(peer: PeerName | undefined, copies: readonly Copy[]): void {
    const nowMs = this.cluster.nowMs()
    for (const { key, counter, ageMs } of copies) {
      const received = { text: counter, originMs: nowMs - ageMs }
      const ours = this.table.get(key, nowMs)
      const theirs = liveSharesOf(received, nowMs)
      const merged = merge(ours, theirs, nowMs)
      if (merged === theirs) this.table.set(key, received, peer)
      else if (merged !== ours) this.table.set(key, { text: encode(merged, nowMs), originMs: nowMs }, peer)
    }
    this.schedule()
  }

  /**
   * Sends a new owner the counters that it's missing in `slots`, or only the counters for `keys` if given. To save a
   * round trip, the last page is returned to the caller instead of being sent.
   */
  async transfer(peer: PeerName, slots: readonly Slot[], keys?: readonly string[]): Promise<Copy[]> {
    return this.#copiesOf(await this.#sendFullPages(peer, slots, keys))
  }

  async #sendAll(peer: PeerName): Promise<void> {
    const slots = this.table.slots.filter(({ replicas }) => replicas.some(({ name }) => name === peer))
    try {
      const lastPage = await this.#sendFullPages(peer, slots)
      if (lastPage.length > 0) await this.#send(peer, lastPage)
    } catch (error) {
      if (error instanceof RequestError && error.code === 'TIMEOUT')
        this.cluster.warn(
          'the peer that backs up a counter is not responding, so this process may be cut off from the cluster',
        )
    }
  }

  /** Sends pending counters in full pages and returns the remainder. */
  async #sendFullPages(peer: PeerName, slots: readonly Slot[], keys?: readonly string[]): Promise<PageEntry[]> {
    let page: PageEntry[] = []
    let bytes = 0
    for (const { counters, replicas } of slots) {
      // Our view of the members may be behind the peer's, so it may not be in `replicas` yet. In that case, assume that
      // it's missing every key.
      const replica = replicas.find(({ name }) => name === peer)
      const pending = replica?.pending ?? new Set(counters.keys())
      if (replica !== undefined) replica.pending = pending
      for (const key of keys ?? pending) {
        const stored = counters.get(key)
        if (stored === undefined) continue
        page.push({ key, stored, pending })
        bytes += key.length + stored.text.length
        if (bytes < pageBytes) continue
        await this.#send(peer, page)
        page = []
        bytes = 0
      }
    }
    return page
  }

  async #send(peer: PeerName, page: readonly PageEntry[]): Promise<void> {
    const timeoutMs = Math.max(this.cluster.timeoutMs, minTimeoutMs)
    const response$ = this.cluster.messages.request(peer, 'replicate', this.#copiesOf(page), { timeoutMs })
    const { isLeaving } = await firstValueFrom(response$, { defaultValue: { isLeaving: true } })
    // A leaving peer may have already finished its handover, in which case it would exit without passing these counters
    // on. Keep them pending.
    if (isLeaving) return
    for (const { key, stored, pending } of page)
      if (this.table.slotOf(key).counters.get(key) === stored) pending.delete(key)
    this.#acknowledged.next()
  }

  #copiesOf(page: readonly PageEntry[]): Copy[] {
    const nowMs = this.cluster.nowMs()
    return page.map(({ key, stored }) => ({ key, counter: stored.text, ageMs: nowMs - stored.originMs }))
  }
}
