import { type Address, formatAddress, isSameAddress } from '../lib/address.js'
import type { Instant } from '../lib/clock.js'
import { generationAfter, isFromFarFuture } from '../generation.js'
import type { Delta, DigestRow, Sender } from '../protocol/message.js'
import type { Context } from '../step.js'
import type { NameClaim } from './name-claim.js'
import { sharedAddressMessage } from '../events.js'

/** If the node must raise its generation more often, another process with its name is doing the same. */
const maxRaisesPerMinute = 3
/** For this many heartbeats the node watches a later process at another address. Then it yields to that process, or replaces it. */
const watchedBeats = 12
/** A process that never refuses this node counts as alive if its heartbeat rises during this many watches. */
const maxWatches = 5

interface Watch {
  readonly generation: number
  sinceMs: number
  heartbeat: number
  lastRiseMs: number
  /** `undefined` while the process is known from digest rows only. */
  address: Address | undefined
  /** The number of earlier watches in which its heartbeat rose. */
  readonly risen: number
}

/**
 * Handles gossip about this node's own name.
 *
 * Usually peers repeat what this node sent. Anything newer comes from an earlier process whose clock was ahead, or from a
 * live process with the same name. The node replaces an earlier process by raising its generation. It yields to a live
 * one.
 *
 * A probe distinguishes the two: a process that holds the name refuses it. An ordinary answer is no reason to yield, because it comes
 * from a process without an established claim, which may stop at this node's refusal. A rising heartbeat is no proof either, because
 * the last heartbeats of an ended process may arrive late.
 */
export class Identity {
  #raisesMs: number[] = []
  /** The step of the last raise. One message causes at most one. */
  #raisedAt: Instant | undefined
  #watch: Watch | undefined
  #yielded = false

  constructor(
    private readonly context: Context,
    readonly claim: NameClaim,
  ) {}

  /** Another process holds the name and this one must stop. */
  get yielded(): boolean {
    return this.#yielded
  }

  /** Takes a row or delta that carries this node's name. Rows have no address, so a later process in one waits for its delta. */
  heard(state: DigestRow | Delta): void {
    const { own, now } = this.context
    if (own.status === 'left' || isFromFarFuture(state.generation, now.wallMs)) return
    if (state.generation < own.generation) {
      if ('address' in state) this.claim.earlierProcess(state)
      return
    }
    if (state.generation === own.generation) {
      if (this.#exceedsOwnState(state)) this.#raiseAbove(state.generation)
    } else if ('address' in state) this.#laterProcess(state)
    else this.#observe(state)
  }

  /** This node was paused for `byMs`. That time does not count against the watched process. */
  shift(byMs: number, nowMs: number): void {
    if (this.#watch === undefined) return
    for (const when of ['sinceMs', 'lastRiseMs'] as const) {
      this.#watch[when] = Math.min(nowMs, this.#watch[when] + byMs)
    }
  }

  /** A process of this node's name refuses this one. */
  refusedBy(rival: Sender): void {
    if (this.claim.yieldsTo(rival)) this.#yield(rival.address)
  }

  /**
   * Call it with each heartbeat. It decides about the watched process when its time is over, and returns the address to probe
   * until then.
   */
  tick(): Address | undefined {
    const watch = this.#watch
    const { now, settings, own } = this.context
    const watchMs = watchedBeats * settings.heartbeatIntervalMs
    if (watch === undefined || now.monotonicMs - watch.sinceMs < watchMs) return watch?.address
    this.#watch = undefined
    if (watch.generation <= own.generation) return undefined
    const rose = watch.lastRiseMs > watch.sinceMs + watchMs / 2
    if (!rose) this.#raiseAbove(watch.generation)
    else if (watch.risen + 1 >= maxWatches) this.#yield(watch.address)
    else this.#watch = { ...watch, sinceMs: now.monotonicMs, risen: watch.risen + 1 }
    return undefined
  }

  /**
   * Whether a peer claims more for this process than the process has published. The gc version may equal the max version: a peer
   * shows the goal of a resync there.
   */
  #exceedsOwnState(state: DigestRow | Delta): boolean {
    const { own } = this.context
    const claims = Math.max(claimedMax(state), state.gcVersion)
    return state.heartbeat > own.heartbeat || claims > own.maxVersion || state.status === 'left'
  }

  #laterProcess(state: Delta): void {
    if (isSameAddress(state.address, this.context.own.address)) this.#raiseAbove(state.generation)
    else this.#observe(state)
  }

  #observe(state: DigestRow | Delta): void {
    const { generation, heartbeat, status } = state
    const nowMs = this.context.now.monotonicMs
    if (this.#watch !== undefined && this.#watch.generation > generation) return
    if (this.#watch?.generation !== generation) {
      this.#watch = { generation, heartbeat, sinceMs: nowMs, lastRiseMs: nowMs, address: undefined, risen: 0 }
    } else if (heartbeat > this.#watch.heartbeat && status === 'alive') {
      this.#watch.heartbeat = heartbeat
      this.#watch.lastRiseMs = nowMs
    }
    if ('address' in state) this.#watch.address = state.address
  }

  #raiseAbove(generation: number): void {
    const { own, now, random, report } = this.context
    this.#watch = undefined
    if (this.#raisedAt === now) return
    this.#raisesMs = this.#raisesMs.filter((at) => now.monotonicMs - at < 60_000)
    if (this.#raisesMs.length >= maxRaisesPerMinute) {
      // a false claim about this process is a peer's mistake: no other process has this generation
      if (generation > own.generation) this.#yield(own.address)
      return
    }
    this.#raisedAt = now
    this.#raisesMs.push(now.monotonicMs)
    own.reissue(generationAfter(generation, now.wallMs, random), now.monotonicMs)
    const message =
      `another process named ${own.name} looks newer than this one, which takes a later generation: an earlier process whose clock was ahead, ` +
      'or another node that advertises the same address; if it is frequent, look at the clock and at the option "advertise"'
    report({ kind: 'generation-raised', message, peer: own.name, address: formatAddress(own.address) })
  }

  #yield(rival: Address | undefined): void {
    const { own, report, emit } = this.context
    this.#yielded = true
    const where = rival === undefined ? 'another process' : `another process, at ${formatAddress(rival)},`
    const message =
      rival !== undefined && isSameAddress(rival, own.address)
        ? `this node stops: ${sharedAddressMessage(formatAddress(rival))}`
        : `${where} uses the name ${own.name}: this one stops; give each process a name of its own`
    report({ kind: 'name-conflict', message, peer: own.name, address: formatAddress(rival ?? own.address) })
    emit({ kind: 'yielded', message, rival })
  }
}

const claimedMax = (state: DigestRow | Delta): number =>
  'address' in state ? state.senderMaxVersion : state.maxVersion
