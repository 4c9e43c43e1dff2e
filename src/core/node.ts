import type { Failure } from './events.js'
import type { Address } from './lib/address.js'
import { type Instant, SuspendedTime } from './lib/clock.js'
import type { Json } from './lib/json.js'
import type { WriteThrottle } from './flow-control/write-throttle.js'
import { expireDue } from './membership/replica-updates.js'
import type { PeerTable } from './membership/peer-table.js'
import { phiOf } from './membership/phi-of-peer.js'
import type { PeerName } from './protocol/message.js'
import { makeParts, type NodeIdentity, type Parts } from './parts.js'
import { Observer } from './observer/observer.js'
import { askNextSeed, beat, startRound } from './periodic.js'
import { receiveMessage } from './receive.js'
import { drainingKey, isMemberKey } from './state/member-entries.js'
import type { OwnPeer } from './state/own-peer.js'
import { StatsCollector } from './stats.js'
import type { Command, Effect, Environment, Input, StateMachine } from './step.js'

/**
 * Whether an input comes from a call of the application, which may write more before it returns. Rumors wait for the next input, so a value
 * that is overwritten in the same call is never sent.
 */
const isFromApplication = ({ kind }: Input): boolean => kind === 'command' || kind === 'sample' || kind === 'reported'

const changesPeers = (effect: Effect): boolean =>
  effect.kind === 'peers' ||
  effect.kind === 'membership' ||
  (effect.kind === 'update' && isMemberKey(effect.update.key))

/**
 * A node as a deterministic state machine.
 *
 * Inputs carry the time, and the environment provides random numbers. Effects say what to send and what to tell the application. The same
 * inputs always give the same effects.
 */
export class GossipNode implements StateMachine {
  /** This node's own state. */
  readonly own: OwnPeer
  /** The state of all peers. */
  readonly peers: PeerTable
  /** The application's writes, published or waiting. */
  readonly writes: WriteThrottle
  /** The last failure of each peer. */
  readonly lastFailures: ReadonlyMap<PeerName, Failure>
  readonly stats: StatsCollector
  readonly #parts: Parts
  readonly #observer: Observer | undefined
  readonly #suspendedTime: SuspendedTime
  #effects: Effect[] = []
  /** Whether this step changed the peers, their addresses or their roles. */
  #havePeersChanged = false

  constructor(environment: Environment, identity: NodeIdentity, now: Instant) {
    const parts = makeParts(environment, identity, now, (effect) => {
      if (changesPeers(effect)) this.#havePeersChanged = true
      if (effect.kind !== 'peers') this.#effects.push(effect)
    })
    this.#parts = parts
    this.own = parts.own
    this.peers = parts.peers
    this.writes = parts.writes
    this.lastFailures = parts.context.lastFailures
    this.stats = new StatsCollector(parts)
    this.#observer = environment.settings.isObserver ? new Observer(parts, identity) : undefined
    this.#suspendedTime = new SuspendedTime(now)
  }

  get name(): PeerName {
    return this.own.name
  }

  get address(): Address {
    return this.own.address
  }

  /** Whether this node only watches the cluster. */
  get isObserver(): boolean {
    return this.#observer !== undefined
  }

  /** Whether this node has found the cluster and holds its state, or has founded one: see `Joining`. */
  get hasJoined(): boolean {
    return this.#observer?.hasView ?? this.#parts.joining.hasJoined
  }

  /** Whether this node waits for the answer of a process that may have its name. */
  get isNameContested(): boolean {
    return this.#parts.claim.isContested
  }

  /** Whether this node has woken from a long pause, and has not refreshed its view yet. */
  isViewStale(now: Instant): boolean {
    return this.#parts.waking.isStale(now.monotonicMs, this.#suspendedTime.since(now))
  }

  /** How long a reply of a peer may take, by the measured round-trip times. */
  get replyTimeoutMs(): number {
    return this.#parts.context.roundTrips.timeoutMs
  }

