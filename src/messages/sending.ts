import { AsyncSubject, firstValueFrom, type Observable, of, type Subscription, switchMap } from 'rxjs'
import type { PeerName } from '../index.js'
import { show } from '../lib/show.js'
import type { MessagesContext } from './context.js'
import { closed, full, type Outbox } from './delivery/outbox.js'
import type { Cause } from './delivery/losses.js'
import type { Parcel } from './delivery/queue.js'
import type { BroadcastOptions } from './types.js'

/** The target of a broadcast. */
export const allPeers = Symbol('all peers')

type Target = PeerName | readonly PeerName[] | typeof allPeers

interface Post {
  readonly target: Target
  readonly parcel: Parcel
  readonly includeSelf: boolean
  readonly isPaced: boolean
}

/** The messages of the application on their way to the outbox. They wait until the node has joined, because it knows no peers before. */
export class Sending {
  readonly #early: Post[] = []
  readonly #opened = new AsyncSubject<void>()
  readonly #statuses: Subscription
  #earlyBytes = 0
  #state: 'waiting' | 'open' | 'closed' = 'waiting'
  #hasDiscarded = false
  #published: number | null = 0

  constructor(
    private readonly context: MessagesContext,
    private readonly outbox: Outbox,
  ) {
    context.directory.publish(this.#published)
    this.#statuses = context.gossip.status$.subscribe(() => this.#publishBroadcasts())
  }

  /** Emits when the node has joined or closed. `undefined` if that has happened. */
  whenOpen$(): Observable<unknown> | undefined {
    return this.#state === 'waiting' ? this.#opened : undefined
  }

  send(target: Target, topic: string, value: unknown, options: BroadcastOptions, isPaced = false): void {
    const { headers, includeSelf = false } = options
    const { body, binaries } = this.context.topics.encode(topic, 'request', value, headers)
    const kind = target === allPeers ? 'broadcast' : 'message'
    const parcel = this.outbox.pack([kind, topic, body], binaries, typeof target !== 'string')
    const post: Post = { target, parcel, includeSelf, isPaced }
    if (this.#state === 'open') return this.#queue(post)
    if (this.#state === 'closed') return this.#discard(topic)
    if (!isPaced && this.#earlyBytes >= this.context.maxUnconfirmedBytes) return this.#lose(post, full)
    this.#earlyBytes += parcel.encoded.bytes
    this.#early.push(post)
  }

  async sendPaced(target: Target, topic: string, value: unknown, options: BroadcastOptions): Promise<void> {
    this.send(target, topic, value, options, true)
    const hasRoom = (): boolean =>
      ![...this.#peersOf(target, options.includeSelf)].some((peer) => this.outbox.isBusy(peer))
    if (this.#state === 'open' && hasRoom()) return
    const room$ = (this.whenOpen$() ?? of(0)).pipe(
      switchMap(() => this.outbox.when$(() => this.#state === 'closed' || hasRoom())),
    )
    await firstValueFrom(room$, { defaultValue: undefined })
  }

  open(): void {
    this.#leaveWaiting('open', (post) => this.#queue(post))
  }

  close(): void {
    this.#statuses.unsubscribe()
    this.#leaveWaiting('closed', (post) => this.#lose(post, closed))
  }

  #leaveWaiting(state: 'open' | 'closed', take: (post: Post) => void): void {
    this.#state = state
    for (const post of this.#early.splice(0)) take(post)
    this.#opened.next()
    this.#opened.complete()
  }

  #queue({ target, parcel, includeSelf, isPaced }: Post): void {
    this.outbox.sendMessage(this.#peersOf(target, includeSelf), parcel, isPaced)
    if (target === allPeers) this.#publishBroadcasts()
  }

  /** A broadcast still gets its number, so its receivers see a gap. */
  #lose(post: Post, cause: Cause): void {
    for (const peer of this.#peersOf(post.target)) this.context.losses.lost(peer, post.parcel, cause)
    this.outbox.sendMessage([], post.parcel, false)
  }

  /** As a write to a stopped node, this does not throw: timers of the application often outlive the messages. */
  #discard(topic: string): void {
    if (this.#hasDiscarded) return
    this.#hasDiscarded = true
    const message = `a message about ${show(topic)} was sent after the messages had closed: it and all later ones are discarded`
    this.context.report({ kind: 'stopped', message })
  }

  /** A node that drains publishes the number of each broadcast, so that its goodbye carries the last one. */
  #publishBroadcasts(): void {
    const { broadcasts } = this.outbox
    const number = broadcasts === 0 || this.context.gossip.status.kind === 'draining' ? broadcasts : null
    if (number !== this.#published) this.context.directory.publish((this.#published = number))
  }

  #peersOf(target: Target, includeSelf = false): Iterable<PeerName> {
    const { directory, gossip } = this.context
    if (target !== allPeers) return typeof target === 'object' ? target : [target]
    return includeSelf ? [...directory.receivers, gossip.name] : directory.receivers
  }
}
