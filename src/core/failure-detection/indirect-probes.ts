import type { Exchange } from '../anti-entropy/exchange.js'
import { BoundedMap } from '../lib/bounded-map.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { IndirectProbe, RumorMessage, PeerName, Sender } from '../protocol/message.js'
import { senderOf } from '../state/peer-state.js'
import type { Replica } from '../state/replica.js'
import type { Context } from '../step.js'
import type { FailedProbes } from '../evidence/probe-loss.js'
import type { SuspicionBackoff } from './suspicions.js'
import { indirectFailureRate, indirectTimeouts, minHelpers, maxHelpers, maxRequests } from '../tuning.js'

/** Other nodes asked this one to probe a peer. */
interface Request {
  readonly atMs: number
  readonly askers: Map<PeerName, Sender>
}

/**
 * Indirect probes (SWIM's ping-req, section 3.1). Before a node suspects a peer, it asks a few helpers to probe it, because
 * only its own link may be broken. A helper reports an ack or a failure to connect. Unlike Lifeguard's nack, it reports
 * nothing if the peer is merely silent.
 */
export class IndirectProbes {
  /** The requests of other nodes, by the peer to probe. */
  readonly #requests = new BoundedMap<PeerName, Request>(maxRequests)

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    private readonly exchange: Exchange,
    private readonly backoff: SuspicionBackoff,
  ) {}

  /** Whether the indirect probes have timed out, or this node and enough helpers cannot connect to the peer. */
  areOver({ indirect, unreachable }: FailedProbes): boolean {
    if (indirect === undefined) return false
    const isUnreachable =
      unreachable > 0 && indirect.unreachableFrom.size >= Math.min(minHelpers, indirect.helpers.size)
    return isUnreachable || this.context.now.monotonicMs - indirect.startedMs >= this.#timeoutMs
  }

  /** Whether this node is a helper for that peer. A helper starts no indirect probes itself, or they would multiply. */
  isHelping(name: PeerName): boolean {
    const atMs = this.#requests.get(name)?.atMs ?? -Infinity
    return this.context.now.monotonicMs - atMs < 2 * this.#timeoutMs
  }

  /** Asks other nodes to probe a peer. This node tries a new connection as well, unless one has failed already. */
  start(replica: Replica, failedProbes: FailedProbes): void {
    const { name, generation } = replica
    if (failedProbes.unreachable === 0) this.exchange.initiator.probeOverNewConnection(replica)
    const { now, random } = this.context
    const count = this.#helpers
    const others = this.peers.live.pick(random, count + 1).filter((other) => other.name !== name)
    const helpers = others.slice(0, count)
    for (const helper of helpers) this.#send(senderOf(helper), { name, generation, result: undefined })
    failedProbes.indirect = {
      startedMs: now.monotonicMs,
      helpers: new Set(helpers.map((helper) => helper.name)),
      unreachableFrom: new Set(),
    }
  }

  /** Handles a request to probe a peer, or a helper's result. */
  receive(probe: IndirectProbe, sender: Sender): void {
    const replica = this.peers.get(probe.name)
    if (replica?.generation !== probe.generation) return
    if (probe.result === undefined) return this.#help(replica, sender)
    const indirect = replica.failedProbes?.indirect
    if (indirect?.helpers.has(sender.name) !== true) return
    if (probe.result === 'unreachable') {
      indirect.unreachableFrom.add(sender.name)
      return
    }
    const { monotonicMs } = this.context.now
    replica.acknowledged(monotonicMs)
    this.backoff.begin(replica.name, monotonicMs)
  }

  /** Sends the result of a probe to the nodes that requested it. */
  conclude(replica: Replica, result: 'ack' | 'unreachable'): void {
    const request = this.#requests.get(replica.name)
    if (request === undefined || !this.isHelping(replica.name)) return
    const { name, generation } = replica
    for (const asker of request.askers.values()) this.#send(asker, { name, generation, result })
    request.askers.clear()
  }

  #help(replica: Replica, asker: Sender): void {
    const { now, roundTrips } = this.context
    if (replica.status === 'left') return
    const request = this.#requests.get(replica.name)
    const isUnderWay =
      request !== undefined && request.askers.size > 0 && now.monotonicMs - request.atMs < roundTrips.timeoutMs
    if (isUnderWay) {
      if (request.askers.size < maxRequests) request.askers.set(asker.name, asker)
      return
    }
    this.#requests.set(replica.name, { atMs: now.monotonicMs, askers: new Map([[asker.name, asker]]) })
    this.exchange.initiator.probeOverNewConnection(replica)
  }

  get #timeoutMs(): number {
    return indirectTimeouts * this.context.roundTrips.timeoutMs
  }

  /** How many helpers to ask. Each needs two exchanges without loss: one with this node and one with the peer. */
  get #helpers(): number {
    const { rate } = this.context.lossRate.estimate
    const helpers = Math.ceil(Math.log(indirectFailureRate) / Math.log(1 - (1 - rate) ** 2))
    return Math.max(minHelpers, Math.min(maxHelpers, helpers))
  }

  #send(receiver: Sender, probe: IndirectProbe): void {
    const { own, settings, sizes, emit } = this.context
    const sender = senderOf(own)
    const bytes = sizes.envelope(settings.cluster, sender, '') + sizes.indirectProbe(probe)
    if (bytes > settings.maxMessageBytes) return
    const message: RumorMessage = { type: 'rumor', cluster: settings.cluster, sender, deltas: [], probes: [probe] }
    emit({ kind: 'send', to: receiver.address, receiver, message })
  }
}
