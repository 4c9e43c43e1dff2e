import { packDelta } from '../anti-entropy/scuttle-depth.js'
import { Congestion } from '../flow-control/congestion.js'
import type { WriteThrottle } from '../flow-control/write-throttle.js'
import type { Generation } from '../generation.js'
import { Backoff } from '../lib/pacing.js'
import type { Delta, PeerName, PullMessage, RumorMessage } from '../protocol/message.js'
import { senderOf } from '../state/peer-state.js'
import type { Replica } from '../state/replica.js'
import type { Context } from '../step.js'
import { initialWindowBytes, maxLastPushes } from '../tuning.js'

/** What this node has sent to one peer to which it pushes its writes. */
interface Target {
  readonly generation: Generation
  /** The peer was sent the writes up to this version. */
  sentVersion: number
  /** What is left of the window of its last pull. */
  creditBytes: number
  /** Paces the announcements while the credit does not suffice. */
  readonly announcements: Backoff
  readonly congestion: Congestion
}

/** A message with one delta of this node, and the end and the size of that delta. */
interface Push {
  readonly message: RumorMessage
  readonly toVersion: number
  readonly bytes: number
}

/**
 * Pushes this node's own writes, each once to each target: the eager push of Plumtree (Leitão, Pereira and Rodrigues 2007).
 *
 * - The first write goes out as soon as the application returns to the event loop. Further ones are collected for `rumorDelayMs`.
 * - A target gets writes up to the window of its last pull. Beyond that it gets an announcement, and its pull confirms what has
 *   arrived. So little waits in the network, and a target that does not read costs no memory.
 * - Announcements follow the last push. A target that has missed a push notices the gap, and pulls.
 * - After a recent loss each push is sent twice, and announcements do not back off, because a repair takes longer than a push.
 * - The application's writes wait only if all targets are congested. A slow peer does not delay the others.
 */
export class Pushes {
  #targets = new Map<PeerName, Target>()
  #generation: Generation
  #version = 0
  #repeatsLeft = 0
  #notBeforeMs = -Infinity

  constructor(
    private readonly context: Context,
    private readonly writes: WriteThrottle,
  ) {
    this.#generation = context.own.generation
  }

  /** When the next push is due; `Infinity` for never. */
  get nextMs(): number {
    const { own, settings } = this.context
    if (settings.rumorFanout === 0 || own.status === 'left') return Infinity
    return this.hasNewWrites || this.#repeatsLeft > 0 ? this.#notBeforeMs : Infinity
  }

  /** The max version at the last push; 0 before the first of this generation. */
  get pushedVersion(): number {
    return this.context.own.generation === this.#generation ? this.#version : 0
  }

  /** Whether the own map has changed since the last push. */
  get hasNewWrites(): boolean {
    return this.context.own.maxVersion > this.pushedVersion
  }

