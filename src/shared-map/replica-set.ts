import {
  BehaviorSubject,
  catchError,
  concat,
  defer,
  EMPTY,
  filter,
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
  timer,
} from 'rxjs'
import { written$ } from '../api/own-values.js'
import { exhaustMapBy, mapToMany } from '../core/lib/operators.js'
import type { PeerName } from '../index.js'
import { versionOf } from '../lib/format.js'
import { mixed } from '../lib/hash.js'
import type { MapContext } from './context.js'
import { replicaKey, mapRegistrationOf, isMapRegistration, mapFormat } from './format.js'

/** A process that has the map. The id is random, and tells the processes of one name apart. */
export interface RemoteReplica {
  readonly name: PeerName
  readonly id: number
  /** Its wall clock at its last response, minus the monotonic clock of this node. Jobs need it. */
  clockOffsetMs?: number
}

/** How this node knows of a newcomer: the newcomer has introduced itself, or another holder has named it. */
export type JoinerSource = 'direct' | 'indirect'

/** A holder that counts although gossip may not show its id yet. */
interface Joiner {
  readonly id: number
  readonly source: JoinerSource
}

/** The id of each holder whose announcement this release cannot read. It counts like any other, but gets no requests, so it never answers. */
const incompatibleId = -1

/** A newcomer publishes its id as soon as one holder has answered it. If gossip does not show it after this time, it is asked. */
const probeIntervalMs = 5000
const retryDelayMs = (count: number): number => Math.min(50 * 2 ** count, 1000)

/** The live peers that have the map: those whose id gossip shows, and newcomers, which count from their first request on. */
export class MapReplicaSet {
  /** A holder that fails and recovers becomes a new object, so it has confirmed and answered nothing. */
  readonly live = new Map<PeerName, RemoteReplica>()
  /** Emits now, and after each change of `live`. */
  readonly changed$: Observable<void>
  readonly #changed = new BehaviorSubject<void>(undefined)
  readonly #joiners = new Map<PeerName, Joiner>()

  constructor(private readonly context: MapContext) {
    const { gossip, space, closed$ } = context
    this.changed$ = this.#changed.pipe(takeUntil(closed$))
    for (const peer of gossip.peers.keys()) this.#update(peer)
    const events$ = merge(space.membership$, space.updates$).pipe(takeUntil(closed$))
    events$.subscribe(({ kind, peer }) => {
      if (kind === 'failed' || kind === 'left' || kind === 'deleted') this.#joiners.delete(peer)
      this.#update(peer)
    })
  }

  /** The newcomers that have asked this node. Of two newcomers, the later one thus learns of the earlier one. */
  get joiners(): RemoteReplica[] {
    return [...this.#joiners].flatMap(([name, { id, source }]) => (source === 'direct' ? { name, id } : []))
  }

  /** The holders of which this node knows by itself. If nodes passed on hearsay, they would name a dead holder to each other without end. */
  get directlyKnown(): RemoteReplica[] {
    const isIndirect = ({ name, id }: RemoteReplica): boolean =>
      this.#joiners.get(name)?.source === 'indirect' && this.#registeredId(name) !== id
    return [...this.live.values()]
      .filter((replica) => isCompatible(replica) && !isIndirect(replica))
      .map(({ name, id }) => ({ name, id }))
  }

  /**
   * Publishes the id of this node, and emits then. Subscribe only after a holder has answered, if there is one. Otherwise a process in a
   * crash loop that never connects would make all others wait.
   */
  register$(): Observable<unknown> {
    const { space, id } = this.context
    return written$(space, () => space.set(replicaKey, mapRegistrationOf(id)))
  }

  /** Tells the peers that this node no longer has the map. */
  deregister(): void {
    this.context.space.delete(replicaKey)
  }

  /**
   * One of two partners, in turn. They stay the same, so that a node at rest needs few connections. Each is the next holder in a ring, so
   * an entry reaches all holders. The second ring has another order, which shortens the way.
   */
  partner(turn: number): RemoteReplica | undefined {
    const rankOf = (id: number): number => (turn % 2 === 0 ? id : mixed(id))
    const distance = ({ id }: RemoteReplica): number => (rankOf(id) - rankOf(this.context.id)) >>> 0
    return [...this.live.values()].filter(isCompatible).sort((a, b) => distance(a) - distance(b))[0]
  }

  /**
   * Counts a newcomer as a holder, until gossip shows its id or a probe fails.
   *
   * @param probe$ Asks the newcomer, and errors without an answer.
   */
  addJoiner({ name, id }: RemoteReplica, source: JoinerSource, probe$: Observable<unknown>): void {
    if (id === this.context.id || (source === 'indirect' && this.live.has(name))) return
    const joiner: Joiner = { id, source }
    this.#joiners.set(name, joiner)
    this.#update(name)
    const isLatest = (): boolean => this.#joiners.get(name) === joiner
    const probes$ = interval(probeIntervalMs, this.context.space.scheduler).pipe(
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

  /** Runs work for each present and future holder, until that holder has gone. It starts the work again after an error. */
  each$<T>(work$: (replica: RemoteReplica) => Observable<T>): Observable<T> {
    return this.changed$.pipe(
      mapToMany(() => [...this.live.values()]),
      exhaustMapBy(
        (replica) => replica,
        (replica) => this.#retryWhileLive$(replica, work$),
      ),
    )
  }

  /**
   * Asks each holder that is not in `answered` yet, and completes when all live holders are. A holder that goes without an answer may
   * have handed its entries to one that has answered, so then all are asked again.
   *
   * @param answered The stream adds each holder that answers.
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

  /** Repeats work until it succeeds or the holder has gone. Only gossip decides that, and never a failed request. */
  #retryWhileLive$<T>(replica: RemoteReplica, work$: (replica: RemoteReplica) => Observable<T>): Observable<T> {
    return defer(() => (isCompatible(replica) ? work$(replica) : NEVER)).pipe(
      retry({ delay: (_, count) => timer(retryDelayMs(count), this.context.space.scheduler), resetOnSuccess: true }),
      takeUntil(this.#changed.pipe(filter(() => this.live.get(replica.name) !== replica))),
    )
  }

  /** The id that gossip shows for a live peer, or `undefined` if that is no holder. */
  #registeredId(name: PeerName): number | undefined {
    const { gossip, space } = this.context
    const registration = gossip.peers.get(name)?.status === 'alive' ? space.value(name, replicaKey) : undefined
    if (registration === undefined) return undefined
    return isMapRegistration(registration) ? registration.id : incompatibleId
  }

  #reportIncompatible(peer: PeerName): void {
    const { name, space } = this.context
    const subject = `the shared map "${name}" of ${peer}`
    const consequence = 'ready(), replicated() and jobs that use this map wait until that peer has gone'
    const version = versionOf(space.value(peer, replicaKey))
    space.report(mapFormat.diagnose({ subject, version, consequence, peer }))
  }

  /** Brings `live` into line with the newcomers and with gossip. A newcomer is the later news. */
  #update(name: PeerName): void {
    const id = this.#joiners.get(name)?.id ?? this.#registeredId(name)
    if (id === this.live.get(name)?.id) return
    if (id === undefined) this.live.delete(name)
    else this.live.set(name, { name, id })
    this.#changed.next()
    if (id === incompatibleId) this.#reportIncompatible(name)
  }
}

const isCompatible = ({ id }: RemoteReplica): boolean => id !== incompatibleId
