import { isLeft } from 'fp-ts/lib/Either.js'
import { filter, map, type Observable } from 'rxjs'
import { type Address, formatAddress } from '../../core/lib/address.js'
import { BoundedMap } from '../../core/lib/bounded-map.js'
import type { Clock } from '../../core/lib/clock.js'
import { RateLimiter } from '../../core/lib/pacing.js'
import { isHandshakeRefusal, type MisaddressedDigest } from '../../core/protocol/codec.js'
import type { DigestMessage, Message, PeerName, RefusalMessage, Sender } from '../../core/protocol/message.js'
import type { GossipNode } from '../../core/node.js'
import { senderOf } from '../../core/state/peer-state.js'
import type { Config } from '../options/config.js'
import type { Received, Route, Transport } from '../../network/transport/transport.js'
import { admitted } from './admission.js'

const maxUnanswered = 1024

/** A digest is sent again only within this time. It limits the round-trip time between nodes with keys. */
const repeatWithinMs = 20_000

/** The retry limit of a digest. A load balancer may send each retry to a different node, which refuses it again. */
const maxRepeats = 3

interface UnansweredDigest {
  readonly digest: DigestMessage
  /** The peer that it is for; `undefined` if any node at the address may answer. */
  readonly peer: PeerName | undefined
  readonly untilMs: number
  repeats: number
}

/**
 * Addresses each message to one generation of one node. With keys no other generation accepts it.
 *
 * The sender of a digest may not know that generation: the address is a seed, or the peer has restarted. The receiver then refuses the
 * digest with the reason `receiver`. The refusal shows its generation, and the sender repeats the digest for that generation.
 */
export class Handshake {
  /** The input for the state machine, without handshakes and replays. Replies are addressed to the sender. */
  readonly received$: Observable<Received>
  /** By exchange number. A refusal without a number matches no digest. */
  readonly #unanswered = new BoundedMap<number | undefined, UnansweredDigest>(maxUnanswered)
  /** Limits the answers to old digests, so that a long recording cannot flood their sender. */
  readonly #oldDigests = new RateLimiter({ intervalMs: 1000 })
  readonly #startedMs: number

  constructor(
    private readonly transport: Pick<Transport, 'send' | 'received$'>,
    private readonly node: GossipNode,
    private readonly config: Config,
    private readonly clock: Clock,
  ) {
    this.#startedMs = clock().monotonicMs
    this.received$ = admitted(transport.received$.pipe(map(withAddressedReplies)), config.admit).pipe(
      filter((received) => !this.#consume(received)),
    )
  }

  /** Sends a message to `receiver`. The default is the known peer at that address, if there is one. */
  send(to: Address, message: Message, receiver: Sender | undefined, route: Route | undefined): void {
    if (message.type === 'digest') this.#remember(message, receiver?.name)
    this.transport.send(to, { ...message, receiver: receiver ?? this.#knownPeerAt(formatAddress(to)) }, route)
  }

  #knownPeerAt(address: string): Sender | undefined {
    const peer = this.node.peers.at(address)
    return peer && senderOf(peer)
  }

  #remember(digest: DigestMessage, peer: PeerName | undefined): void {
    const nowMs = this.clock().monotonicMs
    this.#forgetExpired(nowMs)
    this.#unanswered.set(digest.exchange, { digest, peer, untilMs: nowMs + repeatWithinMs, repeats: 0 })
  }

  #forgetExpired(nowMs: number): void {
    for (const [exchange, { untilMs }] of this.#unanswered) {
      if (untilMs > nowMs) break
      this.#unanswered.delete(exchange)
    }
  }

  /** Answers handshake messages and drops replays. Returns false if the state machine must receive the message. */
  #consume({ content, reply }: Received): boolean {
    if (isLeft(content)) {
      if (content.left.misaddressed !== undefined) this.#refuse(content.left.misaddressed, reply)
      return content.left.kind === 'possible-replay'
    }
    const message = content.right
    if (message.type !== 'reply' && message.type !== 'refusal') return false
    const isHandshake = isHandshakeRefusal(message)
    if (isHandshake) this.#repeat(message, reply)
    else this.#unanswered.delete(message.exchange)
    return isHandshake
  }

  /** Tells the sender of a digest which generation listens here. */
  #refuse({ digest, sentWallMs }: MisaddressedDigest, reply: Received['reply']): void {
    const { cluster, isObserver } = this.config.settings
    if (isObserver || this.#isAddressOfPeer(digest.to)) return
    const { sender: receiver, exchange } = digest
    const envelope = { cluster, sender: senderOf(this.node.own), receiver }
    const refusal = { ...envelope, type: 'refusal', reason: 'receiver', expected: '', received: '', exchange } as const
    // Computed from the uptime, because the wall clock may have been corrected since the start.
    const { wallMs, monotonicMs } = this.clock()
    const startedWallMs = Math.floor(wallMs - (monotonicMs - this.#startedMs))
    if (sentWallMs >= startedWallMs) return reply(refusal)
    // An older digest is a recording, or its sender's clock is slow. So the answer goes to the advertised address.
    if (this.#oldDigests.tryAcquire(formatAddress(receiver.address), monotonicMs)) {
      this.transport.send(receiver.address, refusal)
    }
  }

  #isAddressOfPeer(to: string): boolean {
    const { own, peers } = this.node
    return to !== formatAddress(own.address) && peers.at(to)?.status === 'alive'
  }

  #repeat({ exchange, sender }: RefusalMessage, reply: Received['reply']): void {
    this.#forgetExpired(this.clock().monotonicMs)
    const unanswered = this.#unanswered.get(exchange)
    if (unanswered === undefined || unanswered.repeats >= maxRepeats) return
    const { digest, peer } = unanswered
    // An attacker may have passed the digest on to a node that it was never meant for.
    if (peer !== undefined && sender.name !== peer && formatAddress(sender.address) !== digest.to) return
    unanswered.repeats += 1
    reply(digest)
  }
}

const withAddressedReplies = (received: Received): Received => {
  if (isLeft(received.content)) return received
  const { sender } = received.content.right
  return { ...received, reply: (message) => received.reply({ ...message, receiver: sender }) }
}
