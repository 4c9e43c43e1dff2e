import { audit, auditTime, debounceTime, filter, type Observable, Subject, takeUntil, timer } from 'rxjs'
import type { Json, MembershipEvent, Namespace, PeerName } from '../index.js'
import { messageOf, show } from '../lib/show.js'
import { compareEntries, type Entry, toStamp } from './entry.js'
import { compareMarks, isForgettable, isOutdated, markIntervalMs, type Marks, nextMarks, noMarks } from './marks.js'
import type { Snapshot } from './map-file.js'
import { keys, Publication, type Summary } from './publication.js'
import type { AnyGossip } from './types.js'

/** How long the first candidate waits before it publishes orphans. A newer entry, which is on its way, often replaces them. */
const firstTakeoverMs = 50
/** After each such time without a takeover, the number of nodes that try doubles. */
const takeoverStepMs = 500

/** A stamp that is further ahead of the wall clock is reported. */
const maxAheadMs = 60_000

export interface MapCopyListener {
  /** The entry of a key has changed or is forgotten. Without a key, the marks have changed. */
  changed(key?: string): void
  /** The map may have become ready, or an ack may have arrived. */
  progressed(): void
}

/**
 * This node's copy of a shared map, and the protocol that keeps all copies equal. It needs no message of its own:
 *
 * 1. A writer publishes its entry among its own values. Every node keeps the newest entry of each key in memory.
 * 2. A node withdraws an entry when it sees a newer one, or the same one at a node with a lower name.
 * 3. An entry that no live node publishes is an orphan. Any node that holds it publishes it again, because the first candidate may
 *    never have seen it. The nodes wait by rank, so that usually only one does.
 */
export class MapCopy {
  isReady = false

  readonly #entries = new Map<string, Entry>()
  readonly #orphans = new Set<string>()
  readonly #own = new Publication()
  readonly #peers = new Map<PeerName, Publication>()
  readonly #summaryRequests = new Subject<void>()
  readonly #takeoverRequests = new Subject<void>()
  readonly #takeoverCancellations = new Subject<void>()
  readonly #markRequests = new Subject<void>()
  readonly #clocksAhead = new WeakSet<Publication>()
  #marks = noMarks
  /** Counts this node's publications. It starts at the time, so that an ack for an earlier process of this name does not fit. */
  #version: number
  #asked = 0
  #hasJoined = false

  constructor(
    private readonly name: string,
    private readonly node: AnyGossip,
    private readonly space: Namespace,
    private readonly listener: MapCopyListener,
  ) {
    this.#version = toStamp(space.clock().wallMs)
  }

