import { type Address, distinct, formatAddress, isSameAddress, type SeedAddress } from '../../../../lib/pure/address.js'
import { Backoff } from '../../../../lib/pure/pacing.js'
import { pickOne } from '../../../../lib/pure/random.js'
import type { Environment } from '../environment.js'
import type { PeerName, Sender } from '../messages/message.js'
import type { PeerTable } from './peer-table.js'

/** The backoff limit of a seed that leads to this node itself. DNS often shows a node only its own address at first. */
const selfBackoffMs = 2000

/** The backoff limit of a node that may bootstrap a cluster or has lost its seeds, so that it does not miss a seed that has just come up. */
const hurriedBackoffMs = 1000

/** After this much silence a seed is reported, and counts as unused. A shorter silence is normal when nodes start together. */
export const silentSeedMs = 10_000

/** `closed`: the host refused the connection. `unreachable`: it failed in another way. `silent`: no other node replied. */
export type SeedFailure = 'closed' | 'unreachable' | 'silent'

/** An address through which this node joins, and what the node found there. All times are awake times. */
export class Seed {
  readonly address: Address
  /** The result of the last attempt. */
  result: 'member' | 'joining' | SeedFailure | undefined
  /** The member that answered there last. */
  member: PeerName | undefined
  askedMs = -Infinity
  /** When the first attempt began that has failed since a member answered; `Infinity` if none has. */
  failingSinceMs = Infinity
  /** When the last attempt began that has failed. Only attempts count, so a pause of this node does not look like silence. */
  failedMs = -Infinity
  /** Whether the address has ever led to this node itself. */
  isSelf = false
  /** Set if the node there does not accept this one. */
  refusal: { readonly isOtherCluster: boolean; readonly sinceMs: number; readonly lastMs: number } | undefined
  #isReported = false

  constructor(
    /** The address as the latest list describes it. */
    public entry: SeedAddress,
    readonly backoff: Backoff,
  ) {
    this.address = Object.freeze({ host: entry.host, port: entry.port }) // the application sees it in `rounds$`
  }

  asked(nowMs: number, isHurried = false): void {
    this.askedMs = nowMs
    this.backoff.failed(nowMs, isHurried ? hurriedBackoffMs : this.isSelf ? selfBackoffMs : Infinity)
  }

  /** A member ends the backoff. A joining node has to be asked again. */
  answered(sender: Pick<Sender, 'name' | 'address'>, isJoining = false): void {
    this.result = isJoining ? 'joining' : 'member'
    if (isSameAddress(sender.address, this.address)) this.refusal = undefined
    // A process that crashes again and again while it joins must not restart the wait of this node.
    if (isJoining) return
    this.member = sender.name
    this.failingSinceMs = Infinity
    this.#isReported = false
    this.backoff.succeeded()
  }

  failed(result: SeedFailure): void {
    if (this.askedMs === -Infinity) return // the exchange was with the peer at that address
    this.result = result
    this.failedMs = this.askedMs
    this.failingSinceMs = Math.min(this.failingSinceMs, this.askedMs)
    // The node that refused is gone. But a refused certificate also fails its dial, and a retry may have begun before that is reported.
    const isRefusalOld = this.refusal !== undefined && this.askedMs - this.refusal.lastMs >= silentSeedMs
    if (result === 'closed' || (result === 'unreachable' && isRefusalOld)) this.refusal = undefined
  }

  takeReport(): boolean {
    const isDue = !this.#isReported && this.refusal === undefined && this.failedMs - this.failingSinceMs >= silentSeedMs
    this.#isReported ||= isDue
    return isDue
  }
}

/** The addresses through which this node finds the cluster. It never stops trying them, so it rejoins after any partition. */
export class Seeds {
  /** Whether the list comes from service discovery. */
  readonly isDiscovered: boolean
  /** The latest list; `undefined` before the first one. */
  list: readonly SeedAddress[] | undefined
  others: readonly Seed[] = []
  /** Since when this node is one of its seeds; `Infinity` if it is not. */
  ownSinceMs = Infinity
  /** When this node first reached a node, or itself at its advertised address; `Infinity` if it has not. */
  firstContactMs = Infinity

  constructor(
    private readonly environment: Environment,
    private readonly peers: PeerTable,
    list: readonly SeedAddress[] | undefined,
  ) {
    this.isDiscovered = list === undefined
    if (list !== undefined) this.replace(list, environment.now.awakeMs)
  }

  /** Replaces the list. A seed that stays keeps its backoff. */
  replace(list: readonly SeedAddress[], nowMs: number): void {
    const { probeTimeoutMs, seedBackoffCapMs } = this.environment.settings
    this.list = list
    this.ownSinceMs = list.some(({ isOwn }) => isOwn) ? Math.min(this.ownSinceMs, nowMs) : Infinity
    this.others = distinct(list.filter(({ isOwn }) => isOwn !== true)).map((entry) => {
      const seed = this.at(formatAddress(entry)) ?? new Seed(entry, new Backoff(probeTimeoutMs, seedBackoffCapMs))
      seed.entry = entry
      return seed
    })
  }

  /** Whether the list comes from a store, which decides who bootstraps the cluster. */
  get isArbitrated(): boolean {
    return this.list?.[0]?.isArbitrated === true
  }

  /** Whether the source of the seeds has elected this node to bootstrap the cluster. */
  get isElected(): boolean {
    return this.others.length === 0 && this.isArbitrated
  }

  at(address: string): Seed | undefined {
    return this.others.find((seed) => formatAddress(seed.address) === address)
  }

  /** Whether the list has the address, with its host as it was written. */
  includes({ host, port }: Address): boolean {
    return this.others.some(({ entry }) => (entry.name ?? entry.host) === host && entry.port === port)
  }

  /** Whether the address comes from a registry of running nodes, such as service discovery or a headless service. */
  isListed({ entry, isSelf }: Seed): boolean {
    return !isSelf && (this.isDiscovered || entry.isOneOfSeveral === true)
  }

  /** When the first backoff of a seed ends; `Infinity` if no seed can lead to a new peer. */
  get backoffEndsMs(): number {
    return Math.min(...this.#leadingToNewPeers().map(({ backoff }) => backoff.endsMs))
  }

  /** Returns the due seed that was asked least recently. */
  pick(): Address | undefined {
    const { random, now } = this.environment
    const due = this.#leadingToNewPeers().filter(({ backoff }) => !backoff.isActive(now.awakeMs))
    const longestMs = Math.min(...due.map(({ askedMs }) => askedMs))
    const longest = due.filter(({ askedMs }) => askedMs === longestMs)
    return pickOne(random, longest)?.address
  }

  contacted(atMs: number): void {
    this.firstContactMs = Math.min(this.firstContactMs, atMs)
  }

  refused(address: string, isOtherCluster: boolean): void {
    const seed = this.at(address)
    if (seed === undefined) return
    const { awakeMs } = this.environment.now
    seed.failed('silent')
    seed.refusal = { isOtherCluster, sinceMs: seed.refusal?.sinceMs ?? awakeMs, lastMs: awakeMs }
    this.contacted(awakeMs)
  }

  /** The address of a known live member leads to no new peer. */
  #leadingToNewPeers(): Seed[] {
    return this.others.filter(({ member, result, address }) => {
      const peer = member === undefined || result === 'joining' ? undefined : this.peers.get(member)
      return peer?.status !== 'alive' || !isSameAddress(peer.address, address)
    })
  }
}
