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
import { announcementKey, announcementOf, isAnnouncement, mapFormat } from './format.js'

/** A process that has the map. The id is random, and tells the processes of one name apart. */
export interface Holder {
  readonly name: PeerName
  readonly id: number
  /** Its wall clock at its last response, minus the monotonic clock of this node. Jobs need it. */
  clockOffsetMs?: number
}

/** How this node knows of a newcomer: the newcomer has introduced itself, or another holder has named it. */
export type NewcomerSource = 'itself' | 'hearsay'

/** A holder that counts although gossip may not show its id yet. */
interface Newcomer {
  readonly id: number
  readonly source: NewcomerSource
}

/** The id of each holder whose announcement this release cannot read. It counts like any other, but gets no requests, so it never answers. */
const unreadableId = -1

/** A newcomer publishes its id as soon as one holder has answered it. If gossip does not show it after this time, it is asked. */
const newcomerMs = 5000
const retryDelayMs = (count: number): number => Math.min(50 * 2 ** count, 1000)

/** The live peers that have the map: those whose id gossip shows, and newcomers, which count from their first request on. */
export class Holders {
  /** A holder that fails and recovers becomes a new object, so it has confirmed and answered nothing. */
  readonly live = new Map<PeerName, Holder>()
  /** Emits now, and after each change of `live`. */
  readonly changed$: Observable<void>
  readonly #changed = new BehaviorSubject<void>(undefined)
  readonly #newcomers = new Map<PeerName, Newcomer>()

  constructor(private readonly context: MapContext) {
    const { gossip, space, closed$ } = context
    this.changed$ = this.#changed.pipe(takeUntil(closed$))
    for (const peer of gossip.peers.keys()) this.#update(peer)
    const events$ = merge(space.membership$, space.updates$).pipe(takeUntil(closed$))
    events$.subscribe(({ kind, peer }) => {
      if (kind === 'failed' || kind === 'left' || kind === 'deleted') this.#newcomers.delete(peer)
      this.#update(peer)
    })
  }

