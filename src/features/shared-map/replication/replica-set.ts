import {
  BehaviorSubject,
  catchError,
  concat,
  defer,
  EMPTY,
  filter,
  identity,
  interval,
  map,
  merge,
  NEVER,
  type Observable,
  retry,
  switchMap,
  takeUntil,
  takeWhile,
  tap,
} from 'rxjs'
import { liveUpdatesOf$, versionOf, written$ } from '../../../gossip/for-features.js'
import { exhaustMapBy, mapToMany } from '../../../lib/pure/operators.js'
import type { PeerName } from '../../../gossip/index.js'
import { mixed } from '../../../lib/pure/hash.js'
import { withBackoff } from '../../common/waits.js'
import { replicaKey, mapRegistrationOf, isMapRegistration, mapFormat } from '../format.js'
import type { MapStoreContext } from '../persistence/store-sync.js'

/** The replica of a peer. Its random id distinguishes it from earlier and later processes with the same name. */
export interface RemoteReplica {
  readonly name: PeerName
  readonly id: number
  /** Its wall clock at its last response, minus the monotonic clock of this node. Jobs need it. */
  clockOffsetMs?: number
}

/** How this node has learned of a joiner: from the joiner itself, or from an indirect report by another replica. */
export type JoinerSource = 'direct' | 'indirect'

/** A new replica that belongs to the replica set although gossip may not show its registration yet. */
interface Joiner {
  readonly id: number
  readonly source: JoinerSource
}

/**
 * The id of an incompatible replica. It stays in the replica set but gets no requests, so a wait for all replicas lasts until it has
 * gone.
 */
const incompatibleId = -1

/** A joiner registers as soon as one replica has answered it. Until gossip shows that registration, it is probed this often. */
const probeIntervalMs = 5000
const retryBackoff = { firstMs: 100, maxMs: 1000 }

/** The live peers that have the map: those whose registration gossip shows, and joiners, which count from their first request on. */
export class MapReplicaSet {
  /** A replica that fails and recovers becomes a new object, which discards its earlier acknowledgements and answers. */
  readonly live = new Map<PeerName, RemoteReplica>()
  /** Emits now, and after each change of `live`. */
  readonly changed$: Observable<void>
  readonly #changed = new BehaviorSubject<void>(undefined)
  readonly #joiners = new Map<PeerName, Joiner>()

  constructor(private readonly context: MapStoreContext) {
    const { gossip, namespace, storeGuard, closed$ } = context
    this.changed$ = this.#changed.pipe(takeUntil(closed$))
    for (const peer of gossip.peers.keys()) this.#update(peer)
    const events$ = merge(namespace.membership$, liveUpdatesOf$(namespace)).pipe(takeUntil(closed$))
    events$.subscribe(({ kind, peer }) => {
      if (kind === 'failed' || kind === 'left' || kind === 'deleted') this.#joiners.delete(peer)
      this.#update(peer)
    })
    // The node may have registered before it knew the id of its store.
    const reregistrations$ = storeGuard.storeId$.pipe(
      filter(() => namespace.get(replicaKey) !== undefined),
      switchMap(() => this.register$()),
    )
    reregistrations$.pipe(takeUntil(closed$)).subscribe()
  }

