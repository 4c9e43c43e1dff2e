import { type Address, distinct, formatAddress, isSameAddress, type SeedAddress } from '../lib/address.js'
import { pickOne, type Random } from '../lib/random.js'
import type { DigestRow, PeerName, Sender } from '../protocol/message.js'
import type { Context } from '../step.js'
import { outdatedRounds } from '../tuning.js'
import { goneGossipMs } from './forgotten-peers.js'

/**
 * Limits the backoff of a seed that leads to this node itself: 2 s by default. DNS often shows a node only its own address at first; it
 * should find the others soon after they appear.
 */
const maxSelfDoublings = 3

/** A node that knows no live peer asks another seed after this time, without waiting for an answer from the last one. */
const nextSeedMs = 100

/** The first seeds are asked without that delay while each fails at once, as closed ports do. The transport limits new addresses. */
const maxQuickAttempts = 32

/** The backoff limit of a node that may found a cluster, so that it does not miss a seed that has just come up. */
const hurriedBackoffMs = 1000

/** After this much silence a seed is reported, and counts as unused. A shorter silence is normal when nodes start together. */
export const silentSeedMs = 10_000

/** A node repeats its refusal of a key only once a minute. */
const refusalLastsMs = 90_000

/** An address through which this node joins, and what the node found there. */
export interface Seed {
  readonly address: Address
  /** The DNS name that led to the address. */
  readonly name: string | undefined
  readonly isInRange: boolean
  readonly isLocal: boolean
  /** The result of the last attempt. `unreachable`: no connection could be made. `silent`: no other node replied. */
  result: 'member' | 'joining' | 'unreachable' | 'silent' | undefined
  /** The time between the first and the last of the attempts that failed in a row. */
  failingMs: number
  /** Set if the node there does not accept this one. */
  refusal: Refusal | undefined
}

interface Refusal {
  readonly isOtherCluster: boolean
  readonly sinceMs: number
  readonly untilMs: number
}

interface SeedState extends Seed {
  askedMs: number
  /** How many digests in a row the seed did not answer. */
  unanswered: number
  notBeforeMs: number
  /** The member that answered at this address and advertises it as its own. */
  peer: PeerName | undefined
  hasAnswered: boolean
  selfReported: boolean
  /** When the first of the failed attempts began; `undefined` while the seed answers. */
  failingSinceMs: number | undefined
  failureReported: boolean
}

/**
 * The addresses through which this node finds the cluster. The node never stops trying them, so it rejoins after a
 * partition of any length. A seed that does not answer gets an exponential backoff, up to a limit.
 */
export class Seeds {
  /** Whether the node has got its first list. */
  hasList = false
  /** Whether the list comes from service discovery. */
  isDiscovered = false
  /** Since when this node is one of its seeds, on the monotonic clock; `Infinity` if it is not. */
  ownSinceMs = Infinity
  #seeds: readonly SeedState[] = []
  #hasNames = false
  #attempts = 0
  #lastAskedMs = -Infinity
  #lastAsked: Seed | undefined

  /** @param isAliveAt Whether a peer is alive and still has that address. */
  constructor(
    private readonly firstBackoffMs: number,
    private readonly maxBackoffMs: number,
    private readonly isAliveAt: (peer: PeerName, address: Address) => boolean = () => false,
  ) {}

  /** The seeds without this node itself. */
  get others(): readonly Seed[] {
    return this.#seeds
  }

  /** Whether more addresses may appear, because DNS and service discovery show new nodes late. */
  get mayGrow(): boolean {
    return this.isDiscovered || this.#hasNames
  }

