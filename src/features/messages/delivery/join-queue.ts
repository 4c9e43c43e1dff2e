import type { Subscription } from 'rxjs'
import type { PeerName } from '../../../gossip/index.js'
import type { MessagesContext } from '../context.js'
import { bytesOf } from './frame.js'
import { causes } from './losses.js'
import { type OutgoingEnvelope, overheadBytes } from './queue.js'
import { allPeers, type Route } from './route.js'
import { WaitingLine } from './waiting-line.js'

/** What we dropped before joining. Receivers can only be told once we know them. */
export interface DroppedEarly {
  readonly messagesByPeer: ReadonlyMap<PeerName, number>
  readonly broadcasts: number
}

const routeBytes = 64
const bytesPerListedPeer = 8
/** Limits how many topics of dropped broadcasts we remember for `lost$`. */
const maxDroppedTopics = 10_000

/** Holds messages and calls until the node has joined, in order and within `maxUnackedBytes`. */
export class JoinQueue {
  /** A route applies to all the envelopes after it, up to the next route. */
  readonly #line = new WaitingLine<Route | OutgoingEnvelope>((item) => this.#releaseItem(item))
  /** The route that was last added or released. */
  #route: Route | undefined
  #bytes = 0
  readonly #droppedMessages = new Map<PeerName, number>()
  #droppedBroadcasts = 0
  /** For each topic, how many broadcasts we dropped, and how many of them were also for this node. */
  readonly #droppedByTopic = new Map<string, { all: number; own: number }>()
  #droppedOwn = 0

  constructor(
    private readonly context: MessagesContext,
    private readonly send: (route: Route, outgoing: OutgoingEnvelope) => void,
  ) {}

  get isFull(): boolean {
    return this.#bytes >= this.context.maxUnackedBytes
  }

  add(route: Route, outgoing: OutgoingEnvelope): void {
    if (!route.isPaced && this.isFull) return this.#drop(route, outgoing)
    if (!isSameRoute(route, this.#route)) {
      this.#route = route
      this.#line.push(route)
      this.#bytes += routeBytes + (typeof route.target === 'object' ? route.target.length * bytesPerListedPeer : 0)
    }
    this.#line.push(outgoing)
    this.#bytes += bytesOf(outgoing) + overheadBytes
  }

  /** Runs `resume` in its turn. A call of this encoded size counts toward the limit until it's unsubscribed. */
  addCall(bytes: number, resume: () => void): Subscription {
    const waiting = this.#line.wait(resume)
    this.#bytes += bytes + overheadBytes
    waiting.add(() => {
      this.#bytes -= bytes + overheadBytes
    })
    return waiting
  }

  /** Passes on everything that's waiting, and returns what didn't fit. Call it once. */
  release(): DroppedEarly {
    const { directory, host, losses } = this.context
    const self = host.self()?.name
    this.#line.release()
    for (const [topic, { all, own }] of this.#droppedByTopic) {
      for (const peer of directory.receivers) losses.notify(peer, topic, causes.full, all)
      if (self !== undefined && own > 0) losses.notify(self, topic, causes.full, own)
    }
    this.#droppedByTopic.clear()
    if (self !== undefined && this.#droppedOwn > 0) this.#countDropped(self, this.#droppedOwn)
    return { messagesByPeer: this.#droppedMessages, broadcasts: this.#droppedBroadcasts }
  }

  #releaseItem(item: Route | OutgoingEnvelope): void {
    if ('target' in item) this.#route = item
    else this.send(this.#route as Route, item)
  }

  #drop({ target, includeSelf }: Route, outgoing: OutgoingEnvelope): void {
    if (target === allPeers) return this.#dropBroadcast(outgoing.topic as string, Number(includeSelf))
    for (const peer of typeof target === 'object' ? target : [target]) {
      this.#countDropped(peer, 1)
      this.context.losses.lost(peer, outgoing, causes.full)
    }
  }

  #dropBroadcast(topic: string, own: number): void {
    this.#droppedBroadcasts += 1
    this.#droppedOwn += own
    const counts = this.#droppedByTopic.get(topic) ?? { all: 0, own: 0 }
    counts.all += 1
    counts.own += own
    if (this.#droppedByTopic.size < maxDroppedTopics) this.#droppedByTopic.set(topic, counts)
    this.context.losses.lostBeforeJoining()
  }

  #countDropped(peer: PeerName, count: number): void {
    this.#droppedMessages.set(peer, (this.#droppedMessages.get(peer) ?? 0) + count)
  }
}

const isSameRoute = (a: Route, b: Route | undefined): boolean =>
  a.target === b?.target && a.includeSelf === b.includeSelf && a.isPaced === b.isPaced
