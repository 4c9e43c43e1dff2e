import { type Either, left, right } from 'fp-ts/lib/Either.js'
import { merge, Subject } from 'rxjs'
import type { FlatOptions } from '../../../src/gossip/node/options/config.js'
import type { WireError } from '../../../src/gossip/core/state/messages/frames.js'
import type {
  Delta,
  DigestMessage,
  DigestRow,
  Message,
  Sender,
} from '../../../src/gossip/core/state/messages/message.js'
import type { Diagnostic, Gossip, Json, MembershipEvent, Update } from '../../../src/gossip/index.js'
import type { Received, Transport, TransportProblem } from '../../../src/gossip/network/transport/transport.js'
import { type NodeOptions, SimulatedCluster, type SimulatedClusterOptions } from '../../../src/tools/testing/index.js'
import { addressOf, delta, liveMap } from '../core/support/make.js'
import { generationAt } from '../core/support/settings.js'

type Values = Record<string, Json>

/** Returns the envelope for a forged message. The default sender is a node that doesn't exist. */
export const from = (
  sender: Sender = { name: 'teller', address: addressOf('teller'), generation: generationAt(0) },
) => ({
  cluster: 'simulation',
  sender,
})

/** Wraps a node and records its updates, membership events and diagnostics. Tests can also inject forged messages. */
export class RecordedNode {
  readonly updates: Update<Values>[] = []
  readonly events: MembershipEvent[] = []
  readonly diagnostics: Diagnostic[] = []
  readonly gossip: Gossip<Values>
  /** The node's internal state. Don't modify it. */
  readonly state: Pick<ReturnType<SimulatedCluster['node']>, 'own' | 'peers'>
  readonly #problems = new Subject<TransportProblem>()
  readonly #forged = new Subject<Received>()