  /** Replaces the list. A seed that stays keeps its backoff. */
  replace(addresses: readonly SeedAddress[], nowMs: number): void {
    this.hasList = true
    this.#hasNames = addresses.some(({ name }) => name !== undefined)
    this.ownSinceMs = addresses.some(({ isOwn }) => isOwn) ? Math.min(this.ownSinceMs, nowMs) : Infinity
    this.#seeds = distinct(addresses.filter(({ isOwn }) => isOwn !== true)).map(
      (seed) => this.#find(formatAddress(seed)) ?? untried(seed),
    )
  }

  /** When a node that searches the cluster should ask the next seed, on the monotonic clock. Its first round asks the first one. */
  get nextMs(): number {
    if (this.#attempts === 0) return Infinity
    const dueMs = Math.min(...this.#leadingToNewPeers().map(({ notBeforeMs }) => notBeforeMs))
    const isQuick = this.#attempts < maxQuickAttempts && this.#lastAsked?.result === 'unreachable'
    return Math.max(dueMs, this.#lastAskedMs + (isQuick && dueMs === -Infinity ? 0 : nextSeedMs))
  }

  /** Returns the due seed that was asked least recently. */
  pick(random: Random, nowMs: number): Address | undefined {
    const due = this.#leadingToNewPeers().filter(({ notBeforeMs }) => notBeforeMs <= nowMs)
    const longestMs = Math.min(...due.map(({ askedMs }) => askedMs))
    const longest = due.filter(({ askedMs }) => askedMs === longestMs)
    return pickOne(random, longest)?.address
  }

  /** A digest was sent to a seed. */
  asked(address: string, nowMs: number, isHurried = false): void {
    const seed = this.#find(address)
    if (seed === undefined) return
    const maxBackoffMs = Math.min(this.maxBackoffMs, isHurried ? hurriedBackoffMs : Infinity)
    seed.askedMs = nowMs
    seed.notBeforeMs = nowMs + Math.min(maxBackoffMs, this.firstBackoffMs * 2 ** seed.unanswered)
    seed.unanswered += 1
    this.#attempts += 1
    this.#lastAskedMs = nowMs
    this.#lastAsked = seed
  }

  /** Records that another node replied at a seed's address. A member ends the backoff. A joining node has to be asked again. */
  answered(address: string, sender: Pick<Sender, 'name' | 'address'>, isJoining = false): void {
    const seed = this.#find(address)
    if (seed === undefined) return
    seed.result = isJoining ? 'joining' : 'member'
    seed.hasAnswered = true
    seed.failingSinceMs = undefined
    seed.failingMs = 0
    seed.failureReported = false
    const isOneNode = isSameAddress(sender.address, seed.address)
    if (isOneNode) seed.refusal = undefined
    seed.peer = isOneNode && !isJoining ? sender.name : undefined
    if (isJoining) return
    seed.unanswered = 0
    seed.notBeforeMs = -Infinity
  }

  /**
   * Records that a seed did not answer. Returns true once, when the silence is long enough to report. A node that has joined does not
   * report a seed that never answered, because lists often name more addresses than there are nodes.
   */
  failed(address: string, result: 'unreachable' | 'silent', hasJoined = false): boolean {
    const seed = this.#find(address)
    if (seed === undefined) return false
    recordFailure(seed, result)
    // The node that refused is gone, unless the refusal ended this very attempt, as that of a certificate does.
    const refusedMs = (seed.refusal?.untilMs ?? Infinity) - refusalLastsMs
    if (result === 'unreachable' && refusedMs < seed.askedMs) seed.refusal = undefined
    if (seed.failureReported || seed.refusal !== undefined || seed.failingMs < silentSeedMs) return false
    seed.failureReported = true
    return seed.hasAnswered || !hasJoined
  }

  /** Records that the node at a seed's address refuses this one, or the other way round. */
  refused(address: string, isOtherCluster: boolean, nowMs: number): void {
    const seed = this.#find(address)
    if (seed === undefined) return
    recordFailure(seed, 'silent')
    seed.refusal = { isOtherCluster, sinceMs: seed.refusal?.sinceMs ?? nowMs, untilMs: nowMs + refusalLastsMs }
  }

  /** Records that a seed led to this node itself. Returns true the first time, for a report. */
  recordSelf(address: string): boolean {
    const seed = this.#find(address)
    if (seed === undefined) return false
    const isFirst = !seed.selfReported
    recordFailure(seed, 'silent')
    seed.unanswered = Math.min(seed.unanswered, maxSelfDoublings)
    seed.selfReported = true
    return isFirst
  }

  /** The address of a known live member leads to no new peer. */
  #leadingToNewPeers(): SeedState[] {
    return this.#seeds.filter(({ peer, address }) => peer === undefined || !this.isAliveAt(peer, address))
  }

  #find(address: string): SeedState | undefined {
    return this.#seeds.find((seed) => formatAddress(seed.address) === address)
  }
}

