import { filter, take } from 'rxjs'
import type { PeerName } from '../../../gossip/index.js'
import type { MessagesContext } from '../context.js'
import { EnvelopeStore } from './envelope-store.js'
import type { MessageEnvelope } from './envelope.js'
import type { EncodedEnvelope } from './frame.js'

/** Together with `maxUnackedBytes`, this bounds memory use if the application never finishes starting. */
const maxBufferedMessages = 10_000
const overheadBytes = 150

/** Keeps the messages received while `delayReady` work is pending, for anyone who subscribes during that time. */
export class StartupBuffer {
  readonly #store: EnvelopeStore<MessageEnvelope>
  readonly #messages: { readonly peer: PeerName; readonly topic: string; readonly encoded: EncodedEnvelope }[] = []
  #hasOverflowed = false

  constructor(private readonly context: MessagesContext) {
    this.#store = new EnvelopeStore(context.maxUnackedBytes, overheadBytes)
    const started$ = context.gossip.statusDetails$.pipe(
      filter(({ status, waitsFor }) => status !== 'idle' && !waitsFor),
    )
    started$.pipe(take(1)).subscribe(() => this.#messages.splice(0))
  }

  add(peer: PeerName, message: MessageEnvelope): void {
    if (this.#hasOverflowed) return
    const count = this.#messages.length
    const encoded = count < maxBufferedMessages ? this.#store.put(message) : undefined
    if (encoded !== undefined) {
      this.#messages.push({ peer, topic: message.topic, encoded })
      return
    }
    this.#hasOverflowed = true
    const explanation =
      `more than ${count} messages arrived during startup and the buffer is full, ` +
      'so late subscribers will miss the rest; subscribe earlier'
    this.context.namespace.report({ kind: 'messages-missed', peer, message: explanation })
  }

  replay(topic: string, deliver: (peer: PeerName, message: MessageEnvelope) => void): void {
    for (const { peer, encoded } of this.#messages.filter((buffered) => buffered.topic === topic))
      deliver(peer, this.#store.read(encoded))
  }
}
