import { isLeft, isRight } from 'fp-ts/lib/Either.js'
import type { MembershipEvent } from '../../../src/core/events.js'
import type { Codec, Encoded } from '../../../src/core/protocol/codec.js'
import type { Delta, Message, Sender } from '../../../src/core/protocol/message.js'
import { formatAddress } from '../../../src/core/lib/address.js'
import type { Input } from '../../../src/core/step.js'
import { plainCodec } from '../../../src/network/security/plain-codec.js'
import { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'
import { jsonCodec } from '../../../src/network/wire/codec.js'

export const names = ['a', 'b', 'c'] as const
export const nameOf = (host: string): string => `${host}:7000`
export const attacker = { host: 'attacker', port: 1 }
const codec = plainCodec(jsonCodec())

/** Three nodes that know each other, and an attacker on their network. */
export class Scene {
  readonly cluster: SimulatedCluster
  readonly events: MembershipEvent[] = []
  /** What each node has sent since the start, as it travelled. */
  readonly recorded: { readonly from: string; readonly encoded: Encoded }[] = []
  /** Whether the attacker has read a value. */
  isRead = false
  /** The messages of the attacker, valid or not, that have reached the state machine of a node. */
  readonly intrusions: Input[] = []
  /** What the attacker's transport sends in place of a message. */
  readonly #frames = new WeakMap<Message, Encoded>()
  readonly #transport

  constructor(keys: readonly string[] | undefined) {
    this.cluster = new SimulatedCluster({
      encode: true,
      options: { encryptionKeys: keys },
      watch: (_, input) => {
        if ('channel' in input && input.channel.from === formatAddress(attacker)) this.intrusions.push(input)
      },
    })
    this.cluster.network.intercept((encoded, from) => void this.recorded.push({ from: from.host, encoded }))
    for (const node of this.cluster.startMany(names)) node.set('owner', 'me')
    this.cluster.advanceBy(10_000)
    const { membership$ } = this.cluster.gossip('a')
    membership$.subscribe((event) => this.events.push(event))
    this.#transport = this.cluster.network.transport()
    const sends: Codec = { ...codec, encode: (message) => this.#frames.get(message) ?? codec.encode(message) }
    this.#transport.bind(sends, attacker)
    this.#transport.received$.subscribe(({ content }) => {
      this.isRead ||= isRight(content) && 'deltas' in content.right && content.right.deltas.length > 0
    })
  }

  /** The attacker answers each digest that it can read. */
  answerAs(answers: (exchange: number) => readonly Message[]): void {
    this.#transport.received$.subscribe(({ content, reply }) => {
      if (isLeft(content) || content.right.type !== 'digest') return
      for (const answer of answers(content.right.exchange)) reply(answer)
    })
  }

  /** The attacker sends something, by default to all nodes. */
  send(encoded: Encoded, hosts: readonly string[] = names): void {
    const anything = { type: 'deltas', cluster: '', sender: this.sender('a'), deltas: [] } as const
    this.#frames.set(anything, encoded)
    for (const host of hosts) this.#transport.send({ host, port: 7000 }, anything)
  }

  sender(host: string): Sender {
    const { name, address, generation } = this.cluster.node(host).own
    return { name, address, generation }
  }

  /** Sends a forged rumor that looks newer than the real state of a peer. */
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

  say(message: Message): void {
    this.send(codec.encode(message))
  }

  /** Whether node `a` sees the cluster as it is. */
  get isUnharmed(): boolean {
    const a = this.cluster.gossip('a')
    const isWhole = a.peers.size === 2 && [...a.peers.values()].every(({ status }) => status === 'alive')
    const isTrue = names.slice(1).every((host) => a.value(nameOf(host), 'owner') === 'me')
    return !this.isRead && isWhole && isTrue && this.events.length === 0 && this.cluster.names.length === 3
  }
}
