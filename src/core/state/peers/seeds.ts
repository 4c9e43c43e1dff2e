import { type Address, distinct, formatAddress, isSameAddress, type SeedAddress } from '../../lib/address.js'
import { Backoff } from '../../lib/pacing.js'
import { pickOne, type Random } from '../../lib/random.js'
import type { PeerName, Sender } from '../messages/message.js'

/**
 * The backoff limit of a seed that leads to this node itself. DNS often shows a node only its own address at first; it should find the
 * others soon after they appear.
 */
const selfBackoffMs = 2000

/** The backoff limit of a node that may bootstrap a cluster or has lost its seeds, so that it does not miss a seed that has just come up. */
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
  /** The result of the last attempt. */
  result: 'member' | 'joining' | Failure | undefined
  /** The member that answered there last. */
  member: PeerName | undefined
  /** When the first attempt began that has failed since a member answered; `Infinity` if none has. */
  failingSinceMs: number
  /** When the last attempt began that has failed. Only attempts count, so a pause of this node does not look like silence. */
  failedMs: number
  /** Whether the address has ever led to this node itself. */
  isSelf: boolean
  /** Set if the node there does not accept this one. */
  refusal: Refusal | undefined
}

/** `closed`: the host refused the connection. `unreachable`: it failed in another way. `silent`: no other node replied. */
export type Failure = 'closed' | 'unreachable' | 'silent'

interface Refusal {
  readonly isOtherCluster: boolean
  readonly sinceMs: number
  readonly untilMs: number
}

interface SeedState extends Seed {
  askedMs: number
  readonly backoff: Backoff
  /** The member that answered at this address and advertises it as its own. */
  peer: PeerName | undefined
  hasAnswered: boolean
  failureReported: boolean
}

/**
 * The addresses through which this node finds the cluster. The node never stops trying them, so it rejoins after a
 * partition of any length. A seed that does not answer gets an exponential backoff, up to a limit. All times are awake times.
 */
export class Seeds {
  /** Whether the node has got its first list. */
  hasList = false
  /** Whether the list comes from service discovery. */
  isDiscovered = false
  /** Since when this node is one of its seeds; `Infinity` if it is not. */
  ownSinceMs = Infinity
  /** When this node first reached a node, or itself at its advertised address; `Infinity` if it has not. */
  firstContactMs = Infinity
  /** The seeds whose names have no address yet, as `host:port`. */
  unresolved: readonly string[] = []
  #seeds: readonly SeedState[] = []
  #hasNames = false
  /** The DNS names that stand for several machines. */
  #groupNames = new Set<string | undefined>()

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

  /** Whether the address comes from a registry of running nodes, such as service discovery or a headless service. */
  isListed({ name, isSelf }: Seed): boolean {
    return !isSelf && (this.isDiscovered || this.#groupNames.has(name))
  }

  /** Replaces the list. A seed that stays keeps its backoff. */
  replace(addresses: readonly SeedAddress[], nowMs: number): void {
    this.hasList = true
    this.#hasNames = addresses.some(({ name }) => name !== undefined)
    this.#groupNames = new Set(addresses.filter(({ isOneOfSeveral }) => isOneOfSeveral).map(({ name }) => name))
    this.unresolved = addresses.filter(({ isUnresolved }) => isUnresolved).map(formatAddress)
    this.ownSinceMs = addresses.some(({ isOwn }) => isOwn) ? Math.min(this.ownSinceMs, nowMs) : Infinity
    this.#seeds = distinct(addresses.filter(({ isOwn }) => isOwn !== true)).map(
      (seed) => this.#find(formatAddress(seed)) ?? untried(seed, new Backoff(this.firstBackoffMs, this.maxBackoffMs)),
    )
  }