  constructor(
    cluster: SimulatedCluster<Values>,
    readonly host: string,
    options: NodeOptions<Values>,
  ) {
    const transports = jest.spyOn(cluster.network, 'transport')
    this.gossip = cluster.prepare(host, options)
    const transport = transports.mock.results[0]!.value as Transport
    transports.mockRestore()
    const { received$, problems$ } = transport
    Object.assign(transport, { received$: merge(received$, this.#forged), problems$: merge(problems$, this.#problems) })
    this.gossip.updates$.subscribe((update) => this.updates.push(update))
    this.gossip.membership$.subscribe((event) => this.events.push(event))
    this.gossip.diagnostics$.subscribe((diagnostic) => this.diagnostics.push(diagnostic))
    cluster.run(host)
    this.state = cluster.node(host)
  }

  get isRunning(): boolean {
    return this.gossip.status !== 'stopped'
  }

  /** The `sender` field of this node's messages. */
  get sender(): Sender {
    const { name, address, generation } = this.state.own
    return { name, address, generation }
  }

  /** The status of each peer by name, including the peers that are hidden from the application. */
  get statuses(): Record<string, string> {
    return Object.fromEntries([...this.state.peers.all()].map(({ name, status }) => [name, status]))
  }

  /** Returns the values that this node holds for a peer or for itself, or `undefined` if the peer is unknown. */
  valuesOf(name: string): Values | undefined {
    const { own, peers } = this.state
    const member = name === own.name ? own : peers.get(name)
    return member && liveMap(member.entries)
  }

  /** Returns the kinds of the membership events emitted for a peer, in order. */
  eventsOf(peer: string): string[] {
    return this.events.filter((event) => event.peer === peer).map(({ kind }) => kind)
  }

  /** Returns the updates received from a peer, in order, as strings like `set k@3`. */
  updatesOf(peer: string): string[] {
    return this.updates.filter((update) => update.peer === peer).map((u) => `${u.kind} ${u.key}@${u.version}`)
  }

  reported(kind: Diagnostic['kind']): Diagnostic[] {
    return this.diagnostics.filter((diagnostic) => diagnostic.kind === kind)
  }

  /** Builds a delta that describes this node, with its current heartbeat. */
  delta(parts: Partial<Delta> = {}): Delta {
    return delta({ ...this.sender, heartbeat: this.state.own.heartbeat, ...parts })
  }

  /**
   * Delivers a message synchronously, as if over a certificate-authenticated connection, so the sender may introduce
   * any peer. Returns the node's replies on that connection. Later replies are appended to the same array.
   */
  receive(message: Message): Message[] {
    const { name } = message.sender
    return this.#arrive(right(message), `${name}:40000`, [name])
  }

  /** Like `receive`, but for data that the codec rejected. */
  receiveInvalid(error: WireError): Message[] {
    return this.#arrive(left(error), 'somewhere:40000')
  }

  /** Injects a transport problem into the node. */
  receiveProblem(problem: TransportProblem): void {
    this.#problems.next(problem)
  }

  /** Delivers a rumor containing the given deltas. */
  tell(...deltas: readonly Delta[]): Message[] {
    return this.receive({ type: 'rumor', ...from(), deltas })
  }

  /** Delivers a digest and returns the node's reply. */
  replyTo(rows: readonly DigestRow[], parts: Partial<DigestMessage> = {}) {
    const digest = { type: 'digest', ...from(), exchange: 1, to: `${this.host}:7000`, complete: true, rows } as const
    return this.receive({ ...digest, ...parts }).find((answer) => answer.type === 'reply')!
  }

  #arrive(content: Either<WireError, Message>, address: string, names?: readonly string[]): Message[] {
    const answers: Message[] = []
    this.#forged.next({ from: address, names, content, reply: (answer) => void answers.push(answer) })
    return answers
  }
}

/** A message between two hosts. */
export interface Sent {
  readonly atMs: number
  readonly from: string
  readonly to: string
  readonly message: Message
}

/** A simulated cluster of `RecordedNode`s with short names, such as `a`. */
export class RecordedCluster extends SimulatedCluster<Values> {
  constructor(settings: FlatOptions = {}, options: SimulatedClusterOptions<Values> = {}) {
    super({ ...options, settings })
  }

  get nowMs(): number {
    return this.scheduler.now()
  }

  /** Starts a recorded node. Its host defaults to its name. */
  add(name: string, { host = name, ...plan }: NodeOptions<Values> & { readonly host?: string } = {}): RecordedNode {
    return new RecordedNode(this, host, { ...plan, options: { name, ...plan.options } })
  }

  /** Starts the named nodes, advances five seconds, and checks that they've all found each other. */
  join<const N extends readonly string[]>(...names: N): { -readonly [I in keyof N]: RecordedNode } {
    const nodes = names.map((name) => this.add(name))
    this.advanceBy(5000)
    for (const { gossip } of nodes) expect(gossip.peers.size).toBe(this.names.length - 1)
    return nodes as { -readonly [I in keyof N]: RecordedNode }
  }

  /** Advances time until the condition holds, and returns how long that took. Throws after `withinMs`. */
  until(condition: () => boolean, withinMs: number, stepMs?: number): number {
    const tookMs = this.runUntil(condition, withinMs, stepMs)
    if (tookMs === undefined) throw new Error(`not within ${withinMs} ms: ${condition.toString()}`)
    return tookMs
  }

  /** Records every message sent from now on, until another `network.tap` call replaces the listener. */
  recordMessages(): Sent[] {
    const sent: Sent[] = []
    this.network.tap((message, from, to) => void sent.push({ atMs: this.nowMs, from: from.host, to: to.host, message }))
    return sent
  }

  /** Advances time by `ms`, and returns the messages sent meanwhile. */
  messagesWithin(ms: number): Sent[] {
    const sent = this.recordMessages()
    this.advanceBy(ms)
    this.network.tap(undefined)
    return sent
  }
}

/** Returns all the deltas in the given messages. */
export const deltasIn = (sent: readonly Sent[]): Delta[] =>
  sent.flatMap(({ message }) => ('deltas' in message ? message.deltas : []))