  /** The newcomers that have asked this node. Of two newcomers, the later one thus learns of the earlier one. */
  get newcomers(): Holder[] {
    return [...this.#newcomers].flatMap(([name, { id, source }]) => (source === 'itself' ? { name, id } : []))
  }

  /** The holders of which this node knows by itself. If nodes passed on hearsay, they would name a dead holder to each other without end. */
  get firstHand(): Holder[] {
    const isHearsay = ({ name, id }: Holder): boolean =>
      this.#newcomers.get(name)?.source === 'hearsay' && this.#listedId(name) !== id
    return [...this.live.values()]
      .filter((holder) => isReadable(holder) && !isHearsay(holder))
      .map(({ name, id }) => ({ name, id }))
  }

  /**
   * Publishes the id of this node, and emits then. Subscribe only after a holder has answered, if there is one. Otherwise a process in a
   * crash loop that never connects would make all others wait.
   */
  publish$(): Observable<unknown> {
    const { space, id } = this.context
    return written$(space, () => space.set(announcementKey, announcementOf(id)))
  }

  /** Tells the peers that this node no longer has the map. */
  withdraw(): void {
    this.context.space.delete(announcementKey)
  }

  /**
   * One of two partners, in turn. They stay the same, so that a node at rest needs few connections. Each is the next holder in a ring, so
   * an entry reaches all holders. The second ring has another order, which shortens the way.
   */
  partner(turn: number): Holder | undefined {
    const rankOf = (id: number): number => (turn % 2 === 0 ? id : mixed(id))
    const distance = ({ id }: Holder): number => (rankOf(id) - rankOf(this.context.id)) >>> 0
    return [...this.live.values()].filter(isReadable).sort((a, b) => distance(a) - distance(b))[0]
  }

  /**
   * Counts a newcomer as a holder, until gossip shows its id or a probe fails.
   *
   * @param probe$ Asks the newcomer, and errors without an answer.
   */
  welcome({ name, id }: Holder, source: NewcomerSource, probe$: Observable<unknown>): void {
    if (id === this.context.id || (source === 'hearsay' && this.live.has(name))) return
    const newcomer: Newcomer = { id, source }
    this.#newcomers.set(name, newcomer)
    this.#update(name)
    const isLatest = (): boolean => this.#newcomers.get(name) === newcomer
    const probes$ = interval(newcomerMs, this.context.space.scheduler).pipe(
      map(() => isLatest() && this.#listedId(name) !== id),
      takeWhile((isUnlisted) => isUnlisted),
      switchMap(() => probe$),
      catchError(() => EMPTY),
    )
    const dismiss = (): void => {
      if (!isLatest()) return
      this.#newcomers.delete(name)
      this.#update(name)
    }
    probes$.pipe(tap({ complete: dismiss }), takeUntil(this.context.closed$)).subscribe()
  }

  /** Runs work for each present and future holder, until that holder has gone. It starts the work again after an error. */
  each$<T>(work$: (holder: Holder) => Observable<T>): Observable<T> {
    return this.changed$.pipe(
      mapToMany(() => [...this.live.values()]),
      exhaustMapBy(
        (holder) => holder,
        (holder) => this.#persist$(holder, work$),
      ),
    )
  }

  /**
   * Asks each holder that is not in `answered` yet, and completes when all live holders are. A holder that goes without an answer may
   * have handed its entries to one that has answered, so then all are asked again.
   *
   * @param answered The stream adds each holder that answers.
   */
  askAll$<T>(ask$: (holder: Holder) => Observable<T>, answered = new Set<Holder>()): Observable<T> {
    return defer(() => {
      const open = [...this.live.values()].filter((holder) => !answered.has(holder))
      if (open.length === 0) return EMPTY
      const asking$ = (holder: Holder): Observable<T> =>
        ask$(holder).pipe(tap({ complete: () => answered.add(holder) }))
      const endRound = (): void => {
        if (open.some((holder) => !answered.has(holder))) answered.clear()
      }
      const round$ = merge(...open.map((holder) => this.#persist$(holder, asking$))).pipe(tap({ complete: endRound }))
      return concat(round$, this.askAll$(ask$, answered))
    })
  }

  /** Repeats work until it succeeds or the holder has gone. Only gossip decides that, and never a failed request. */
  #persist$<T>(holder: Holder, work$: (holder: Holder) => Observable<T>): Observable<T> {
    return defer(() => (isReadable(holder) ? work$(holder) : NEVER)).pipe(
      retry({ delay: (_, count) => timer(retryDelayMs(count), this.context.space.scheduler), resetOnSuccess: true }),
      takeUntil(this.#changed.pipe(filter(() => this.live.get(holder.name) !== holder))),
    )
  }

  /** The id that gossip shows for a live peer, or `undefined` if that is no holder. */
  #listedId(name: PeerName): number | undefined {
    const { gossip, space } = this.context
    const announcement = gossip.peers.get(name)?.status === 'alive' ? space.value(name, announcementKey) : undefined
    if (announcement === undefined) return undefined
    return isAnnouncement(announcement) ? announcement.id : unreadableId
  }

  #reportUnreadable(peer: PeerName): void {
    const { name, space } = this.context
    const subject = `the shared map "${name}" of ${peer}`
    const consequence = 'ready(), replicated() and jobs that use this map wait until that peer has gone'
    const version = versionOf(space.value(peer, announcementKey))
    space.report(mapFormat.diagnose({ subject, version, consequence, peer }))
  }

  /** Brings `live` into line with the newcomers and with gossip. A newcomer is the later news. */
  #update(name: PeerName): void {
    const id = this.#newcomers.get(name)?.id ?? this.#listedId(name)
    if (id === this.live.get(name)?.id) return
    if (id === undefined) this.live.delete(name)
    else this.live.set(name, { name, id })
    this.#changed.next()
    if (id === unreadableId) this.#reportUnreadable(name)
  }
}

const isReadable = ({ id }: Holder): boolean => id !== unreadableId
