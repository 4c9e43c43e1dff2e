import type { PeerName } from '../../../gossip/index.js'
import type { MessagesContext } from '../context.js'
import type { Gap } from '../types.js'
import { EnvelopeStore } from './envelope-store.js'
import type { MessageEnvelope } from './envelope.js'
import { overheadBytes } from './queue.js'
import type { HeldMessage } from './startup-hold.js'

const explanation =
  'they arrived while this node was loading its shared maps and presence, and it either stopped or reached "maxUnackedBytes"'

/** Everything that we missed from a peer between two of its held messages. */
interface HeldGap {
  readonly peer: PeerName | undefined
  droppedBySender: number
  droppedByUs: number
  mayBeMore: boolean
}

/**
 * Bounds the messages that wait in the `StartupHold`, and keeps gaps in order with them. If a gap came first, its
 * subscriber might reload some state and then overwrite it with the older messages.
 */
export class HeldMessages {
  readonly #store: EnvelopeStore<MessageEnvelope>
  /** How many of each peer's messages are in the hold. */
  readonly #held = new Map<PeerName, number>()
  /** The gaps that we haven't reported yet, oldest first. */
  readonly #gaps = new Set<HeldGap>()
  /** The gaps that no held message follows. Further losses are added to them, which bounds the number of gaps. */
  readonly #openGaps = new Map<PeerName | undefined, HeldGap>()

  constructor(
    private readonly context: MessagesContext,
    private readonly deliver: (peer: PeerName, message: MessageEnvelope) => void,
  ) {
    this.#store = new EnvelopeStore(context.maxUnackedBytes, overheadBytes)
    context.hold.released$.subscribe((message) => this.#release(message))
  }

  /** Delivers the message when the hold ends, or drops it if too many are waiting. */
  add(peer: PeerName, message: MessageEnvelope): void {
    const encoded = this.#store.put(message)
    if (encoded === undefined) {
      this.#openGapOf(peer).droppedByUs += 1
      return
    }
    addTo(this.#held, peer, 1)
    this.#openGaps.delete(peer)
    this.#openGaps.delete(undefined) // an unknown sender could be this one
    this.context.hold.add({ peer, json: encoded.json, binary: encoded.binary })
  }

  /** Reports a gap once the messages before it have been delivered. */
  missed(gap: Gap): void {
    if (!this.context.hold.isActive) this.context.losses.missed(gap)
    else if (gap.count === undefined) this.#openGapOf(gap.peer).mayBeMore = true
    else this.#openGapOf(gap.peer).droppedBySender += gap.count
  }

  /** Reports the gaps and messages that were still in the hold when it closed. */
  close(): void {
    for (const gap of this.#gaps) this.#report(gap)
    for (const [peer, count] of this.#held) if (count > 0) this.context.losses.missed({ peer, count }, explanation)
    this.#held.clear()
  }

  #release(message: HeldMessage): void {
    addTo(this.#held, message.peer, -1)
    this.#store.free(message)
    this.deliver(message.peer, this.#store.read(message))
  }

  /** Only call this while the hold is active. */
  #openGapOf(peer: PeerName | undefined): HeldGap {
    const open = this.#openGaps.get(peer)
    if (open !== undefined) return open
    const gap: HeldGap = { peer, droppedBySender: 0, droppedByUs: 0, mayBeMore: false }
    this.#gaps.add(gap)
    this.#openGaps.set(peer, gap)
    this.context.hold.whenOver(() => this.#report(gap))
    return gap
  }

  #report(gap: HeldGap): void {
    const { losses } = this.context
    const { peer, droppedBySender, droppedByUs, mayBeMore } = gap
    this.#gaps.delete(gap)
    if (this.#openGaps.get(peer) === gap) this.#openGaps.delete(peer)
    if (droppedBySender > 0) losses.missed({ peer, count: droppedBySender })
    if (droppedByUs > 0) losses.missed({ peer, count: droppedByUs }, explanation)
    if (mayBeMore) losses.missed({ peer, count: undefined })
  }
}

const addTo = (counts: Map<PeerName, number>, peer: PeerName, change: number): void => {
  counts.set(peer, (counts.get(peer) ?? 0) + change)
}
