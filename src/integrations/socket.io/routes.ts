import { combineLatest, EMPTY, exhaustMap, filter, retry, startWith, Subject, takeUntil, tap, timer } from 'rxjs'
import type { Room } from 'socket.io-adapter'
import { exhaustMapBy, mapToMany } from '../../lib/pure/operators.js'
import type { PeerName } from '../../gossip/index.js'
import { fnv } from '../../lib/pure/hash.js'
import type { Selection } from './namespaces.js'
import type { Servers } from './servers.js'

/** Rooms that a server has gained and lost, as hashes. */
interface RoomsDelta {
  readonly added: readonly number[]
  readonly removed: readonly number[]
}

const retryMs = 1000
/** Shorter than it takes to report a silent server as failed, after which a `join` no longer waits for it. */
const leaseMs = 3000
const renewalMs = 1000

/**
 * The routing table for the option `routeByRoom`: it lists the rooms of each server.
 *
 * A server with the option says so in gossip, and streams its rooms to each other server. A sender leaves a server out only while that
 * stream runs. So a server without the option, a new server, and one whose stream was interrupted all get every packet.
 */
export class RoomRoutes {
  /** Resolves when all live servers know the rooms that this one holds now. `undefined` without the option. */
  announced: Promise<unknown> | undefined
  /** The hashes of the rooms of each server whose stream runs. */
  readonly #tables = new Map<PeerName, Set<number>>()
  /** The reference count of each hash. Local rooms and sessions retain it. */
  readonly #refCounts = new Map<number, number>()
  readonly #unannounced = new Set<number>()
  readonly #changes = new Subject<RoomsDelta>()
  /** How many calls of `suspend` still wait for their sync. */
  #suspensions = 0
  /** Until when the tables are known to be current. */
  #leaseEndMs = 0
  /** The lease is renewed from the moment that a server has sent its rooms. */
  #isRenewing = false

  constructor(
    private readonly servers: Servers,
    readonly isEnabled: boolean,
  ) {
    const roomsOf$ = servers.defineStream<undefined, RoomsDelta>('rooms', () =>
      isEnabled
        ? this.#changes.pipe(startWith<RoomsDelta>({ added: [...this.#refCounts.keys()], removed: [] }))
        : EMPTY,
    )
    const { gossipNamespace, messagesNamespace: key } = servers
    const { scheduler } = gossipNamespace
    if (isEnabled) gossipNamespace.set(key, 'routeByRoom')
    else if (gossipNamespace.get(key) !== undefined) gossipNamespace.delete(key) // from a closed adapter of this name
    const { peers$ } = servers.messages
    const follow$ = (peer: PeerName) =>
      roomsOf$(peer, undefined).pipe(
        tap({ next: (change) => this.#apply(peer, change), finalize: () => this.#tables.delete(peer) }),
        retry({ delay: () => timer(retryMs, scheduler) }),
        takeUntil(peers$.pipe(filter((live) => !live.has(peer)))),
      )
    const routing$ = combineLatest([peers$, gossipNamespace.values$(key)]).pipe(
      mapToMany(([live, flags]) => [...flags.keys()].filter((peer) => live.has(peer))),
      takeUntil(servers.closed$),
    )
    routing$.pipe(exhaustMapBy((peer) => peer, follow$)).subscribe()
  }

  /** The live servers that may have selected sockets. `'all'` also includes those that have failed. */
  select({ namespace, rooms }: Selection): readonly PeerName[] | 'all' {
    if (this.#tables.size === 0 || rooms.length === 0) return 'all'
    const { nowMs, isLeaving, tracker } = this.servers
    const areTablesCurrent = nowMs < this.#leaseEndMs && this.#suspensions === 0
    // `messages` counts the broadcasts that a server misses, also after this one has left.
    if (!areTablesCurrent || isLeaving || tracker.hasMissing) return 'all'
    const hashes = rooms.map((room) => hashOf(namespace, room))
    return this.servers.live.filter((peer) => {
      const table = this.#tables.get(peer)
      return table === undefined || hashes.some((hash) => table.has(hash))
    })
  }

  /** Like `select`, for a request: it does not wait for a server that has failed. */
  selectLive(selection: Selection): readonly PeerName[] {
    const selected = this.select(selection)
    return selected === 'all' ? this.servers.live : selected
  }

  /** Subscribes to the packets of a room by its shortened names, until as many calls of `release` have followed. */
  retain(namespace: string, room: Room): void {
    if (this.isEnabled) this.#count(hashOf(namespace, room), 1)
  }

  release(namespace: string, room: Room): void {
    if (this.isEnabled) this.#count(hashOf(namespace, room), -1)
  }

  /** Sends every packet to all servers until their rooms are known again, for example those that a `socketsJoin` has just created. */
  suspend(): void {
    if (!this.isEnabled && this.#tables.size === 0) return
    this.#suspensions += 1
    void this.servers.sync().then(() => {
      this.#suspensions -= 1
    })
  }

  /** Sends the changes of the rooms now. Otherwise a microtask sends them as one batch. */
  announce(): void {
    const hashes = [...this.#unannounced]
    this.#unannounced.clear()
    const isHeld = (hash: number): boolean => this.#refCounts.has(hash)
    if (hashes.length > 0)
      this.#changes.next({ added: hashes.filter(isHeld), removed: hashes.filter((hash) => !isHeld(hash)) })
  }

  #count(hash: number, difference: number): void {
    const before = this.#refCounts.get(hash) ?? 0
    if (before + difference > 0) this.#refCounts.set(hash, before + difference)
    else this.#refCounts.delete(hash)
    if (before > 0 && this.#refCounts.has(hash)) return
    if (this.#unannounced.size === 0) queueMicrotask(() => this.announce())
    this.#unannounced.add(hash)
    if (before === 0) this.announced = this.servers.sync()
  }

  #apply(peer: PeerName, { added, removed }: RoomsDelta): void {
    const table = this.#tables.get(peer) ?? new Set()
    for (const hash of added) table.add(hash)
    for (const hash of removed) table.delete(hash)
    this.#tables.set(peer, table)
    if (!this.#isRenewing) this.#keepRenewing()
  }

  /** A sync brings all earlier changes of the rooms. Without one, a paused or cut-off server would go on with outdated tables. */
  #keepRenewing(): void {
    this.#isRenewing = true
    const { servers } = this
    const renewLease = async (): Promise<void> => {
      const { nowMs } = servers
      if (await servers.sync()) this.#leaseEndMs = nowMs + leaseMs
    }
    timer(0, renewalMs, servers.gossipNamespace.scheduler)
      .pipe(exhaustMap(renewLease), takeUntil(servers.closed$))
      .subscribe()
  }
}

/** A collision costs only a needless packet. All versions of this package must compute the same hash. */
export const hashOf = (namespace: string, room: Room): number => fnv(`${namespace}\0${room}`) >>> 2
