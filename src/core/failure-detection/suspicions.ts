import { deltaOf } from '../anti-entropy/scuttle-depth.js'
import type { Dissemination } from '../dissemination/dissemination.js'
import type { Suspicion } from '../evidence/suspicion.js'
import { BoundedMap } from '../lib/bounded-map.js'
import { Backoff } from '../lib/pacing.js'
import type { PeerGroup, PeerTable } from '../membership/peer-table.js'
import { unreachedHeartbeat } from '../membership/phi-of-peer.js'
import type { PeerName, RumorMessage, Sender, SuspicionReport } from '../protocol/message.js'
import { type PeerState, senderOf } from '../state/peer-state.js'
import type { Replica } from '../state/replica.js'
import type { Channel, Context } from '../step.js'
import {
  maxBackoffRounds,
  maxBackoffs,
  maxChannels,
  maxHeartbeatsAhead,
  maxReporters,
  minBackoffRounds,
  minProbingMs,
  recentRefutationRounds,
  refutationPushes,
  repeatRoundTrips,
  timeToRefute,
  unconfirmedFactor,
  unreachableQuorum,
} from '../tuning.js'

/**
 * Spreads suspicions and refutations (SWIM, section 4.2).
 *
 * A node that cannot reach a peer pushes a suspicion to all nodes. Nodes that cannot reach the peer either confirm it. The peer refutes it
 * with a higher heartbeat, which has the role of SWIM's incarnation number.
 */
export class Suspicions {
  /** When this node last saw a peer refute a suspicion, on the monotonic clock. */
  lastRefutationMs = -Infinity
  /** The newest connection that each of these peers opened to this node. */
  readonly #channels = new BoundedMap<PeerName, Channel>(maxChannels)
  /** The last suspicion that this node refuted. */
  #refuted = { heartbeat: 0, atMs: -Infinity }
  #repeatedMs = -Infinity

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    private readonly dissemination: Dissemination,
    private readonly backoff: SuspicionBackoff,
  ) {}

  /** Handles a suspicion from another node. If it is refuted, the sender gets the refutation: it may have missed the push. */
  receive(report: SuspicionReport, channel: Channel): void {
    const { name, generation, heartbeat } = report
    const suspect = this.peers.stateOf(name)
    if (suspect?.status !== 'alive' || suspect.generation !== generation) return
    if (heartbeat >= Number.MAX_SAFE_INTEGER || heartbeat - suspect.heartbeat > maxHeartbeatsAhead) return
    if (suspect === this.context.own) this.#refute(heartbeat)
    if (heartbeat < suspect.heartbeat) return this.#replyWithRefutation(suspect, channel)
    const replica = this.peers.get(name)
    if (replica !== undefined) this.#merge(replica, report)
  }

  /**
   * Reports that this node cannot reach a peer. If the peer is already suspected, this is a confirmation.
   *
   * @param unreachableFrom Helpers that could not connect to the peer.
   */
  report(replica: Replica, unreachableFrom: readonly PeerName[] = []): void {
    const { name } = this.context.own
    const isUnreachable = (replica.failedProbes?.unreachable ?? 0) > 0
    this.#merge(replica, {
      heartbeat: replica.suspicion?.heartbeat ?? unreachedHeartbeat(this.context, replica),
      unansweredBy: isUnreachable ? [] : [name],
      unreachableFrom: isUnreachable ? [name, ...unreachableFrom] : unreachableFrom,
    })
  }

  /** Pushes the open suspicions again. If this node has missed a refutation, a receiver replies with it. */
  repeat(replicas: readonly Replica[]): void {
    const { now, roundTrips } = this.context
    if (now.monotonicMs - this.#repeatedMs < repeatRoundTrips * roundTrips.medianMs) return
    this.#repeatedMs = now.monotonicMs
    for (const replica of replicas) {
      if (replica.status === 'alive' && replica.suspicion !== undefined) this.dissemination.repeatStatus(replica)
    }
  }

  /** Passes on the refutation of a suspected or failed peer. */
  refuted(replica: Replica): void {
    this.lastRefutationMs = this.context.now.monotonicMs
    this.dissemination.spreadStatus(replica)
    this.backoff.begin(replica.name, this.context.now.monotonicMs)
  }

  /** Remembers a connection that a peer opened. Behind a firewall or a dead proxy, it is the only way to notify that peer. */
  heard({ name, generation }: Sender, channel: Channel): void {
    // The peer may still be unknown. Copying the channel releases the message that came with it.
    this.#channels.set(name, { from: channel.from, reply: channel.reply })
    const replica = this.peers.get(name)
    if (replica?.generation === generation) this.notifySuspect(replica, channel)
  }

  /** Sends a suspected or failed peer the suspicion that it has to refute (Lifeguard's buddy system). */
  notifySuspect({ name, generation, suspicion }: Replica, channel: Channel): void {
    if (suspicion === undefined) return
    const { sizes } = this.context
    const { heartbeat, unansweredBy, unreachableFrom } = suspicion
    const report = { name, generation, heartbeat, unansweredBy, unreachableFrom }
    this.#reply(channel, { deltas: [], suspicions: [report] }, sizes.suspicions + sizes.suspicion(report))
  }

  #merge(replica: Replica, report: Omit<SuspicionReport, 'name' | 'generation'>): void {
    const isFirst = replica.suspicion === undefined
    if (!replica.suspect(report, this.context.now.monotonicMs)) return
    this.dissemination.spreadStatus(replica)
    const channel = this.#channels.get(replica.name)
    if (isFirst && channel !== undefined) this.notifySuspect(replica, channel)
  }

  /** Raises this node's heartbeat above the one in a suspicion, and pushes it. */
  #refute(heartbeat: number): void {
    const { own, now, settings, emit } = this.context
    const isBeingPushed = now.monotonicMs - this.#refuted.atMs < refutationPushes * settings.rumorDelayMs
    if (isBeingPushed && heartbeat <= this.#refuted.heartbeat) return
    this.#refuted = { heartbeat, atMs: now.monotonicMs }
    if (own.heartbeat <= heartbeat) {
      own.heartbeat = heartbeat + 1
      emit({ kind: 'heartbeat', heartbeat: { generation: own.generation, heartbeat: own.heartbeat } })
    }
    this.dissemination.refute()
  }

  /** A delta without entries carries the heartbeat. During a resync the copy is outdated and must not be sent. */
  #replyWithRefutation(suspect: PeerState, channel: Channel): void {
    if (suspect.resync !== undefined) return
    const { now, sizes } = this.context
    const delta = deltaOf(suspect, suspect.maxVersion, suspect.maxVersion, [], now.monotonicMs)
    this.#reply(channel, { deltas: [delta] }, sizes.deltaHeader(suspect))
  }

  /** Sends nothing if the message would be too large. */
  #reply(channel: Channel, content: Pick<RumorMessage, 'deltas' | 'suspicions'>, bytes: number): void {
    const { own, settings, sizes, emit } = this.context
    const { cluster, maxMessageBytes } = settings
    const sender = senderOf(own)
    if (sizes.envelope(cluster, sender, '') + bytes > maxMessageBytes) return
    emit({ kind: 'reply', channel, message: { type: 'rumor', cluster, sender, ...content } })
  }
}

