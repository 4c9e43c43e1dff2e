import { type Random, randomBelow } from '../../src/core/lib/random.js'
import type { Channel } from '../../src/core/step.js'
import { seededRandom } from '../../src/lib/random.js'
import { nameOf, settings } from '../core/lab.js'
import { type Outgoing, RestingNode } from './resting-node.js'
import { sumOf, type Work } from './work.js'

/** The resolution of virtual time, and the latency of a message. */
const tickMs = 10
const firstHeartbeat = 1_000

/** The channel for a reply. */
interface Line extends Channel {
  readonly asker: RestingNode
  readonly answerer: RestingNode
  /** The index of the peer that the responder stands in for; `undefined` if it answers as itself. */
  readonly as: number | undefined
}

/** A message under way. */
interface Flight {
  readonly to: RestingNode
  readonly text: string
  readonly channel: Channel
  readonly as?: number | undefined
}

/**
 * Models a large cluster at rest in virtual time by running only a few of its nodes.
 *
 * The running nodes know all members. When one sends to a member that does not run, another running node answers in its
 * place. The heartbeats of those members are injected at random. Each running node therefore has a realistic workload, but
 * the benchmark needs memory for only a few.
 */
export class RestingCluster {
  readonly nodes: readonly RestingNode[]
  readonly #random: Random
  readonly #flights = new Map<number, Flight[]>()
  readonly #indexes: ReadonlyMap<string, number>
  #tick = 0
  /** The number of heartbeats that are due to be injected. */
  #meetings = 0

  constructor(
    few: number,
    private readonly size: number,
    seed: number,
  ) {
    this.#random = seededRandom(seed)
    this.#indexes = new Map(Array.from({ length: size }, (_, i) => [nameOf(i), i]))
    const derived = (): Random => seededRandom(Math.floor(this.#random() * 2 ** 30))
    this.nodes = Array.from({ length: few }, (_, i) => new RestingNode(i, size, firstHeartbeat, derived(), 0))
  }

  /** The total work of the running nodes so far. */
  get work(): Work {
    return sumOf(this.nodes.map(({ work }) => work))
  }

  advanceBy(ms: number): void {
    for (const end = this.#tick + ms / tickMs; this.#tick < end; this.#tick++) this.#pass()
  }

  #pass(): void {
    const nowMs = this.#tick * tickMs
    this.#meetOthers(nowMs)
    for (const node of this.nodes) this.#post(node, node.tick(nowMs))
    const arrived = this.#flights.get(this.#tick) ?? []
    this.#flights.delete(this.#tick)
    for (const { to, text, channel, as } of arrived) this.#post(to, to.take(text, channel, nowMs, as))
  }

  /**
   * Injects the heartbeats of members that do not run. A member takes part in two exchanges per round, and each digest
   * covers only a share of the members. The timing is random, so the intervals vary as in a fully simulated cluster.
   */
  #meetOthers(nowMs: number): void {
    const { nodes, size } = this
    const share = nodes.reduce((sum, { share }) => sum + share, 0) / nodes.length
    const others = size - nodes.length
    this.#meetings += (2 * share * others * tickMs) / settings.roundIntervalMs
    for (; this.#meetings >= 1; this.#meetings--) this.#meet(nodes.length + randomBelow(this.#random, others), nowMs)
  }

  #meet(index: number, nowMs: number): void {
    const beats = Math.floor(nowMs / settings.heartbeatIntervalMs + index / this.size)
    this.nodes[randomBelow(this.#random, this.nodes.length)]!.hearOf(index, firstHeartbeat + beats, nowMs)
  }

  #post(from: RestingNode, outgoing: readonly Outgoing[]): void {
    if (outgoing.length === 0) return
    const flights = outgoing.map(({ to, text }) =>
      typeof to === 'string' ? this.#ask(from, to, text) : answer(to as Line, text),
    )
    this.#flights.set(this.#tick + 1, [...(this.#flights.get(this.#tick + 1) ?? []), ...flights])
  }

  #ask(from: RestingNode, address: string, text: string): Flight {
    const { nodes } = this
    const index = this.#indexes.get(address)!
    const asked = nodes[index]
    const another = nodes[(from.index + 1 + randomBelow(this.#random, nodes.length - 1)) % nodes.length]!
    const to = asked ?? another
    return { to, text, channel: lineOf(from, to, asked === undefined ? index : undefined) }
  }
}

/** A reply to the initiator, with a channel for the third message of the exchange. */
const answer = ({ asker, answerer, as }: Line, text: string): Flight => ({
  to: asker,
  text,
  channel: lineOf(answerer, asker, undefined),
  as,
})

const lineOf = (asker: RestingNode, answerer: RestingNode, as: number | undefined): Line => ({
  from: 'bench',
  reply: () => undefined,
  asker,
  answerer,
  as,
})