const untried = ({ host, port, name, isInRange = false, isLocal = false }: SeedAddress): SeedState => ({
  address: Object.freeze({ host, port }), // the application sees it in `rounds$`
  name,
  isInRange,
  isLocal,
  result: undefined,
  failingMs: 0,
  refusal: undefined,
  askedMs: -Infinity,
  unanswered: 0,
  notBeforeMs: -Infinity,
  peer: undefined,
  hasAnswered: false,
  selfReported: false,
  failingSinceMs: undefined,
  failureReported: false,
})

/** Only attempts count, not the time that passes. So a pause of this node does not look like the silence of a seed. */
const recordFailure = (seed: SeedState, result: 'unreachable' | 'silent'): void => {
  if (seed.askedMs === -Infinity) return // the exchange was with the peer at that address
  seed.result = result
  seed.failingSinceMs ??= seed.askedMs
  seed.failingMs = seed.askedMs - seed.failingSinceMs
}

/**
 * Whether this node asks other nodes for the peers that its digest does not list.
 *
 * It does not while they still gossip peers that it has forgotten. They would send the same peers with their state in each exchange, and
 * this node would ignore them.
 */
export class DiscoveryPolicy {
  /** Until this time, any node may still gossip a peer that this node evicted. */
  #evictedUntilMs = -Infinity
  /** Nodes that gossip peers which should be forgotten by now, and until when they are expected to do so. */
  readonly #outdatedUntilMs = new Map<PeerName, number>()

  /** @param isAt Whether the named peer listens at the given address. */
  constructor(
    private readonly context: Context,
    private readonly isAt: (name: PeerName, address: Address) => boolean,
  ) {}

  /** Whether this node asks for unknown peers at all. `asksPeerAt` excludes single nodes. */
  get asksMostPeers(): boolean {
    return this.context.now.monotonicMs >= this.#evictedUntilMs
  }

  /** Whether this node asks the node at `address` for unknown peers. */
  asksPeerAt(address: Address): boolean {
    const { monotonicMs } = this.context.now
    for (const [name, untilMs] of this.#outdatedUntilMs) {
      if (monotonicMs >= untilMs) this.#outdatedUntilMs.delete(name)
      else if (this.isAt(name, address)) return false
    }
    return this.asksMostPeers
  }

  /** Records that this node forgot a peer early to free capacity. `goneSinceMs` is when the peer failed or left. */
  evicted(goneSinceMs: number): void {
    this.#evictedUntilMs = Math.max(this.#evictedUntilMs, goneSinceMs + goneGossipMs(this.context.settings))
  }

  /** A node gossiped a peer that this node has forgotten. It was suspended, or has a longer `failedGraceMs`. */
  heardForgotten({ status, ageMs }: Pick<DigestRow, 'status' | 'ageMs'>, sender: PeerName): void {
    const { now, settings } = this.context
    const restMs = goneGossipMs(settings) - ageMs
    const forMs = status === 'alive' || restMs <= 0 ? outdatedRounds * settings.roundIntervalMs : restMs
    const untilMs = Math.max(now.monotonicMs + forMs, this.#outdatedUntilMs.get(sender) ?? -Infinity)
    this.#outdatedUntilMs.set(sender, untilMs)
  }

  /** A peer was removed. */
  forget(name: PeerName): void {
    this.#outdatedUntilMs.delete(name)
  }
}
