import { BoundedMap } from '../../core/lib/bounded-map.js'
import type { Gossip, Namespace, Peer, PeerName } from '../../index.js'
import type { Deregistration } from './registration.js'
import { nameOf, type Process } from './replica-set.js'

/** The last process that this node has met under a name. */
interface KnownMember {
  readonly process: Process
  /** When the process failed or left, by the scheduler. `undefined` while it is alive, and after a deregistration. */
  readonly downSinceMs?: number
  readonly deregistration?: Deregistration
}

const maxMembers = 1024

/**
 * Remembers the processes that may have hosted shards, because they may have handed those shards over to peers that
 * this node does not know. The membership list is not enough: it drops a departed member before the quorum timeout
 * ends.
 */
export class MemberHistory {
  readonly #byName = new BoundedMap<PeerName, KnownMember>(maxMembers)

  constructor(
    private readonly gossip: Gossip,
    private readonly time: Pick<Namespace, 'clock' | 'scheduler'>,
  ) {}

  /** Records a registered member, unless it had already left when this node first saw it. */
  noteRegistration({ name, status, since }: Peer, process: Process): void {
    const known = this.#byName.get(name)
    const isNewlyDown = known?.process === process ? known.downSinceMs === undefined : status === 'failed'
    if (status === 'alive') {
      this.#byName.set(name, { process })
    } else if (isNewlyDown) {
      const downForMs = this.time.clock().wallMs - since
      this.#byName.set(name, { process, downSinceMs: this.time.scheduler.now() - downForMs })
    }
  }

  noteDeregistration(name: PeerName, deregistration: Deregistration): void {
    const known = this.#byName.get(name)
    if (known !== undefined) this.#byName.set(name, { process: known.process, deregistration })
  }

  /** Whether a member has failed, left or deregistered. This is false for a member that this node has never seen. */
  isGone(name: PeerName): boolean {
    const known = this.#byName.get(name)
    const status = this.gossip.members.get(name)?.status
    return status === undefined ? known !== undefined : status !== 'alive' || known?.deregistration !== undefined
  }

  /** How long ago a process failed or left without a deregistration. Returns 0 for any other process. */
  downForMs(process: Process): number {
    const known = this.#byName.get(nameOf(process))
    if (known?.process !== process || known.downSinceMs === undefined) return 0
    return this.time.scheduler.now() - known.downSinceMs
  }

  /** The members that are gone, except those whose deregistration shows that they have not passed this shard on. */
  goneWith(shard: number): PeerName[] {
    return this.#goneWhere(({ deregistration }) => deregistration?.sharedShards.includes(shard) ?? true)
  }

  /** The members that have failed or left without a deregistration within this time. */
  lostWithin(ms: number): PeerName[] {
    const fromMs = this.time.scheduler.now() - ms
    return this.#goneWhere(({ downSinceMs = -Infinity }) => downSinceMs > fromMs)
  }

  #goneWhere(counts: (member: KnownMember) => boolean): PeerName[] {
    return [...this.#byName].filter(([name, known]) => this.isGone(name) && counts(known)).map(([name]) => name)
  }
}
