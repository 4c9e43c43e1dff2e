import { isLeft } from 'fp-ts/lib/Either.js'
import type { MembershipEvent } from '../../../../src/gossip/core/state/events.js'
import type { Encoded } from '../../../../src/gossip/core/state/messages/frames.js'
import type { Delta, Message, Sender } from '../../../../src/gossip/core/state/messages/message.js'
import { formatAddress } from '../../../../src/lib/pure/address.js'
import type { Input } from '../../../../src/gossip/core/wiring/inputs.js'
import type { Session, SessionConnection } from '../../../../src/gossip/network/security/session.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { jsonCodec } from '../../../../src/gossip/network/wire/codec.js'

export const names = ['a', 'b', 'c'] as const
export const nameOf = (host: string): string => `${host}:7000`
export const attacker = { host: 'attacker', port: 1 }
const codec = jsonCodec()

/** A cluster of three nodes, plus an attacker on the same network. */
export class Scene {
  readonly cluster: SimulatedCluster
  readonly events: MembershipEvent[] = []
  /** The raw frames sent between each pair of hosts. Each salt starts a new recording. */
  readonly recorded: { readonly from: string; readonly to: string; readonly frames: Encoded[] }[] = []
  /** The frames that the attacker has received. */
  readonly heard: Encoded[] = []
  /** Whether the attacker has read a value. */
  isRead = false
  /** The attacker's messages that reached a node's state machine. */
  readonly intrusions: Input[] = []
  /** Maps a placeholder message to the raw frames that the attacker sends instead. */
  readonly #forgeries = new WeakMap<Message, readonly Encoded[]>()
  #answers: (exchange: number) => readonly Message[] = () => []
  readonly #transport

  constructor(keys: readonly string[] | undefined) {
    this.cluster = new SimulatedCluster({
      encode: true,
      options: { encryptionKeys: keys },
      watch: (_, input) => {
        if (input.kind === 'message' && input.origin.from === formatAddress(attacker)) this.intrusions.push(input)
      },
    })
    this.cluster.network.intercept((frame, { host: from }, { host: to }) => {
      const last = frame[0] === 0 ? undefined : this.recorded.findLast((one) => one.from === from && one.to === to)
      if (last === undefined) this.recorded.push({ from, to, frames: [frame] })
      else last.frames.push(frame)
    })
    for (const node of this.cluster.startMany(names)) node.set('owner', 'me')
    this.cluster.advanceBy(10_000)
    const { membership$ } = this.cluster.gossip('a')
    membership$.subscribe((event) => this.events.push(event))
    this.#transport = this.cluster.network.transport()
    this.#transport.bind({ maxFrameBytes: Infinity, open: (connection) => this.#session(connection) }, attacker)
  }

  #session({ write, close }: SessionConnection): Session {
    const receive = (frame: Encoded): void => {
      this.heard.push(frame)
      const content = codec.decode(frame)
      if (isLeft(content)) return
      const message = content.right
      this.isRead ||= 'deltas' in message && message.deltas.length > 0
      if (message.type === 'digest') this.#answers(message.exchange).map(codec.encode).forEach(write)
    }
    const send = (message: Message): void => this.#forgeries.get(message)!.forEach(write)
    return { send, receive, end: close, dropWaiting: () => undefined, waitingBytes: 0 }
  }

  /** Sets how the attacker replies to each digest that it can read. */
  answerAs(answers: (exchange: number) => readonly Message[]): void {
    this.#answers = answers
  }

  /** Sends frames from the attacker over a new connection to each host (by default, every node). */
  send(frames: readonly Encoded[], hosts: readonly string[] = names): void {
    const message = { type: 'deltas', cluster: '', sender: this.sender('a'), deltas: [] } as const
    this.#forgeries.set(message, [...frames])
    for (const host of hosts) this.#transport.send({ host, port: 7000 }, message, 'new')
  }

  sender(host: string): Sender {
    const { name, address, generation } = this.cluster.node(host).own
    return { name, address, generation }
  }

  /** Sends a forged rumor that looks newer than the peer's real state. */
  forge(host: string, changes: Partial<Delta>, sender = this.sender('b')): void {
    const { heartbeat, maxVersion } = this.cluster.node(host).own
    const state = { heartbeat: heartbeat + 5, status: 'alive', ageMs: 0 } as const
    const map = {
      fromVersion: maxVersion,
      gcVersion: 0,
      toVersion: maxVersion,
      senderMaxVersion: maxVersion,
      entries: [],
    }
    const deltas = [{ ...this.sender(host), ...state, ...map, ...changes }]
    this.say({ type: 'rumor', cluster: 'simulation', sender, deltas })
  }

  /** Sends a message twice: as bare text, and as a plaintext record after a handshake. */
  say(message: Message): void {
    const text = codec.encode(message)
    this.send([text])
    this.send([Buffer.alloc(1 + 16), Buffer.from(`\x01${text}`)])
  }

  /**
   * Whether the attack had no effect: no value leaked, every node is running, and `a`'s view of the cluster is correct.
   */
  get isUnharmed(): boolean {
    const a = this.cluster.gossip('a')
    const isWhole = a.peers.size === 2 && [...a.peers.values()].every(({ status }) => status === 'alive')
    const isTrue = names.slice(1).every((host) => a.value(nameOf(host), 'owner') === 'me')
    return !this.isRead && isWhole && isTrue && this.events.length === 0 && this.cluster.names.length === 3
  }
}