  /** Pushes the new writes to these peers, or else repeats the announcement of the last ones, `repeats` times in all. */
  push(peers: readonly Replica[], repeats: number): void {
    const { own, now, settings } = this.context
    this.#repeatsLeft = this.hasNewWrites ? repeats : this.#repeatsLeft - 1
    if (peers.length === 0) this.#repeatsLeft = 0
    this.#notBeforeMs = now.monotonicMs + settings.rumorDelayMs
    this.#follow(peers)
    // Most targets lack the same writes. They get the same message, so that it is packed and encoded once.
    const pushes = new Map<number, Push | undefined>()
    const pushSince = (version: number): Push | undefined => {
      if (!pushes.has(version)) pushes.set(version, this.#pack(version))
      return pushes.get(version)
    }
    for (const peer of peers) this.#pushTo(peer, this.#targets.get(peer.name) as Target, pushSince)
    this.#version = own.maxVersion
    this.#throttle()
  }

  /** Sends these peers what they lack, whatever their credit, because this node leaves and cannot answer pulls. */
  flush(peers: readonly Replica[]): void {
    const { own } = this.context
    this.#follow(peers)
    for (const peer of peers) {
      let { sentVersion } = this.#targets.get(peer.name) as Target
      for (let i = 0; i < maxLastPushes && sentVersion < own.maxVersion; i++) {
        const push = this.#pack(sentVersion)
        if (push === undefined) break
        this.#send(peer, push)
        sentVersion = push.toVersion
      }
    }
  }

  /** A peer has pulled, and these deltas are the answer. */
  pulled({ sender, windowBytes }: PullMessage, deltas: readonly Delta[]): void {
    const { own, now } = this.context
    const target = this.#targets.get(sender.name)
    const delta = deltas.find(({ name }) => name === own.name)
    if (target?.generation !== sender.generation || delta?.generation !== this.#generation) return
    const isCut = delta.toVersion < delta.senderMaxVersion
    target.sentVersion = Math.max(target.sentVersion, delta.toVersion)
    target.creditBytes = isCut ? 0 : delta.entries.reduce((bytes, entry) => bytes - entry.bytes, windowBytes)
    target.congestion.pulled(delta.entries.length, isCut, now.monotonicMs)
    // After a cut answer the peer pulls again, and needs no announcement.
    if (isCut) target.announcements.failed(now.monotonicMs)
    else target.announcements.succeeded()
    this.#throttle()
  }

  /** Makes these peers the targets. A new one is assumed to have the writes of the last push, and pulls them otherwise. */
  #follow(peers: readonly Replica[]): void {
    const { own, settings } = this.context
    if (own.generation !== this.#generation) {
      this.#generation = own.generation
      this.#version = 0
      this.#targets.clear()
    }
    const isTarget = ({ name, generation }: Replica): boolean => this.#targets.get(name)?.generation === generation
    if (peers.length === this.#targets.size && peers.every(isTarget)) return
    const create = ({ generation }: Replica): Target => ({
      generation,
      sentVersion: this.#version,
      creditBytes: initialWindowBytes,
      announcements: new Backoff(settings.rumorDelayMs, settings.roundIntervalMs),
      congestion: new Congestion(settings),
    })
    const targetOf = (peer: Replica): Target =>
      isTarget(peer) ? (this.#targets.get(peer.name) as Target) : create(peer)
    this.#targets = new Map(peers.map((peer) => [peer.name, targetOf(peer)]))
  }

  #pushTo(peer: Replica, target: Target, pushSince: (version: number) => Push | undefined): void {
    const { own, now, recentLoss } = this.context
    const { maxVersion } = own
    const isBehind = target.sentVersion < maxVersion
    if (isBehind && target.announcements.isActive(now.monotonicMs)) return
    const isLossy = recentLoss.needsRedundancy(now.monotonicMs)
    const writes = isBehind ? pushSince(target.sentVersion) : undefined
    const fits = writes?.toVersion === maxVersion && writes.bytes <= target.creditBytes
    if (fits) {
      target.sentVersion = maxVersion
      target.creditBytes -= writes.bytes
    } else if (isBehind && !isLossy) target.announcements.failed(now.monotonicMs)
    const push = fits ? writes : (pushSince(maxVersion) as Push)
    this.#send(peer, push)
    if (isLossy) this.#send(peer, push)
  }

  /** Packs the writes after a version, as far as they fit into a message. Without writes it is an announcement. */
  #pack(fromVersion: number): Push | undefined {
    const { own, settings, sizes, now } = this.context
    const { cluster, maxMessageBytes } = settings
    const sender = senderOf(own)
    const budget = maxMessageBytes - sizes.envelope(cluster, sender, '')
    const packed = packDelta({ peer: own, fromVersion, isWholeMap: false }, budget, sizes, now.monotonicMs)
    if (packed === undefined) return undefined
    const { delta, bytes } = packed
    return { message: { type: 'rumor', cluster, sender, deltas: [delta] }, toVersion: delta.toVersion, bytes }
  }

  #send(peer: Replica, { message }: Push): void {
    const receiver = senderOf(peer)
    this.context.emit({ kind: 'send', to: receiver.address, receiver, message })
  }

  #throttle(): void {
    let [untilMs, writesPerSecond] = [this.#targets.size === 0 ? -Infinity : Infinity, 0]
    for (const { congestion } of this.#targets.values()) {
      untilMs = Math.min(untilMs, congestion.untilMs)
      writesPerSecond = Math.max(writesPerSecond, congestion.writesPerSecond)
    }
    this.writes.throttle(untilMs, writesPerSecond)
  }
}
