import type { PeerName } from '../../../gossip/index.js'
import type { MessagesContext } from '../context.js'
import { EnvelopeStore } from './envelope-store.js'
import type { MessageEnvelope } from './envelope.js'
import { overheadBytes } from './queue.js'
import type { HeldMessage } from './startup-hold.js'

const explanation =
  'they arrived while this node was loading its shared maps and presence, and it either stopped or reached "maxUnackedBytes"'

/** Bounds the messages that wait in the `StartupHold`, and reports those that are never delivered. */
export class HeldMessages {
  readonly #store: EnvelopeStore<MessageEnvelope>
  /** How many of each peer's messages are in the hold. */
  readonly #held = new Map<PeerName, number>()
  /** How many of each peer's messages we've dropped but not reported yet. */
  readonly #dropped = new Map<PeerName, number>()

  constructor(
    private readonly context: MessagesContext,
    private readonly deliver: (peer: PeerName, message: MessageEnvelope) => void,
  ) {
    this.#store = new EnvelopeStore(context.maxUnackedBytes, overheadBytes)
    context.hold.released$.subscribe((message) => this.#release(message))
  }

  /** Delivers the message when the hold ends, or drops it if too many are waiting. */
  add(peer: PeerName, message: MessageEnvelope): void {
    const { hold } = this.context
    const encoded = this.#store.put(message)
    if (encoded !== undefined) {
      addTo(this.#held, peer, 1)
      return hold.add({ peer, json: encoded.json, binary: encoded.binary })
    }
    const isFirst = this.#dropped.size === 0
    addTo(this.#dropped, peer, 1)
    if (isFirst) hold.whenOver(() => this.#reportDropped())
  }

  /** Reports the messages that were still in the hold when it closed. */
  close(): void {
    for (const [peer, count] of this.#held) if (count > 0) addTo(this.#dropped, peer, count)
    this.#held.clear()
    this.#reportDropped()
  }

  #release(message: HeldMessage): void {
    addTo(this.#held, message.peer, -1)
    this.#store.free(message)
    this.deliver(message.peer, this.#store.read(message))
  }

  #reportDropped(): void {
    const dropped = [...this.#dropped]
    this.#dropped.clear()
    for (const [peer, count] of dropped) this.context.losses.missed({ peer, count }, explanation)
  }
}

const addTo = (counts: Map<PeerName, number>, peer: PeerName, change: number): void => {
  counts.set(peer, (counts.get(peer) ?? 0) + change)
}
