import { filter, firstValueFrom, switchMap } from 'rxjs'
import type { PeerName } from '../index.js'
import { show } from '../lib/show.js'
import type { MessagesContext } from './context.js'
import { type Cause, causes } from './delivery/losses.js'
import type { Outbox } from './delivery/outbox.js'
import type { Parcel } from './delivery/queue.js'
import type { BroadcastOptions } from './types.js'

/** The target of a broadcast. */
export const allPeers = Symbol('all peers')

type Target = PeerName | readonly PeerName[] | typeof allPeers

/** The messages of the application on their way to the outbox. */
export class Sending {
  /** The messages that wait until the node has joined. */
  readonly #early: (readonly [Target, Parcel, includeSelf: boolean, isPaced: boolean])[] = []
  #earlyBytes = 0
  #hasDiscarded = false

  constructor(
    private readonly context: MessagesContext,
    private readonly outbox: Outbox,
  ) {
    context.phase.subscribe((phase) => {
      for (const [target, parcel, includeSelf, isPaced] of this.#early.splice(0)) {
        if (phase === 'closed') this.#lose(target, parcel, causes.closed)
        else outbox.sendMessage(this.#peersOf(target, includeSelf), parcel, isPaced)
      }
    })
  }

  send(target: Target, topic: string, value: unknown, options: BroadcastOptions, isPaced = false): void {
    const { topics, phase, maxUnconfirmedBytes } = this.context
    const { headers, includeSelf = false } = options
    const { body, binaries } = topics.encode(topic, 'request', value, headers)
    const kind = target === allPeers ? 'broadcast' : 'message'
    const parcel = this.outbox.pack([kind, topic, body], binaries, typeof target !== 'string')
    if (phase.value === 'open') return this.outbox.sendMessage(this.#peersOf(target, includeSelf), parcel, isPaced)
    if (phase.value === 'closed') return this.#discard(topic)
    if (!isPaced && this.#earlyBytes >= maxUnconfirmedBytes) return this.#lose(target, parcel, causes.full)
    this.#earlyBytes += parcel.encoded.bytes
    this.#early.push([target, parcel, includeSelf, isPaced])
  }

  async sendPaced(target: Target, topic: string, value: unknown, options: BroadcastOptions): Promise<void> {
    const { phase } = this.context
    this.send(target, topic, value, options, true)
    const hasRoom = () => ![...this.#peersOf(target, options.includeSelf)].some((peer) => this.outbox.isBusy(peer))
    if (phase.value === 'open' && hasRoom()) return
    const room$ = phase.pipe(
      filter((now) => now !== 'waiting'),
      switchMap((now) => this.outbox.when$(() => now === 'closed' || hasRoom())),
    )
    await firstValueFrom(room$)
  }

  /** A broadcast still gets its number, so its receivers see a gap. */
  #lose(target: Target, parcel: Parcel, cause: Cause): void {
    for (const peer of this.#peersOf(target)) this.context.losses.lost(peer, parcel, cause)
    this.outbox.sendMessage([], parcel, false)
  }

  /** As a write to a stopped node, this does not throw: timers of the application often outlive the messages. */
  #discard(topic: string): void {
    if (this.#hasDiscarded) return
    this.#hasDiscarded = true
    const message = `a message about ${show(topic)} was sent after the messages had closed: it and all later ones are discarded`
    this.context.keys.report({ kind: 'stopped', message })
  }

  #peersOf(target: Target, includeSelf = false): Iterable<PeerName> {
    const { directory, gossip } = this.context
    if (target !== allPeers) return typeof target === 'object' ? target : [target]
    return includeSelf ? [...directory.receivers, gossip.name] : directory.receivers
  }
}
