import {
  BehaviorSubject,
  catchError,
  concat,
  defer,
  EMPTY,
  endWith,
  filter,
  ignoreElements,
  interval,
  map,
  merge,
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
import type { Gossip, Namespace, PeerName } from '../index.js'
import { mixed } from '../lib/hash.js'
import type { Store } from './store.js'

export interface MapContext {
  readonly gossip: Gossip
  readonly name: string
  readonly space: Namespace
  readonly id: number
  readonly store: Store
  readonly closed$: Observable<unknown>
}

/** A process that has the map. The id is random, and tells the processes of one name apart. */
export interface Holder {
  readonly name: PeerName
  readonly id: number
  /** Its wall clock at its last response, minus the monotonic clock of this node. */
  clockOffsetMs?: number
}

export const spaceOf = (gossip: Gossip, name: string): Namespace => gossip.namespace(`shared-map:${name}`)
/** The only key that a holder publishes. */
export const idKey = 'id'

/** A newcomer publishes its id as soon as one holder has answered it. If gossip does not show it after this time, it is asked. */
const newcomerMs = 5000
const retryDelayMs = (count: number): number => Math.min(50 * 2 ** count, 1000)

/** The live peers that have the map: those whose id gossip shows, and newcomers, which count from their first request on. */
export class Holders {
  /** A holder that fails and recovers becomes a new object. */
  readonly live = new Map<PeerName, Holder>()
  /** Emits now, and after each change of `live`. */
  readonly changed$: Observable<void>
  readonly #changed = new BehaviorSubject<void>(undefined)
  readonly #newcomers = new Map<PeerName, { readonly id: number; readonly hasAsked: boolean }>()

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
    return [...this.#newcomers].flatMap(([name, { id, hasAsked }]) => (hasAsked ? { name, id } : []))
  }

  /** Not before a holder has answered, or a process in a crash loop that never connects would make all others wait. */
  publish$(): Observable<unknown> {
    const { space, id } = this.context
    return written$(space, () => space.set(idKey, id))
  }

  /**
   * One of two partners, in turn. They stay the same, so that a node at rest needs few connections. Each is the next holder in a ring, so
   * an entry reaches all holders. The second ring has another order, which shortens the way.
   */
  partner(turn: number): Holder | undefined {
    const rankOf = (id: number): number => (turn % 2 === 0 ? id : mixed(id))
    const distance = ({ id }: Holder): number => (rankOf(id) - rankOf(this.context.id)) >>> 0
    return [...this.live.values()].sort((a, b) => distance(a) - distance(b))[0]
  }

  /**
   * @param hasAsked `false` if another holder has named the newcomer.
   * @param probe$ Asks the newcomer. It counts until gossip shows its id, or this fails.
   */
  welcome({ name, id }: Holder, hasAsked: boolean, probe$: Observable<unknown>): void {
    if (id === this.context.id || (!hasAsked && this.live.has(name))) return
    const newcomer = { id, hasAsked }
    this.#newcomers.set(name, newcomer)
    this.#update(name)
    const isLatest = (): boolean => this.#newcomers.get(name) === newcomer
    const probes$ = interval(newcomerMs, this.context.space.scheduler).pipe(
      map(() => isLatest() && this.#listedId(name) !== id),
      takeWhile(Boolean),
      switchMap(() => probe$),
      catchError(() => EMPTY),
    )
    const end$ = probes$.pipe(ignoreElements(), endWith(0), takeUntil(this.context.closed$))
    end$.subscribe(() => isLatest() && this.#newcomers.delete(name) && this.#update(name))
  }

  /** Runs work for each present and future holder. */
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
   */
  askAll$<T>(ask$: (holder: Holder) => Observable<T>, answered = new Set<Holder>()): Observable<T> {
    return defer(() => {
      const open = [...this.live.values()].filter((holder) => !answered.has(holder))
      if (open.length === 0) return EMPTY
      const asking$ = (holder: Holder): Observable<T> =>
        ask$(holder).pipe(tap({ complete: () => answered.add(holder) }))
      const complete = (): void => (open.every((holder) => answered.has(holder)) ? undefined : answered.clear())
      const round$ = merge(...open.map((holder) => this.#persist$(holder, asking$))).pipe(tap({ complete }))
      return concat(round$, this.askAll$(ask$, answered))
    })
  }

  /** Repeats work until it succeeds or the holder has gone. Only gossip decides that, and never a failed request. */
  #persist$<T>(holder: Holder, work$: (holder: Holder) => Observable<T>): Observable<T> {
    return defer(() => work$(holder)).pipe(
      retry({ delay: (_, count) => timer(retryDelayMs(count), this.context.space.scheduler), resetOnSuccess: true }),
      takeUntil(this.#changed.pipe(filter(() => this.live.get(holder.name) !== holder))),
    )
  }

  #listedId(name: PeerName): unknown {
    return this.context.gossip.peers.get(name)?.status === 'alive' ? this.context.space.value(name, idKey) : undefined
  }

  #update(name: PeerName): void {
    const id = this.#newcomers.get(name)?.id ?? this.#listedId(name)
    if (id === this.live.get(name)?.id) return
    if (typeof id === 'number') this.live.set(name, { name, id })
    else this.live.delete(name)
    this.#changed.next()
  }
}
