import { formatAddress } from '../lib/address.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { PeerName, RumorMessage, Sender } from '../protocol/message.js'
import type { PeerGeneration } from '../state/fingerprint.js'
import { senderOf } from '../state/peer-state.js'
import type { Replica } from '../state/replica.js'
import type { Context } from '../step.js'
import { GossipTargets, fanoutOf } from './gossip-targets.js'
import { RumorPacking } from './rumor-packing.js'
import { type DueRumor, RumorQueue } from './rumor-queue.js'
import { maxStatusPauses, ordinaryNodes } from '../tuning.js'
import type { Settings } from '../settings.js'

/**
 * Dissemination: pushes fresh changes at once, without a digest (rumor mongering, Demers et al. 1987, section 1.4).
 *
 * A node sends each change to a few live peers. They apply it, and push it on if it was new to them. So a change reaches all nodes
 * after a few network hops, and not after a few rounds. With fan-out f and r repetitions it costs about f * r messages per node.
 */
export class Dissemination {
  /** Writes, joins and departures. */
  readonly #rumors: RumorQueue
  /** Suspicions, refutations, failures and recoveries. */
  readonly #statusRumors: RumorQueue
  readonly #targets: GossipTargets

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
  ) {
    const { rumorDelayMs, roundIntervalMs, rumorOverlapMs } = context.settings
    this.#rumors = new RumorQueue(rumorDelayMs, roundIntervalMs, rumorOverlapMs)
    this.#statusRumors = new RumorQueue(rumorDelayMs, roundIntervalMs, rumorOverlapMs, maxStatusPauses)
    this.#targets = new GossipTargets(context, peers)
  }

  /** When the next push is due; `Infinity` for never. */
  get nextPushMs(): number {
    return Math.min(this.#rumors.nextPushMs, this.#statusRumors.nextPushMs)
  }

  /** The state of a peer, or of this node, changed. `versionBefore`: its max version before the change. */
  spread(name: PeerName, versionBefore: number): void {
    const peer = this.peers.stateOf(name)
    if (this.context.settings.rumorFanout === 0 || peer === undefined) return
    this.#rumors.add(peer, versionBefore, this.context.now.monotonicMs, this.#transmitLimit)
  }

  /** This node is alive, which refutes a suspicion: its heartbeat is pushed whatever `rumorFanout` is. */
  refute(): void {
    const { own, now } = this.context
    this.#rumors.add(own, own.maxVersion, now.monotonicMs, this.#transmitLimit)
  }

  /**
   * A peer is suspected, refuted a suspicion, failed or recovered. Such changes are collected for longer: if they concern many peers,
   * different nodes find them at different times, and each would cause a push of its own.
   */
  spreadStatus(replica: Replica): void {
    this.#statusRumors.add(replica, replica.maxVersion, this.context.now.monotonicMs, this.#transmitLimit)
  }

  /** Pushes the status of a peer once more, unless a push is waiting anyway. */
  repeatStatus(replica: Replica): void {
    if (this.#statusRumors.has(replica.name)) return
    this.#statusRumors.add(replica, replica.maxVersion, this.context.now.monotonicMs, 1)
  }

  /** Pushes the rumors that are due. */
  push(): void {
    const nowMs = this.context.now.monotonicMs
    if (nowMs < this.nextPushMs) return
    this.#push(this.#rumors.takeDue(nowMs), this.#statusRumors.takeDue(nowMs), () => this.#targets.next())
  }

  /**
   * Pushes this node's departure at once, to some live peers and to the nodes in `also`. The departure comes first in the message,
   * because there will be no other. `versionBefore`: this node's max version before its last writes.
   */
  goodbye(versionBefore: number, fanout: number, also: readonly Sender[]): void {
    const { own, now, random } = this.context
    this.#rumors.add(own, versionBefore, now.monotonicMs, 1)
    const due = this.#rumors.takeAll(now.monotonicMs)
    const isOwn = ({ name }: DueRumor): boolean => name === own.name
    const ownFirst = [...due.filter(isOwn), ...due.filter((rumor) => !isOwn(rumor))]
    this.#push(ownFirst, [], () => this.peers.live.pick(random, fanout), also)
  }

  get #transmitLimit(): number {
    const { settings, lossRate } = this.context
    return transmitLimit(settings, this.peers.live.size + 1, lossRate.estimate.rate)
  }

  #push(
    rumors: readonly DueRumor[],
    statusRumors: readonly DueRumor[],
    targetsOf: () => readonly Replica[],
    also: readonly Sender[] = [],
  ): void {
    if (rumors.length === 0 && statusRumors.length === 0) return
    const { settings, sizes, own, emit } = this.context
    const sender = senderOf(own)
    const budget = settings.maxMessageBytes / 2 - sizes.envelope(settings.cluster, sender, '')
    const packing = new RumorPacking(this.context, this.peers, budget)
    const isSuspected = (peer: PeerGeneration): boolean => packing.suspicionOf(peer) !== undefined
    const current = this.#dropEndedGenerations(statusRumors)
    packing.addSuspicions(this.#statusRumors, current.filter(isSuspected))
    packing.addDeltas(this.#rumors, rumors)
    packing.addDeltas(
      this.#statusRumors,
      current.filter((peer) => !isSuspected(peer)),
    )
    const { deltas } = packing
    const suspicions = packing.suspicions.length === 0 ? undefined : packing.suspicions
    if (deltas.length === 0 && suspicions === undefined) return
    const message: RumorMessage = { type: 'rumor', cluster: settings.cluster, sender, deltas, suspicions }
    const targets = [...targetsOf().map(senderOf), ...also]
    const byAddress = new Map(targets.map((target) => [formatAddress(target.address), target]))
    for (const receiver of byAddress.values()) emit({ kind: 'send', to: receiver.address, receiver, message })
  }

  /** Removes rumors about earlier generations of a peer. The state of the later generation is a rumor of its own. */
  #dropEndedGenerations(rumors: readonly DueRumor[]): readonly DueRumor[] {
    const isCurrent = ({ name, generation }: PeerGeneration): boolean =>
      this.peers.stateOf(name)?.generation === generation
    for (const rumor of rumors) if (!isCurrent(rumor)) this.#statusRumors.pushed(rumor.name)
    return rumors.filter(isCurrent)
  }
}

/**
 * How many times a node pushes a rumor, to `rumorFanout` peers each time (the transmit limit of SWIM's and memberlist's dissemination).
 *
 * If p pushes arrive at an average node, about n * e^(-p) of n nodes get none, and have to wait for a round. To keep this number as
 * low as among 100 nodes, p grows with the logarithm of n, and the number of pushes with the share that gets lost.
 *
 * @param failureRate The share of exchanges without a reply, below 1. An exchange fails if either of its two messages is lost.
 */
export const transmitLimit = (
  settings: Pick<Settings, 'rumorRepeats' | 'rumorFanout'>,
  nodes: number,
  failureRate: number,
): number => {
  const arrivingShare = Math.sqrt(1 - failureRate)
  const additional = Math.max(0, Math.log(nodes / ordinaryNodes)) / fanoutOf(settings)
  return Math.round((settings.rumorRepeats + additional) / arrivingShare)
}
