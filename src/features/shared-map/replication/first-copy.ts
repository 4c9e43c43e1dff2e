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
  /** The replicas whose entries we've begun to pull but haven't finished, by ID. */
  readonly #sources = new Map<number, PeerName>()
  /** The IDs of the replicas whose entries we've pulled to the end. */
  readonly #pulled = new Set<number>()
  /** What each replica last said about its own pulls, by ID. */
  readonly #copiers = new Map<number, Copier>()
  #isComplete = false
  #hasReportedWait = false

  constructor(
    private readonly context: FirstCopyContext,
    private readonly replicaSet: MapReplicaSet,
  ) {}

  /**
   * The replicas that we haven't finished pulling from and that may still be running. We tell joiners about these, but
   * not about our copiers' sources, or two replicas could keep each other waiting after the source has gone.
   */
  get awaitedSources(): RemoteReplica[] {
    if (this.#sources.size === 0 || this.#hasOtherSource) return []
    const { live, unreachable } = this.replicaSet
    return [...live.values(), ...unreachable].filter(({ id }) => this.#sources.has(id))
  }

  /** Whether to wait for the rest of the map, which either we or a live peer may still receive. */
  get awaitsEntries(): boolean {
    return this.awaitedSources.length > 0 || this.#awaitedCopiers.length > 0
  }

  beginPull({ id, name }: RemoteReplica): void {
    if (!this.#isComplete && !this.#pulled.has(id)) this.#sources.set(id, name)
  }

  endPull({ id }: RemoteReplica): void {
    this.#sources.delete(id)
    if (!this.#isComplete) this.#pulled.add(id)
  }

  noteCopier({ id, name }: RemoteReplica, sourceIds: readonly number[]): void {
    if (!this.#isComplete) this.#copiers.set(id, { name, sourceIds })
  }

  /** Explains the wait, once. */
  reportWait(): void {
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
    const [peer] = [...this.#sources.values(), ...copiers.map(({ name }) => name)]
    const isPartial = peer !== undefined && !this.#hasOtherSource
    this.complete()
    if (isPartial) this.#report(`may lack entries, because ${peer} went away while this node was copying it`, peer)
  }

  complete(): void {
    this.#isComplete = true
    this.#sources.clear()
    this.#pulled.clear()
    this.#copiers.clear()
    this.context.storage?.noteFullCopy?.()
  }

  /** Whether the whole map comes from our store or file anyway. */
  get #hasOtherSource(): boolean {
    return this.context.storeGuard.hasStore || this.context.storage?.hasFullCopy === true
  }

  get #awaitedCopiers(): Copier[] {
    if (this.#hasOtherSource) return []
    const copiers = [...this.replicaSet.live.values()].flatMap(({ id }) => this.#copiers.get(id) ?? [])
    return copiers.filter((copier) => this.#mayGetMore(copier))
  }

  #mayGetMore({ sourceIds }: Copier): boolean {
    return sourceIds.some((id) => id !== this.context.id && !this.#pulled.has(id))
  }

  #report(problem: string, peer: PeerName | undefined): void {
    const { name, namespace } = this.context
    const message = `shared map "${name}" ${problem}`
    namespace.report({ kind: 'map-incomplete', message, ...(peer !== undefined && { peer }) })
  }
}