// `live` contains the suspect and not this node. So its size is the number of nodes that could report the suspect.

/** Whether enough nodes cannot connect to the suspect to rule out a pause. */
const isCrash = (live: PeerGroup, { unreachableFrom }: Suspicion): boolean =>
  unreachableFrom.length >= Math.min(unreachableQuorum, live.size)

const expectedReporters = (live: PeerGroup): number => Math.min(maxReporters, live.size)

/** Whether the suspicion needs no further confirmations. */
export const isConfirmed = (live: PeerGroup, suspicion: Suspicion): boolean =>
  isCrash(live, suspicion) || suspicion.reporters >= expectedReporters(live)

/** Whether a second node reports the suspicion. True if there is no second node. */
export const isShared = (live: PeerGroup, { reporters }: Suspicion): boolean => reporters >= Math.min(2, live.size)

/**
 * When a suspicion expires, on the monotonic clock. Each confirmation shortens the timeout (Lifeguard, section IV.B).
 *
 * The short timeout for crashes does not apply soon after a refutation. A refutation suggests that the network causes false
 * suspicions. When there are many, refutations spread more slowly.
 */
export const suspicionExpiresMs = (
  context: Context,
  live: PeerGroup,
  suspicion: Suspicion,
  lastRefutationMs: number,
): number => {
  const { roundIntervalMs, pauseToleranceMs } = context.settings
  if (isCrash(live, suspicion)) {
    const isRecent = suspicion.sinceMs - lastRefutationMs < recentRefutationRounds * roundIntervalMs
    const time = isRecent ? timeToRefute.crashAfterRefutation : timeToRefute.crash
    return suspicion.unreachableSinceMs + Math.max(time.rounds * roundIntervalMs, travelMs(context, time))
  }
  const confirmed = isConfirmed(live, suspicion) ? 1 : Math.log(suspicion.reporters) / Math.log(expectedReporters(live))
  const factor = unconfirmedFactor - (unconfirmedFactor - 1) * confirmed
  return suspicion.sinceMs + factor * Math.max(pauseToleranceMs - minProbingMs, travelMs(context, timeToRefute.pause))
}

/** The time that a suspicion and its refutation may need on this network. */
const travelMs = (
  { settings, roundTrips }: Context,
  time: { readonly roundTrips: number; readonly pushes: number },
): number => Math.max(time.roundTrips * roundTrips.medianMs, time.pushes * settings.rumorDelayMs)

/**
 * Tracks peers that failed a probe but proved to be alive, as happens when a link is cut. For a while their failed probes
 * do not count, unless their heartbeats stop too. Each false alarm costs several nodes a probe, so the backoff doubles
 * until the peer answers this node again.
 */
export class SuspicionBackoff {
  readonly #backoffs = new BoundedMap<PeerName, Backoff>(maxBackoffs)

  constructor(private readonly roundIntervalMs: number) {}

  isActive(name: PeerName, nowMs: number): boolean {
    return this.#backoffs.get(name)?.isActive(nowMs) === true
  }

  /** Starts or extends the backoff of a peer that failed a probe but is alive. */
  begin(name: PeerName, nowMs: number): void {
    if (this.isActive(name, nowMs)) return
    const { roundIntervalMs } = this
    const backoff =
      this.#backoffs.get(name) ?? new Backoff(minBackoffRounds * roundIntervalMs, maxBackoffRounds * roundIntervalMs)
    backoff.failed(nowMs)
    this.#backoffs.set(name, backoff)
  }

  /** Ends the backoff, because the peer answered this node. */
  end(name: PeerName): void {
    this.#backoffs.delete(name)
  }
}
