import { type Address, distinct, formatAddress, isSameAddress, type SeedAddress } from '../lib/address.js'
import { pickOne, type Random } from '../lib/random.js'
import type { DigestRow, PeerName, Sender } from '../protocol/message.js'
import type { Context } from '../step.js'
import { outdatedRounds } from '../tuning.js'

/**
 * Limits the backoff of a seed that leads to this node itself: 2 s by default. DNS often shows a node only its own address at first; it
 * should find the others soon after they appear.
 */
const maxSelfDoublings = 3

/** A node that knows no live peer asks another seed after this time, without waiting for an answer from the last one. */
const nextSeedMs = 100

/** A seed is reported after this much silence. A shorter silence is normal when nodes start together. */
const reportedAfterMs = 10_000

interface Seed {
  readonly address: Address
  readonly isInRange: boolean
  askedMs: number
  /** How many digests in a row the seed did not answer. */
  unanswered: number
  notBeforeMs: number
  /** The peer that answered at this address and advertises it as its own. */
  peer: PeerName | undefined
  /** Whether the last attempt reached no other node. */
  foundNobody: boolean
  selfReported: boolean
  /** When the seed stopped answering; `undefined` while it answers. */
  silentSinceMs: number | undefined
  failureReported: boolean
}

/**
 * The addresses through which this node finds the cluster. The node never stops trying them, so it rejoins after a
 * partition of any length. A seed that does not answer gets an exponential backoff, up to a limit.
 */
export class Seeds {
  #seeds: readonly Seed[] = []
  #hasList = false

  /** @param isAliveAt Whether a peer is alive and still has that address. */
  constructor(
    addresses: readonly SeedAddress[] | undefined,
    private readonly firstBackoffMs: number,
    private readonly maxBackoffMs: number,
    private readonly isAliveAt: (peer: PeerName, address: Address) => boolean = () => false,
  ) {
    if (addresses !== undefined) this.replace(addresses)
  }

  get addresses(): readonly Address[] {
    return this.#seeds.map(({ address }) => address)
  }

  /** Replaces the list. A seed that stays keeps its backoff. */
  replace(addresses: readonly SeedAddress[]): void {
    this.#hasList = true
    this.#seeds = distinct(addresses).map(
      ({ isInRange = false, ...address }: SeedAddress) =>
        this.#find(formatAddress(address)) ?? {
          address: Object.freeze(address), // the application sees it in `rounds$`
          isInRange,
          askedMs: -Infinity,
          unanswered: 0,
          notBeforeMs: -Infinity,
          peer: undefined,
          foundNobody: false,
          selfReported: false,
          silentSinceMs: undefined,
          failureReported: false,
        },
    )
  }

  /** Whether each seed has been tried and led to no other node. True for an empty list. */
  get noneAnswers(): boolean {
    return this.#hasList && this.#seeds.every(({ foundNobody }) => foundNobody)
  }

  /** When a node that knows no live peer should ask the next seed, on the monotonic clock. Its first round asks the first one. */
  get nextMs(): number {
    const dueMs = Math.min(...this.#seeds.map(({ notBeforeMs }) => notBeforeMs))
    const lastMs = Math.max(...this.#seeds.map(({ askedMs }) => askedMs))
    return lastMs === -Infinity ? Infinity : Math.max(dueMs, lastMs + nextSeedMs)
  }

  /**
   * Returns the due seed that was asked least recently. The address of a known live peer is never due, because it leads
   * to no new peer.
   */
  pick(random: Random, nowMs: number): Address | undefined {
    const due = this.#seeds.filter(
      ({ notBeforeMs, peer, address }) =>
        notBeforeMs <= nowMs && (peer === undefined || !this.isAliveAt(peer, address)),
    )
    const longestMs = Math.min(...due.map(({ askedMs }) => askedMs))
    const longest = due.filter(({ askedMs }) => askedMs === longestMs)
    return pickOne(random, longest)?.address
  }

  /** A digest was sent to a seed. */
  asked(address: string, nowMs: number): void {
    const seed = this.#find(address)
    if (seed === undefined) return
    seed.askedMs = nowMs
    seed.notBeforeMs = nowMs + Math.min(this.maxBackoffMs, this.firstBackoffMs * 2 ** seed.unanswered)
    seed.unanswered += 1
  }

  /** Records that another node answered at a seed's address, and ends the seed's backoff. */
  answered(address: string, sender: Pick<Sender, 'name' | 'address'>): void {
    const seed = this.#find(address)
    if (seed === undefined) return
    seed.unanswered = 0
    seed.notBeforeMs = -Infinity
    seed.peer = isSameAddress(sender.address, seed.address) ? sender.name : undefined
    seed.foundNobody = false
    seed.silentSinceMs = undefined
    seed.failureReported = false
  }

  /** Records that a seed did not answer. Returns true once, when the silence is long enough to report. */
  failed(address: string, hasPeers = false): boolean {
    const seed = this.#find(address)
    if (seed === undefined) return false
    seed.foundNobody = true
    if (seed.isInRange && hasPeers) return false // an unused port
    seed.silentSinceMs ??= seed.askedMs
    if (seed.failureReported || seed.askedMs - seed.silentSinceMs < reportedAfterMs) return false
    seed.failureReported = true
    return true
  }

  /** Records that a seed led to this node itself. Returns true the first time, for a report. */
  recordSelf(address: string): boolean {
    const seed = this.#find(address)
    if (seed === undefined) return false
    const isFirst = !seed.selfReported
    seed.foundNobody = true
    seed.unanswered = Math.min(seed.unanswered, maxSelfDoublings)
    seed.selfReported = true
    return isFirst
  }

  #find(address: string): Seed | undefined {
    return this.#seeds.find((seed) => formatAddress(seed.address) === address)
  }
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
    this.#evictedUntilMs = Math.max(this.#evictedUntilMs, goneSinceMs + this.context.settings.failedGraceMs / 2)
  }

  /** A node gossiped a peer that this node has forgotten. It was suspended, or has a longer `failedGraceMs`. */
  heardForgotten({ status, ageMs }: Pick<DigestRow, 'status' | 'ageMs'>, sender: PeerName): void {
    const { now, settings } = this.context
    const { failedGraceMs, roundIntervalMs } = settings
    const restMs = failedGraceMs / 2 - ageMs
    const forMs = status === 'alive' || restMs <= 0 ? outdatedRounds * roundIntervalMs : restMs
    const untilMs = Math.max(now.monotonicMs + forMs, this.#outdatedUntilMs.get(sender) ?? -Infinity)
    this.#outdatedUntilMs.set(sender, untilMs)
  }

  /** A peer was removed. */
  forget(name: PeerName): void {
    this.#outdatedUntilMs.delete(name)
  }
}
