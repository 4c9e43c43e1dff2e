import { filter } from 'rxjs'
import type { PeerName } from '../../../gossip/index.js'
import type { DurableStorage } from '../persistence/durable-storage.js'
import type { MapStoreContext } from '../persistence/store-sync.js'
import type { MapReplicaSet, RemoteReplica } from './replica-set.js'

export interface FirstCopyContext extends MapStoreContext {
  readonly storage: DurableStorage | undefined
}

/** A replica that is itself still pulling entries. */
interface Copier {
  readonly name: PeerName
  readonly sourceIds: readonly number[]
}

/** Tracks whether a new replica has only part of the map, and whether it can still get the rest. */
export class FirstCopy {
  /**
   * Whether we have a full copy of the map, meaning that we've pulled every bucket from a replica that had one, or we
   * were the map's first replica. Pulling only the buckets that differ isn't enough, because the hashes don't cover old
   * tombstones.
   */
  isComplete = false
  /** The replicas whose entries we've begun to pull but haven't finished, by ID. */
  readonly #sources = new Map<number, PeerName>()
  /** The IDs of the replicas that we've seen alive, whether or not they've responded. */
  readonly #seen = new Set<number>()
  /** The IDs of the replicas whose entries we've pulled to the end. */
  readonly #pulled = new Set<number>()
  /** What each replica last said about its own pulls, by ID. */
  readonly #copiers = new Map<number, Copier>()
  #hasReportedWait = false

  constructor(
    private readonly context: FirstCopyContext,
    private readonly replicaSet: MapReplicaSet,
  ) {
    if (!context.policy.awaitsSilentReplicas) return
    replicaSet.changed$.pipe(filter(() => !this.isComplete)).subscribe(() => {
      for (const { id } of replicaSet.live.values()) this.#seen.add(id)
    })
  }

  /**
   * The replicas that may still be running, and that we haven't finished pulling from or that failed before they
   * responded. One that had already failed when we started is only asked once (see `unheardSources`), so a restart gives
   * up on a lost machine.
   *
   * We tell joiners about these, but not about our copiers' sources, or two replicas could keep each other waiting after
   * the source has gone.
   */
  get awaitedSources(): RemoteReplica[] {
    if (this.isComplete || this.context.policy.acceptsPartialCopy) return []
    const { live, unreachable } = this.replicaSet
    const isSilent = (replica: RemoteReplica): boolean =>
      this.#seen.has(replica.id) && !this.#pulled.has(replica.id) && unreachable.includes(replica)
    return [...live.values(), ...unreachable].filter(
      (replica) => (this.#sources.has(replica.id) || isSilent(replica)) && this.#isNeeded(replica.id),
    )
  }

  /** The failed replicas that may still be running, and whose entries we need but haven't pulled. */
  get unheardSources(): RemoteReplica[] {
    if (this.isComplete || !this.context.policy.awaitsSilentReplicas) return []
    return this.replicaSet.unreachable.filter(({ id }) => !this.#pulled.has(id) && this.#isNeeded(id))
  }

  /** Whether to wait for the rest of the map, which either we or a live peer may still receive. */
  get awaitsEntries(): boolean {
    return this.awaitedSources.length > 0 || this.#awaitedCopiers.length > 0
  }

  beginPull({ id, name }: RemoteReplica): void {
    if (!this.isComplete && !this.#pulled.has(id)) this.#sources.set(id, name)
  }

  endPull({ id }: RemoteReplica): void {
    this.#sources.delete(id)
    if (!this.isComplete) this.#pulled.add(id)
  }

  noteCopier({ id, name }: RemoteReplica, sourceIds: readonly number[]): void {
    if (!this.isComplete) this.#copiers.set(id, { name, sourceIds })
  }

  /** Explains the wait, once, and remembers whom it's for in case we have to give up. */
  reportWait(): void {
    for (const source of this.awaitedSources) this.beginPull(source)
    if (this.#hasReportedWait) return
    this.#hasReportedWait = true
    const source = this.awaitedSources[0]?.name
    const reason =
      source === undefined
        ? `${this.#awaitedCopiers[0]?.name} is still copying it from a peer that this node cannot reach`
        : `${source} became unreachable while this node was copying it`
    const advice =
      'if that peer is gone for good, restart the waiting processes one at a time to give up on its entries'
    this.#report(`is not ready, because ${reason}; ${advice}`, source)
  }

  /** Stops waiting, and reports it if we never got the rest of a replica's entries. */
  giveUp(): void {
    const copiers = [...this.#copiers.values()].filter((copier) => this.#mayGetMore(copier))
    const sources = [...this.#sources].flatMap(([id, name]) => (this.#isNeeded(id) ? name : []))
    const [peer] = [...sources, ...copiers.map(({ name }) => name)]
    const unheard = this.unheardSources[0]?.name
    this.complete()
    if (peer !== undefined)
      this.#report(`may lack entries, because ${peer} went away while this node was copying it`, peer)
    else if (unheard !== undefined)
      this.#report(
        `may lack entries, because ${unheard} has the map but is unreachable; they will arrive if it returns`,
        unheard,
      )
  }

  complete(): void {
    this.isComplete = true
    this.#sources.clear()
    this.#seen.clear()
    this.#pulled.clear()
    this.#copiers.clear()
    this.context.storage?.noteFullCopy?.()
  }

  /** Whether our store or file can't stand in for this replica. A store lacks the entries of a replica without one. */
  #isNeeded(id: number): boolean {
    const { storeGuard, storage } = this.context
    if (!storeGuard.hasStore) return storage?.hasFullCopy !== true
    return this.replicaSet.storelessIds.includes(id)
  }

  get #awaitedCopiers(): Copier[] {
    const copiers = [...this.replicaSet.live.values()].flatMap(({ id }) => this.#copiers.get(id) ?? [])
    return copiers.filter((copier) => this.#mayGetMore(copier))
  }

  #mayGetMore({ sourceIds }: Copier): boolean {
    return sourceIds.some((id) => id !== this.context.id && !this.#pulled.has(id) && this.#isNeeded(id))
  }

  #report(problem: string, peer: PeerName | undefined): void {
    const { name, namespace } = this.context
    const message = `shared map "${name}" ${problem}`
    namespace.report({ kind: 'map-incomplete', message, ...(peer !== undefined && { peer }) })
  }
}