  /** Handles one input and returns its effects. */
  step(input: Input, now: Instant): readonly Effect[] {
    const { context, identity, claim, localHealth, deadlines, evaluations, dissemination, exchange, joining, waking } =
      this.#parts
    context.now = now
    if (input.kind === 'command' && input.command.kind === 'drain') context.emit({ kind: 'draining' })
    if (this.#observer !== undefined) this.#observer.handle(input)
    else if (!identity.yielded) {
      const suspendedMs = this.#suspendedTime.take(now)
      if (suspendedMs > 0) this.writes.shortenLeases(suspendedMs)
      waking.noticePause(suspendedMs)
      localHealth.noticePause(input.kind, evaluations.nextMs)
      expireDue(context, this.peers, deadlines, this.writes)
      this.#handle(input)
      askNextSeed(this.#parts)
      if (claim.tryTakeOver()) startRound(this.#parts) // the peers learn of this generation at once
      evaluations.follow(input.kind === 'evaluation')
      this.writes.publishDue()
      if (!isFromApplication(input)) exchange.pulls.send()
      if (!isFromApplication(input) && !this.#isSilent) dissemination.push()
      if (input.kind === 'sample') context.emit({ kind: 'phi', phis: this.phis() })
      if (exchange.lastCompleted > 0 && !this.#isSilent) claim.establish()
      joining.update()
      waking.noticeRefresh()
    }
    const effects = this.#effects
    if (this.#havePeersChanged) effects.push({ kind: 'peers' })
    this.#effects = []
    this.#havePeersChanged = false
    return effects
  }

  /** This node's own value of a key. Expiry accounts for a suspension of the machine since the last step. */
  ownValue(key: string, now: Instant): Json | undefined {
    return this.writes.value(key, now.monotonicMs + this.#suspendedTime.since(now))
  }

  /** When the node needs a `wake` input, on the monotonic clock. */
  get nextWakeMs(): number {
    const { claim, deadlines, dissemination, exchange, seeds, joining } = this.#parts
    if (this.isObserver) return deadlines.nextMs
    const joinMs = Math.min(joining.nextMs, joining.isSearching ? seeds.nextMs : Infinity)
    const pushMs = this.#isSilent ? Infinity : dissemination.nextPushMs
    return Math.min(deadlines.nextMs, pushMs, exchange.pulls.nextMs, this.writes.nextMs, joinMs, claim.nextMs)
  }

  /** When the failure detector needs an `evaluation` input, on the monotonic clock. */
  get nextEvaluationMs(): number {
    return this.isObserver ? Infinity : this.#parts.evaluations.nextMs
  }

  /** Phi of each live peer, at the time of the last step. */
  phis(): ReadonlyMap<PeerName, number> {
    return new Map([...this.peers.live].map((replica) => [replica.name, phiOf(this.#parts.context, replica)]))
  }

  /** Whether this node must not tell the cluster about itself yet. */
  get #isSilent(): boolean {
    return this.#parts.claim.isContested || this.#parts.joining.isFetching
  }

  #handle(input: Input): void {
    const { context, claim, addressChanges, reachability, detector } = this.#parts
    switch (input.kind) {
      case 'round':
        return startRound(this.#parts)
      case 'heartbeat':
        this.stats.heartbeat()
        return beat(this.#parts)
      case 'evaluation':
        return addressChanges.search()
      case 'wake':
      case 'sample':
        return
      case 'command':
        return this.#command(input.command)
      case 'moved':
        addressChanges.moveTo(input.address)
        return startRound(this.#parts)
      case 'seeds':
        this.#parts.seeds.replace(input.seeds, context.now.monotonicMs)
        if (this.peers.live.size === 0) startRound(this.#parts)
        return
      case 'suspected':
        return this.#probe(input.peer)
      case 'message':
        return receiveMessage(this.#parts, input.message, input.channel)
      case 'undecodable':
        reachability.handleUndecodable(input.error, input.channel)
        return this.#parts.gate.refuse(input.error, input.channel)
      case 'unreachable':
        claim.vacant(input.address)
        return reachability.failed(input.address, input.detail)
      case 'disconnected':
        return detector.disconnected(input.address)
      case 'unsent':
        return reachability.unsent(input.address, input.detail)
      case 'dropped': {
        const { address, detail, about } = input
        return context.report({ kind: 'transport', message: `${address}: ${detail}`, address }, about)
      }
      case 'reported':
        context.report(input.diagnostic)
    }
  }

  #probe(peer: PeerName): void {
    const replica = this.peers.get(peer)
    if (replica !== undefined) this.#parts.detector.probe(replica)
  }

  #command(command: Command): void {
    const { now, sizes } = this.#parts.context
    switch (command.kind) {
      case 'set': {
        const { key, value, expiresInMs, bytes = sizes.entry(key, value) } = command
        const deadlineMs = now.monotonicMs + expiresInMs
        return this.writes.write({ key, value, deadlineMs, bytes })
      }
      case 'delete': {
        const { key } = command
        return this.writes.write({ key, value: undefined, deadlineMs: Infinity, bytes: sizes.entry(key, null) })
      }
      case 'drain': {
        const bytes = sizes.entry(drainingKey, true)
        return this.writes.writeAtOnce({ key: drainingKey, value: true, deadlineMs: Infinity, bytes })
      }
      case 'leave':
        return this.#leave()
    }
  }

  /** Publishes everything at once, because the node stops after this. */
  #leave(): void {
    const { context, claim, dissemination, exchange } = this.#parts
    if (claim.isContested) return // the peers do not know this generation, and another process may be using the name
    const { now, settings } = context
    this.writes.flush()
    dissemination.flush()
    this.own.leave(now.monotonicMs)
    const { lastInitiator } = exchange // the last initiator knows this node, even if this node has not added it as a peer
    dissemination.goodbye(settings.goodbyeFanout, lastInitiator === undefined ? [] : [lastInitiator])
  }
}