  /** Takes the entries of a file and of the peers, and follows the peers from now on. */
  start(saved: Snapshot | undefined): void {
    const { node, space } = this
    const stopped$ = node.status$.pipe(filter(({ kind }) => kind === 'stopped'))
    const summaries$ = this.#summaryRequests.pipe(auditTime(0, space.scheduler))
    const takeovers$ = this.#takeoverRequests.pipe(audit(() => this.#ownTurn$()))
    const marks$ = this.#markRequests.pipe(debounceTime(markIntervalMs, space.scheduler))
    summaries$.pipe(takeUntil(stopped$)).subscribe(() => this.#summarize())
    takeovers$.pipe(takeUntil(stopped$)).subscribe(() => this.#takeOver())
    marks$.pipe(takeUntil(stopped$)).subscribe(() => this.#mark())
    this.#marks = saved?.marks ?? noMarks
    for (const [key, entry] of saved?.entries ?? []) this.#merge(key, entry)
    this.#summarize()
    // Before the peers are read: in a starting NestJS application, this stream begins with earlier events.
    node.membership$.subscribe((event) => this.#followMember(event))
    for (const { name, status } of node.peers.values()) {
      for (const [key, json] of space.entries(name)) this.#publicationOf(name, status === 'alive').record(key, json)
    }
    // The highest marks come first, because they show which of the other peers are outdated.
    const peers = [...this.#peers].sort(([, a], [, b]) => compareMarks(b.marks, a.marks))
    for (const [name, peer] of peers) this.#followSummary(name, peer, true)
    space.updates$.subscribe(({ peer, key, value }) => this.#receive(peer, key, value))
    node.status$.subscribe(({ kind }) => {
      const hasJoined = kind === 'starting' || kind === 'ready'
      this.#hasJoined ||= hasJoined
      if (hasJoined) this.#markRequests.next()
      if (this.#hasJoined && this.#orphans.size > 0) this.#takeoverRequests.next()
      this.#progress()
    })
  }

  get(key: string): Entry | undefined {
    return this.#entries.get(key)
  }

  snapshot(): Snapshot {
    return { marks: this.#marks, entries: [...this.#entries] }
  }

  /** Writes an entry that wins over the current one. Throws like `set` of the node. */
  write(key: string, content: { readonly value?: unknown; readonly expiresAt?: number }): void {
    const replaced = Math.max(this.#entries.get(key)?.stamp ?? 0, this.#marks[0])
    const stamp = Math.max(toStamp(this.space.clock().wallMs), replaced + 1)
    const entry = this.#publish(key, { stamp, ...content } as Entry)
    if (entry !== undefined) this.#merge(key, entry)
  }

  /** Asks the peers to acknowledge all that this node has published. Returns the number to pass to `holders`. */
  ask(): number {
    if (this.#asked !== this.#version) this.#summaryRequests.next()
    return (this.#asked = this.#version)
  }

  /** How many peers have this map and stay in the cluster, and how many of them have acknowledged. */
  holders(asked: number): { readonly staying: number; readonly acknowledged: number } {
    const staying = [...this.node.peers.values()].filter(
      ({ name, status, isDraining }) => status === 'alive' && !isDraining && this.#peers.get(name)?.isLive === true,
    )
    const acks = staying.map(({ name }) => Number(this.space.value(name, keys.ack(this.node.name))))
    return { staying: staying.length, acknowledged: acks.filter((ack) => ack >= asked && ack <= this.#asked).length }
  }

  /** Offers the peers all that would end with this node. Returns whether they hold it. */
  handOver(): boolean {
    this.#takeOver()
    if (this.#own.entries.size === 0) return true
    const { staying, acknowledged } = this.holders(this.ask())
    return acknowledged === staying
  }

  // Following the peers

  #publicationOf(name: PeerName, isLive?: boolean): Publication {
    const peer = this.#peers.get(name) ?? new Publication(isLive ?? this.node.peers.get(name)?.status === 'alive')
    this.#peers.set(name, peer)
    return peer
  }

  #receive(name: PeerName, fullKey: string, json: Json | undefined): void {
    if (json === undefined && !this.#peers.has(name)) return
    const peer = this.#publicationOf(name)
    const { summary, marks } = peer
    const key = peer.record(fullKey, json)
    if (key !== undefined) this.#read(name, peer, key)
    if (peer.summary !== summary) this.#followSummary(name, peer, isOutdated(marks, this.#marks))
    if (peer.summary !== summary || key === undefined) this.#progress()
  }

  #followSummary(name: PeerName, peer: Publication, readsAll: boolean): void {
    if (compareMarks(peer.marks, this.#marks) > 0) this.#adopt(peer.marks)
    if (readsAll) for (const key of peer.entries.keys()) this.#read(name, peer, key)
    const asked = peer.summary?.asked ?? 0
    if (asked > 0 && peer.isLive) this.#orReport(() => this.space.set(keys.ack(name), asked))
  }

  #followMember({ kind, peer: name }: MembershipEvent): void {
    const peer = this.#peers.get(name)
    if (peer === undefined || kind === 'joined') return
    peer.isLive = kind === 'recovered'
    if (kind === 'restarted' || kind === 'forgotten') this.#peers.delete(name)
    if (peer.isLive) this.#followSummary(name, peer, false)
    else this.space.delete(keys.ack(name))
    for (const key of peer.entries.keys()) this.#reconcile(key)
    this.#summarize() // at once: a joining node gets no entries of a peer that is gone, and must know that it has to wait
    this.#progress()
  }

  #read(name: PeerName, peer: Publication, key: string): void {
    const entry = peer.entries.get(key)
    const isVoid = entry === undefined || (entry.stamp <= this.#marks[0] && isOutdated(peer.marks, this.#marks))
    if (isVoid) return this.#reconcile(key)
    const aheadMs = entry.stamp / 1000 - this.space.clock().wallMs
    if (aheadMs > maxAheadMs && !this.#clocksAhead.has(peer)) {
      this.#clocksAhead.add(peer)
      const message =
        `${name} publishes ${show(key)} in the shared map "${this.name}" with a time ${Math.round(aheadMs / 1000)} s in the future: ` +
        'such a write wins over later ones whose writers have not seen it; synchronize the clocks of all machines'
      this.space.report({ kind: 'clock-ahead', message, peer: name, key })
    }
    this.#merge(key, entry)
  }

  #progress(): void {
    this.isReady ||=
      this.#hasJoined && [...this.#peers.values()].every((peer) => !peer.isLive || peer.summary?.hasOrphans === false)
    this.listener.progressed()
  }

  // One published copy of each entry

  #merge(key: string, entry: Entry): void {
    const current = this.#entries.get(key)
    const order = current === undefined ? 1 : compareEntries(entry, current)
    if (order > 0) return this.#replace(key, entry)
    if (order === 0 && this.#orphans.has(key)) this.#takeoverCancellations.next() // another node is taking over: wait again
    this.#reconcile(key)
  }

  #replace(key: string, entry: Entry | undefined): void {
    if (entry === undefined) this.#entries.delete(key)
    else this.#entries.set(key, entry)
    this.#reconcile(key)
    this.listener.changed(key)
  }

  /** Applies rules 2 and 3 to a key. */
  #reconcile(key: string): void {
    const entry = this.#entries.get(key)
    const others = this.#publishersOf(key).filter(([, { isLive }]) => isLive)
    const own = this.#own.entries.get(key)
    if (own !== undefined && (own !== entry || others.some(([name]) => name < this.node.name))) {
      this.#own.put(key, undefined)
      this.#summaryRequests.next()
      this.space.delete(keys.entryPrefix + key)
    }
    const isOrphan = entry !== undefined && own !== entry && others.length === 0
    if (isOrphan !== this.#orphans.has(key)) this.#summaryRequests.next()
    if (isOrphan) this.#orphans.add(key)
    else this.#orphans.delete(key)
    if (this.#orphans.size === 0) this.#takeoverCancellations.next()
    else if (this.#hasJoined) this.#takeoverRequests.next()
  }

  /** The peers that publish this node's entry of a key. */
  #publishersOf(key: string): (readonly [PeerName, Publication])[] {
    const entry = this.#entries.get(key)
    return entry === undefined ? [] : [...this.#peers].filter(([, peer]) => peer.has(key, entry))
  }

  #ownTurn$(): Observable<unknown> {
    const { node } = this
    const candidates = node.owners(this.name).filter((name) => name === node.name || this.#peers.has(name))
    const rank = candidates.includes(node.name) ? candidates.indexOf(node.name) : candidates.length
    const delayMs = firstTakeoverMs + takeoverStepMs * Math.ceil(Math.log2(rank + 1))
    return timer(delayMs, this.space.scheduler).pipe(takeUntil(this.#takeoverCancellations))
  }

  #takeOver(): void {
    if (this.#orphans.size === 0) return
    const orphans = [...this.#orphans]
    const { wallMs } = this.space.clock()
    this.#orphans.clear()
    this.#summaryRequests.next()
    this.#orReport(() => {
      for (const key of orphans) {
        const entry = this.#entries.get(key)
        if (entry === undefined || isForgettable(entry, this.#marks, wallMs)) this.#replace(key, undefined)
        else this.#entries.set(key, this.#publish(key, entry) ?? entry)
      }
    })
  }

  /** Returns the frozen copy that the node has made, or `undefined` if the node has stopped. */
  #publish(key: string, entry: Entry): Entry | undefined {
    this.space.set(keys.entryPrefix + key, entry)
    const published = this.space.get(keys.entryPrefix + key) as Entry | undefined
    if (published?.stamp !== entry.stamp) return undefined
    this.#own.put(key, published)
    this.#version += 1
    this.#summaryRequests.next()
    return published
  }

  #summarize(): void {
    const hasOrphans = this.#orphans.size > 0
    const summary: Summary = { checksum: this.#own.checksum, marks: this.#marks, hasOrphans, asked: this.#asked }
    this.#orReport(() => this.space.set(keys.summary, summary))
  }

  // Forgetting deletions

  #mark(): void {
    const { wallMs } = this.space.clock()
    this.#adopt(this.isReady ? nextMarks(this.#marks, this.#entries.values(), wallMs) : this.#marks)
  }

  #adopt(marks: Marks): void {
    const wasOutdated = isOutdated(this.#marks, marks)
    if (marks !== this.#marks) this.listener.changed()
    this.#marks = marks
    this.#markRequests.next()
    this.#summaryRequests.next()
    let dropped = 0
    const { wallMs } = this.space.clock()
    const isConfirmed = (key: string): boolean =>
      this.#publishersOf(key).some(([, peer]) => !isOutdated(peer.marks, marks))
    for (const [key, entry] of this.#entries) {
      if (isForgettable(entry, marks, wallMs)) this.#replace(key, undefined)
      else if (wasOutdated && entry.stamp <= marks[0] && !isConfirmed(key)) {
        // A new node is outdated, too. It drops only what it reads again when the summary of that peer arrives.
        if (this.isReady || this.#orphans.has(key) || this.#own.entries.has(key)) dropped += 1
        this.#replace(key, undefined)
      }
    }
    if (!wasOutdated) return
    for (const [name, peer] of this.#peers) for (const key of peer.entries.keys()) this.#read(name, peer, key)
    if (dropped === 0) return
    const message =
      `this node or its file was away for so long that the cluster has forgotten deletions in the shared map "${this.name}": it drops ` +
      `${dropped} entries from before ${new Date(marks[0] / 1000).toISOString()}, and gets those back that the cluster still has`
    this.space.report({ kind: 'map-outdated', message, count: dropped })
  }

  /** The node refuses a write at its limits. No caller could catch that error. */
  #orReport(write: () => void): void {
    try {
      write()
    } catch (cause) {
      const message = `this node cannot pass on the shared map "${this.name}", so new nodes may miss entries: ${messageOf(cause)}`
      this.space.report({ kind: 'map-full', message })
    }
  }
}
