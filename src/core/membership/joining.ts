import { formatAddress } from '../lib/address.js'
import { formatDuration } from '../lib/clock.js'
import type { PeerName, ReplyMessage } from '../protocol/message.js'
import type { Context } from '../step.js'
import type { NameClaim } from './name-claim.js'
import type { PeerTable } from './peer-table.js'
import { type Seed, type Seeds, silentSeedMs } from './seeds.js'

/** A node waits this long before it founds a cluster across machines, because DNS and service discovery show new addresses late. */
const settleMs = 3000

/** A seed of another cluster delays the founding this long. Either `cluster` has a typo, or the address has a new user. */
const otherClusterMs = 300_000

/** Longer than any founding by the default rule takes, so that a healthy start reports nothing. */
const firstReportMs = 15_000
const reportIntervalMs = 60_000

/** How many seeds a report names. */
const maxReportedSeeds = 3

/**
 * Decides when this node has joined. There are two ways.
 *
 * It **finds** the cluster: a member that has joined replies, the reply leaves no peer unknown, and this node has all values that
 * existed then. Nodes that are joining themselves do not count, because two new nodes may meet beside a running cluster.
 *
 * It **founds** a cluster, if nobody else can have done so:
 *
 * 1. The node is one of its seeds, or its fixed list is empty. Any other node leaves the founding to its seeds.
 * 2. It has tried each other address. There it met a joining node, a closed port of this machine, or silence for `silentSeedMs`.
 * 3. No seed refuses it.
 * 4. It has waited for `settleMs`, unless its seeds are fixed addresses of this machine.
 *
 * Of two nodes that start together, the later one always reaches the earlier one in step 2. So both found the same cluster.
 * `aloneAfterMs` replaces steps 1 and 4, and the wait in step 2.
 */
