import { MessageBudget, RowList } from '../anti-entropy/message-budget.js'
import { type Address, formatAddress, type SeedAddress } from '../lib/address.js'
import { pickSome } from '../lib/random.js'
import { expireDue } from '../membership/replica-updates.js'
import { forget, heartbeatArrived, introduceGone } from '../membership/lifecycle.js'
import type { Delta, Message, PeerName, ReplyMessage } from '../protocol/message.js'
import type { NodeIdentity, Parts } from '../parts.js'
import { digestMaxVersion, digestRowOf, senderOf } from '../state/peer-state.js'
import type { Channel, Input } from '../step.js'
import { peersFrom } from './answer.js'

/** After this many rounds without a reply, the observer looks for another member. */
const maxSilentRounds = 2
/** How many unanswered digests the observer remembers. It ignores replies to older ones. */
const maxAwaited = 64
/** Service discovery may list hundreds of seeds. The replies of two rounds must fit into `maxAwaited`. */
const maxSeedsPerRound = 30

/**
 * Copies the view of one member, the source, without joining the cluster.
 *
 * In each round the observer reads the view in pages, ordered by name. Most clusters fit into one page. The observer probes nobody: a
 * peer has the status that it has at the source. So one reachable member is enough, through a tunnel for example.
 */
export class Observer {
  /** Whether the observer has read a whole view. */
  hasView = false
  #source: Address | undefined
  #silentRounds = 0
  /** The name at which the next page begins. */
  #from = ''
  #nextExchange: number
  /** The addresses that were asked for the next page, by exchange. The first reply counts. */
  readonly #awaited = new Map<number, Address>()

  constructor(
    private readonly parts: Parts,
    identity: NodeIdentity,
  ) {
    this.#nextExchange = identity.firstExchange ?? 1
  }

  handle(input: Input): void {
    const { context, peers, deadlines, writes, gate } = this.parts
    expireDue(context, peers, deadlines, writes)
    if (input.kind === 'round') this.#round()
    else if (input.kind === 'message') this.#receive(input.message, input.channel)
    else if (input.kind === 'undecodable') gate.refuse(input.error, input.channel)
    else if (input.kind === 'seeds') this.#replaceSeeds(input.seeds)
    else if (input.kind === 'reported') context.report(input.diagnostic)
    else if (input.kind === 'unreachable') {
      const { address, detail } = input
      context.report({ kind: 'unreachable', message: `cannot connect to ${address} (${detail})`, address })
    }
  }

  #replaceSeeds(seeds: readonly SeedAddress[]): void {
    this.parts.seeds.replace(seeds, this.parts.context.now.monotonicMs)
    if (this.#source === undefined) this.#round()
  }

  #round(): void {
    const { context, peers } = this.parts
    this.#silentRounds += 1
    if (this.#source !== undefined && this.#silentRounds <= maxSilentRounds) return this.#ask(this.#source)
    for (const { address } of pickSome(context.random, this.parts.seeds.others, maxSeedsPerRound))
      this.#ask(address, 'new')
    for (const { address } of peers.live.pick(context.random, 1)) this.#ask(address)
  }

  #ask(to: Address, route?: 'new'): void {
    const { context, peers } = this.parts
    const { own, settings, sizes, now, emit } = context
    const known = peersFrom(this.#from, peers.all()).map((peer) => digestRowOf(peer, now.monotonicMs))
    const list = new RowList(sizes)
    const complete = list.addAll(known, new MessageBudget(context, own).digestBytes)
    const exchange = this.#nextExchange++
    this.#awaited.set(exchange, to).delete(exchange - maxAwaited)
    const envelope = { cluster: settings.cluster, sender: senderOf(own), exchange, to: formatAddress(to) }
    emit({
      kind: 'send',
      to,
      route,
      message: { type: 'digest', ...envelope, from: this.#from, complete, rows: list.rows },
    })
  }

  #receive(message: Message, channel: Channel): void {
    const { context, gate } = this.parts
    if (message.type === 'refusal') return gate.reportRefusal(message, channel)
    if (message.type !== 'reply' || !gate.accept(message, channel)) return
    const source = this.#awaited.get(message.exchange)
    if (source === undefined) return
    this.#awaited.clear()
    this.#source = source
    this.#silentRounds = 0
    const hasAdvanced = this.#mergePage(message)
    this.#from = message.next ?? ''
    if (message.next !== undefined && hasAdvanced) this.#ask(source)
    if (message.next !== undefined || this.hasView) return
    this.hasView = true
    context.emit({ kind: 'joined' })
  }

  /** Returns whether the next page differs from this one. A state that exceeds the observer's limits must not cause a busy loop. */
  #mergePage({ sender, rows, deltas, next = '' }: ReplyMessage): boolean {
    const { context, peers } = this.parts
    const versionBefore = this.#versionOf(next)
    for (const replica of rows.flatMap(({ name }) => peers.get(name) ?? [])) forget(context, peers, replica)
    for (const delta of deltas) if (delta.name !== context.own.name) this.#merge(delta, sender.name)
    return next > this.#from || this.#versionOf(next) !== versionBefore
  }

  #merge(delta: Delta, source: PeerName): void {
    const { context, peers, merger } = this.parts
    const { name, generation, status, ageMs } = delta
    peers.forgotten.readmit(name) // an earlier source may have started too late to know the peer
    merger.mergeDelta(delta, source, false)
    const replica = peers.get(name)
    if (replica?.generation !== generation) return
    if (status === 'failed' && replica.status === 'alive') introduceGone(context, replica, { status, ageMs }, source)
    if (status === 'alive' && replica.status === 'failed') heartbeatArrived(context, replica)
    replica.announced = true // unlike a member, an observer shows peers that were gone before it started
  }

  #versionOf(name: PeerName): number | undefined {
    const replica = this.parts.peers.get(name)
    return replica && digestMaxVersion(replica)
  }
}