  /** When the first backoff of a seed ends; `Infinity` if no seed can lead to a new peer. */
  get backoffEndsMs(): number {
    return Math.min(...this.#leadingToNewPeers().map(({ backoff }) => backoff.endsMs))
  }

  /** Returns the due seed that was asked least recently. */
  pick(random: Random, nowMs: number): Address | undefined {
    const due = this.#leadingToNewPeers().filter(({ backoff }) => !backoff.isActive(nowMs))
    const longestMs = Math.min(...due.map(({ askedMs }) => askedMs))
    const longest = due.filter(({ askedMs }) => askedMs === longestMs)
    return pickOne(random, longest)?.address
  }

  /** A digest was sent to a seed. */
  asked(address: string, nowMs: number, isHurried = false): void {
    const seed = this.#find(address)
    if (seed === undefined) return
    seed.askedMs = nowMs
    seed.backoff.failed(nowMs, isHurried ? hurriedBackoffMs : seed.isSelf ? selfBackoffMs : Infinity)
  }

  /** Records that a connection of this node has worked. */
  contacted(nowMs: number): void {
    this.firstContactMs = Math.min(this.firstContactMs, nowMs)
  }

  /** Records that another node replied at a seed's address. A member ends the backoff. A joining node has to be asked again. */
  answered(address: string, sender: Pick<Sender, 'name' | 'address'>, isJoining = false): void {
    const seed = this.#find(address)
    if (seed === undefined) return
    seed.result = isJoining ? 'joining' : 'member'
    seed.hasAnswered = true
    if (seed.askedMs > -Infinity) this.contacted(seed.askedMs)
    const isOneNode = isSameAddress(sender.address, seed.address)
    if (isOneNode) seed.refusal = undefined
    seed.peer = isOneNode && !isJoining ? sender.name : undefined
    // A process that crashes again and again while it joins must not restart the wait of this node.
    if (isJoining) return
    seed.member = sender.name
    seed.failingSinceMs = Infinity
    seed.failureReported = false
    seed.backoff.succeeded()
  }

  /**
   * Records that a seed did not answer. Returns true once, when the silence is long enough to report. A node that has joined does not
   * report a seed that never answered, because lists often name more addresses than there are nodes.
   */
  failed(address: string, result: Failure, hasJoined = false): boolean {
    const seed = this.#find(address)
    if (seed === undefined) return false
    recordFailure(seed, result)
    // The node that refused is gone, unless the refusal ended this very attempt, as that of a certificate does.
    const refusedMs = (seed.refusal?.untilMs ?? Infinity) - refusalLastsMs
    if (result !== 'silent' && refusedMs < seed.askedMs) seed.refusal = undefined
    const isRecent = seed.failedMs - seed.failingSinceMs < silentSeedMs
    if (seed.failureReported || seed.refusal !== undefined || isRecent) return false
    seed.failureReported = true
    return seed.hasAnswered || !hasJoined
  }

  /** Records that the node at a seed's address refuses this one, or the other way round. */
  refused(address: string, isOtherCluster: boolean, nowMs: number): void {
    const seed = this.#find(address)
    if (seed === undefined) return
    recordFailure(seed, 'silent')
    this.contacted(nowMs)
    seed.refusal = { isOtherCluster, sinceMs: seed.refusal?.sinceMs ?? nowMs, untilMs: nowMs + refusalLastsMs }
  }

  /** Records that a seed led to this node itself. Returns true the first time, for a report. */
  recordSelf(address: string): boolean {
    const seed = this.#find(address)
    if (seed === undefined) return false
    const isFirst = !seed.isSelf
    recordFailure(seed, 'silent')
    seed.isSelf = true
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

const untried = (
  { host, port, name, isInRange = false, isLocal = false }: SeedAddress,
  backoff: Backoff,
): SeedState => ({
  address: Object.freeze({ host, port }), // the application sees it in `rounds$`
  name,
  isInRange,
  isLocal,
  result: undefined,
  member: undefined,
  failedMs: -Infinity,
  refusal: undefined,
  askedMs: -Infinity,
  backoff,
  peer: undefined,
  hasAnswered: false,
  isSelf: false,
  failingSinceMs: Infinity,
  failureReported: false,
})

const recordFailure = (seed: SeedState, result: Failure): void => {
  if (seed.askedMs === -Infinity) return // the exchange was with the peer at that address
  seed.result = result
  seed.failedMs = seed.askedMs
  seed.failingSinceMs = Math.min(seed.failingSinceMs, seed.askedMs)
}