export class Joining {
  #hasJoined: boolean
  /** The member that replied last. */
  #member: PeerName | undefined
  #hasReply = false
  /** The version that each peer had when this node first heard of it. A steady writer is always a little ahead of its replicas. */
  readonly #awaited = new Map<PeerName, { readonly generation: number; readonly version: number }>()
  readonly #startMs: number
  #reportMs: number

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    private readonly seeds: Seeds,
    private readonly claim: NameClaim,
  ) {
    this.#startMs = context.now.monotonicMs
    this.#reportMs = this.#startMs + firstReportMs
    this.#hasJoined = this.#foundingMs <= this.#startMs
  }

  get hasJoined(): boolean {
    return this.#hasJoined
  }

  /** Whether this node should ask one seed after another, without waiting for rounds. */
  get isSearching(): boolean {
    return this.peers.live.size === 0 || (!this.#hasJoined && !this.#knowsMember)
  }

  /** Whether this node has not joined, but may found a cluster. It then retries its seeds more often. */
  get mayFound(): boolean {
    return !this.#hasJoined && (this.seeds.ownSinceMs < Infinity || this.context.settings.aloneAfterMs !== undefined)
  }

  /**
   * Whether this node still fetches the values of the cluster. It does not introduce itself meanwhile, because its peers would give it
   * keys that it does not take yet.
   */
  get isFetching(): boolean {
    return !this.#hasJoined && this.#knowsMember && this.#lacking().length > 0
  }

  /** When the node founds a cluster unless something happens before, on the monotonic clock. */
  get nextMs(): number {
    return this.#hasJoined ? Infinity : this.#foundingMs
  }

  /** Call it after a reply to an exchange has been merged. `hasAllPeers`: whether the responder knows no further peers. */
  replied({ sender, isJoining }: ReplyMessage, hasAllPeers: boolean): void {
    if (this.#hasJoined) return
    this.#hasReply = true
    if (isJoining === true) {
      if (this.#member === sender.name) this.#member = undefined
      return
    }
    this.#member = sender.name
    for (const { name, generation, heardVersion } of this.peers.behind()) {
      if (!this.#awaited.has(name)) this.#awaited.set(name, { generation, version: heardVersion })
    }
    if (hasAllPeers && this.#lacking().length === 0 && !this.claim.isContested) this.#join()
  }

  /** Call it after each step. Founds a cluster when that is due, and reports a long wait. */
  update(): void {
    if (this.#hasJoined) return
    const { now, report } = this.context
    if (now.monotonicMs >= this.#foundingMs) return this.#join()
    if (now.monotonicMs < this.#reportMs) return
    this.#reportMs = now.monotonicMs + reportIntervalMs
    const waited = formatDuration(now.monotonicMs - this.#startMs)
    report({ kind: 'not-joined', message: `this node has not joined after ${waited}: ${this.#reason}` })
  }

  #join(): void {
    this.#hasJoined = true
    this.#awaited.clear()
    this.context.emit({ kind: 'joined' })
  }

  /** A full reply may introduce other peers before its sender. */
  get #knowsMember(): boolean {
    const { peers } = this
    return this.#member !== undefined && peers.live.size > 0 && (peers.get(this.#member)?.status ?? 'alive') === 'alive'
  }

  /** The live peers whose values have not all arrived. Values for which this node has no capacity would never arrive. */
  #lacking(): PeerName[] {
    const { peers } = this
    return [...this.#awaited].flatMap(([name, { generation, version }]) => {
      const replica = peers.get(name)
      const isLacking = replica?.generation === generation && replica.status === 'alive' && replica.maxVersion < version
      return isLacking && !peers.backPressure.has(name) ? [name] : []
    })
  }

  get #foundingMs(): number {
    const { seeds, peers } = this
    const { aloneAfterMs } = this.context.settings
    const mayBeInCluster = this.#knowsMember || (peers.live.size > 0 && !this.#hasReply) || this.claim.isContested
    if (!seeds.hasList || mayBeInCluster || seeds.others.some((seed) => this.#blocks(seed))) return Infinity
    if (aloneAfterMs !== undefined) return this.#startMs + aloneAfterMs
    if (seeds.others.length === 0 && !seeds.mayGrow) return -Infinity
    const isOneMachine = !seeds.mayGrow && seeds.others.every(({ isLocal }) => isLocal)
    return seeds.ownSinceMs + (isOneMachine ? 0 : settleMs)
  }

  /** Whether a cluster may be at this address. */
  #blocks({ result, failingMs, refusal, isInRange, isLocal }: Seed): boolean {
    const { now, settings } = this.context
    if (refusal !== undefined && now.monotonicMs < refusal.untilMs) {
      return !refusal.isOtherCluster || (!isInRange && now.monotonicMs - refusal.sinceMs < otherClusterMs)
    }
    if (result === undefined || result === 'member') return true
    if (result === 'joining' || (result === 'unreachable' && isLocal)) return false
    return settings.aloneAfterMs === undefined && failingMs < silentSeedMs
  }

  get #reason(): string {
    const { seeds } = this
    if (this.#knowsMember) {
      const names = this.#lacking().slice(0, maxReportedSeeds).join(', ') || 'its peers'
      return `it has found the cluster, and still fetches the values of ${names}`
    }
    if (!seeds.hasList) return 'the source of "seeds" has given no list'
    const refusing = seeds.others.filter((seed) => seed.refusal !== undefined && this.#blocks(seed))
    if (refusing.length > 0) {
      return `${listOf(refusing)} refuses it; correct the mismatch that "refused-by-peer" names, or remove the seed`
    }
    const searching = `it has reached no member${seeds.others.length > 0 ? ` at ${listOf(seeds.others)}` : ''}`
    return this.mayFound
      ? `${searching}, and it is too early to found a cluster`
      : `${searching}, and it founds no cluster because it is not one of its own seeds; start a seed, correct "seeds", or set ` +
          '"bootstrap.aloneAfterMs" if a load balancer hides the nodes'
  }
}

const listOf = (seeds: readonly Seed[]): string => {
  const named = seeds
    .slice(0, maxReportedSeeds)
    .map(({ address, name }) => formatAddress(address) + (name === undefined ? '' : ` (${name})`))
  return named.join(', ') + (seeds.length > named.length ? ` and ${seeds.length - named.length} more` : '')
}