  /** The joiners that have contacted this node. Responses name them, so the later of two joiners learns of the earlier one. */
  get joiners(): RemoteReplica[] {
    return [...this.#joiners].flatMap(([name, { id, source }]) => (source === 'direct' ? { name, id } : []))
  }

  /** The replicas that this node knows directly. If nodes forwarded indirect reports, a dead replica could circulate forever. */
  get directlyKnown(): RemoteReplica[] {
    const isIndirect = ({ name, id }: RemoteReplica): boolean =>
      this.#joiners.get(name)?.source === 'indirect' && this.#registeredId(name) !== id
    return [...this.live.values()]
      .filter((replica) => isCompatible(replica) && !isIndirect(replica))
      .map(({ name, id }) => ({ name, id }))
  }

  /**
   * Publishes the registration of this node, and then emits. If other replicas exist, subscribe only after one has answered. Otherwise
   * a process in a crash loop that never connects would make all others wait.
   */
  register$(): Observable<unknown> {
    const { namespace, id, storeGuard } = this.context
    return written$(namespace, () => namespace.set(replicaKey, mapRegistrationOf(id, storeGuard.storeId)))
  }

  /** Tells the peers that this node no longer has the map. */
  deregister(): void {
    this.context.namespace.delete(replicaKey)
  }

  /**
   * The partner for a round of anti-entropy: the successor of this node in one of two rings, alternately. Fixed partners keep the
   * number of connections small. One ring is enough to reach all replicas, and the second one shortens the paths.
   */
  partner(turn: number): RemoteReplica | undefined {
    const rankOf = (id: number): number => (turn % 2 === 0 ? id : mixed(id))
    const distance = ({ id }: RemoteReplica): number => (rankOf(id) - rankOf(this.context.id)) >>> 0
    return [...this.live.values()].filter(isCompatible).sort((a, b) => distance(a) - distance(b))[0]
  }

  /**
   * Keeps a joiner in the replica set until gossip shows its registration, or a probe fails.
   *
   * @param probe$ Asks the joiner, and errors without an answer.
   */
  addJoiner({ name, id }: RemoteReplica, source: JoinerSource, probe$: Observable<unknown>): void {
    if (id === this.context.id || (source === 'indirect' && this.live.has(name))) return
    const joiner: Joiner = { id, source }
    this.#joiners.set(name, joiner)
    this.#update(name)
    const isLatest = (): boolean => this.#joiners.get(name) === joiner
    const probes$ = interval(probeIntervalMs, this.context.namespace.scheduler).pipe(
      map(() => isLatest() && this.#registeredId(name) !== id),
      takeWhile((isUnregistered) => isUnregistered),
      switchMap(() => probe$),
      catchError(() => EMPTY),
    )
    const dismiss = (): void => {
      if (!isLatest()) return
      this.#joiners.delete(name)
      this.#update(name)
    }
    probes$.pipe(tap({ complete: dismiss }), takeUntil(this.context.closed$)).subscribe()
  }

  /** Runs work for each present and future replica until that replica has gone, and retries it after an error. */
  each$<T>(work$: (replica: RemoteReplica) => Observable<T>): Observable<T> {
    return this.changed$.pipe(
      mapToMany(() => [...this.live.values()]),
      exhaustMapBy(identity, (replica) => this.#retryWhileLive$(replica, work$)),
    )
  }

  /**
   * Asks each replica that is not in `answered` yet, and completes when all live replicas have answered. A replica that leaves without
   * an answer may have handed its entries to one that has answered already, so in that case all are asked again.
   *
   * @param answered The stream adds each replica that answers.
   */
  askAll$<T>(ask$: (replica: RemoteReplica) => Observable<T>, answered = new Set<RemoteReplica>()): Observable<T> {
    return defer(() => {
      const open = [...this.live.values()].filter((replica) => !answered.has(replica))
      if (open.length === 0) return EMPTY
      const asking$ = (replica: RemoteReplica): Observable<T> =>
        ask$(replica).pipe(tap({ complete: () => answered.add(replica) }))
      const endRound = (): void => {
        if (open.some((replica) => !answered.has(replica))) answered.clear()
      }
      const round$ = merge(...open.map((replica) => this.#retryWhileLive$(replica, asking$))).pipe(
        tap({ complete: endRound }),
      )
      return concat(round$, this.askAll$(ask$, answered))
    })
  }

  /** Retries work with backoff until it succeeds or the replica has gone. A failed request never removes a replica: only gossip does. */
  #retryWhileLive$<T>(replica: RemoteReplica, work$: (replica: RemoteReplica) => Observable<T>): Observable<T> {
    return defer(() => (isCompatible(replica) ? work$(replica) : NEVER)).pipe(
      retry({ ...withBackoff(retryBackoff, this.context.namespace), resetOnSuccess: true }),
      takeUntil(this.#changed.pipe(filter(() => this.live.get(replica.name) !== replica))),
    )
  }

  /** `undefined` unless the peer is alive and has a replica. */
  #registrationOf(name: PeerName): unknown {
    const { gossip, namespace } = this.context
    return gossip.peers.get(name)?.status === 'alive' ? namespace.value(name, replicaKey) : undefined
  }

  /** The id in the registration of a live peer. `undefined` if the peer has no replica, or uses another store. */
  #registeredId(name: PeerName): number | undefined {
    const registration = this.#registrationOf(name)
    if (registration === undefined) return undefined
    if (!isMapRegistration(registration)) return incompatibleId
    return this.context.storeGuard.matches(registration.storeId) ? registration.id : undefined
  }

  #reportIncompatible(peer: PeerName): void {
    const { name, namespace } = this.context
    const subject = `the shared map "${name}" of ${peer}`
    const consequence = 'ready(), replicated() and jobs that use this map wait until that peer has gone'
    const version = versionOf(namespace.value(peer, replicaKey))
    namespace.report(mapFormat.diagnose({ subject, version, consequence, peer }))
  }

  /** Updates `live` for one peer. A joiner takes precedence, because gossip may still show an earlier process of that name. */
  #update(name: PeerName): void {
    const registration = this.#registrationOf(name)
    if (isMapRegistration(registration)) this.context.storeGuard.observe(name, registration.storeId)
    const id = this.#joiners.get(name)?.id ?? this.#registeredId(name)
    if (id === this.live.get(name)?.id) return
    if (id === undefined) this.live.delete(name)
    else this.live.set(name, { name, id })
    this.#changed.next()
    if (id === incompatibleId) this.#reportIncompatible(name)
  }
}

const isCompatible = ({ id }: RemoteReplica): boolean => id !== incompatibleId
