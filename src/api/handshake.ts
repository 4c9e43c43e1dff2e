import { isLeft } from 'fp-ts/lib/Either.js'
import { filter, map, type Observable } from 'rxjs'
import { type Address, formatAddress } from '../core/lib/address.js'
import { BoundedMap } from '../core/lib/bounded-map.js'
import type { Clock } from '../core/lib/clock.js'
import type { MisaddressedDigest } from '../core/messages/codec.js'
import type { DigestMessage, Message, RefusalMessage, Sender } from '../core/messages/message.js'
import type { GossipNode } from '../core/node.js'
import { senderOf } from '../core/state/peer-state.js'
import type { Received, Route, Transport } from '../transport/port.js'

const maxRemembered = 1024

/** A digest is sent again only within this time. It limits the round-trip time between nodes with keys. */
const repeatWithinMs = 20_000

interface UnansweredDigest {
  readonly digest: DigestMessage
  readonly untilMs: number
  /** The runs to which it was sent again. Each gets it once, so that two nodes behind one address cause no loop. */
  readonly repeatedTo: Sender[]
}

/**
 * Addresses each message to one run of one node. With keys no other run accepts it, so a recording is useless.
 *
 * The sender of a digest may not know that run: the address is a seed, or the peer has restarted. The receiver then refuses the
 * digest with the reason `receiver`. The refusal shows its run, and the sender repeats the digest for that run.
 *
 * The state machine sees neither these steps nor any recording.
 */
export class Handshake {
  /** The input for the state machine. Replies are addressed to the sender. */
  readonly received$: Observable<Received>
  readonly #unanswered = new BoundedMap<number, UnansweredDigest>(maxRemembered)
  /** The run that last answered at each address. A wrong entry costs one handshake, as a missing one does. */
  readonly #lastRunAt = new BoundedMap<string, Sender>(maxRemembered)

  constructor(
    private readonly transport: Transport,
    private readonly node: GossipNode,
    private readonly cluster: string,
    private readonly clock: Clock,
  ) {
    this.received$ = transport.received$.pipe(
      map(withAddressedReplies),
      filter((received) => !this.#consume(received)),
    )
  }

  /** Sends a message to the run `receiver`. Only a digest may have none. */
  send(to: Address, message: Message, receiver: Sender | undefined, route: Route | undefined): void {
    if (message.type === 'digest') this.#remember(message)
    this.transport.send(to, { ...message, receiver: receiver ?? this.#lastRunAt.get(formatAddress(to)) }, route)
  }

  #remember(digest: DigestMessage): void {
    const nowMs = this.clock().monotonicMs
    this.#forgetExpired(nowMs)
    this.#unanswered.set(digest.exchange, { digest, untilMs: nowMs + repeatWithinMs, repeatedTo: [] })
  }

  #forgetExpired(nowMs: number): void {
    for (const [exchange, { untilMs }] of this.#unanswered) {
      if (untilMs > nowMs) break
      this.#unanswered.delete(exchange)
    }
  }

  /** Handles possible replays and the steps of a handshake. Returns false for everything else. */
  #consume({ content, reply }: Received): boolean {
    if (isLeft(content)) {
      if (content.left.misaddressed !== undefined) this.#refuse(content.left.misaddressed, reply)
      return content.left.kind === 'possible-replay'
    }
    const message = content.right
    if (message.type === 'reply') this.#unanswered.delete(message.exchange)
    if (message.type !== 'refusal' || message.reason !== 'receiver') return false
    this.#repeat(message, reply)
    return true
  }

  /** Tells the sender of a digest which run listens here. The source of a likely recording gets no answer. */
  #refuse({ digest, predatesStart }: MisaddressedDigest, reply: Received['reply']): void {
    if (this.#isAddressOfPeer(digest.to)) return
    const { sender: receiver, exchange } = digest
    const envelope = { cluster: this.cluster, sender: senderOf(this.node.own), receiver }
    const refusal = { ...envelope, type: 'refusal', reason: 'receiver', expected: '', received: '', exchange } as const
    if (predatesStart) this.transport.send(receiver.address, refusal)
    else reply(refusal)
  }

  #isAddressOfPeer(to: string): boolean {
    if (to === formatAddress(this.node.own.address)) return false
    for (const { address } of this.node.peers.live) if (formatAddress(address) === to) return true
    return false
  }

  #repeat({ exchange, sender }: RefusalMessage, reply: Received['reply']): void {
    this.#forgetExpired(this.clock().monotonicMs)
    const unanswered = exchange === undefined ? undefined : this.#unanswered.get(exchange)
    if (unanswered === undefined) return
    const { digest, repeatedTo } = unanswered
    if (repeatedTo.some(({ name, generation }) => name === sender.name && generation === sender.generation)) return
    repeatedTo.push(sender)
    this.#lastRunAt.set(digest.to, sender)
    reply(digest)
  }
}

const withAddressedReplies = (received: Received): Received => {
  if (isLeft(received.content)) return received
  const { sender } = received.content.right
  return { ...received, reply: (message) => received.reply({ ...message, receiver: sender }) }
}
