import {
  BehaviorSubject,
  catchError,
  defer,
  EMPTY,
  endWith,
  filter,
  finalize,
  merge,
  mergeMap,
  type Observable,
  race,
  repeat,
  ReplaySubject,
  retry,
  type Subscription,
  take,
  takeUntil,
  tap,
  throwError,
  throwIfEmpty,
} from 'rxjs'
import { type Address, formatAddress } from '../../../lib/pure/address.js'
import type { PeerName } from '../../core/state/messages/message.js'
import { reasonOf } from '../../../lib/show.js'
import { answer$, type Answered, type Connections, type FrameConnection, ignored } from './channel.js'
import { DirectDials } from './direct-dials.js'
import { type ChannelContext, type Greeted, handshakeTimeoutMs, type PeerChannel } from './peer-channel.js'

/** What routes and relays need of the node, and what they know of the cluster. */
export interface RoutingContext extends ChannelContext {
  readonly connections: Connections
  /** The address that a peer advertises; `undefined` unless it is alive. */
  readonly addressOf: (peer: PeerName) => Address | undefined
  /** Hot. Emits each peer that fails, leaves or restarts, and completes when the node stops. */
  readonly gone$: Observable<PeerName>
  /** The live peers, in the order in which to try them as a relay. */
  readonly relays: () => readonly PeerName[]
  /** Asks these peers through gossip to call this node back. */
  readonly askForCalls: (peers: readonly PeerName[]) => void
  /** The live peers that ask this node to call back: now, and then at each change. */
  readonly callers$: () => Observable<readonly PeerName[]>
}

/** The ways to a peer that this node cannot dial. Each stream is an `attempt$`. */
export interface Tunnels {
  readonly calledBack$: (peer: PeerName) => Observable<FrameConnection>
  readonly relayed$: (peer: PeerName, relay: PeerName) => Observable<FrameConnection>
}

/** The direct link has this time for itself. With TLS, its answer takes three round trips. */
const headStartMs = 1000
/** The next relay is tried after this time, while the earlier attempts go on. */
const relayIntervalMs = 500
const maxRelaysPerAttempt = 4
/** The time between two tests of a direct link that has failed. */
const retestMs = 5000

/** The first result of the attempts, or an error after the time for a handshake. */
export const inTime$ = <T>({ clock }: ChannelContext, attempts$: Observable<T>): Observable<T> => {
  const late$ = clock.timer$(handshakeTimeoutMs).pipe(mergeMap(() => throwError(() => new Error('no answer'))))
  return race(attempts$, late$).pipe(take(1))
}

/** Lasts from an attempt to dial a live peer until the peer answers directly, or is gone. That usually takes milliseconds. */
interface PeerRoute {
  readonly peer: PeerName
  /** The `via` of the last tunnel that has worked. */
  readonly via: BehaviorSubject<PeerName | undefined>
  readonly ended: ReplaySubject<void>
  /** Whether the peer's machine has accepted the last direct connection. Then the link works, unless a proxy is in between. */
  readonly isAccepted: BehaviorSubject<boolean>
  /** Whether this node asks the peer to call back. */
  isListed?: boolean
  isReported?: boolean
  /** Only a service starts it. If a relay did, one search would start further ones all over the cluster. */
  search?: Subscription
  /** The tunnel that the search has found, until a channel takes it. */
  found?: FrameConnection | undefined
}

/**
 * Chooses the way to each peer: directly, over a connection that the peer opens, or through a relay.
 *
 * The ways race as addresses do in Happy Eyeballs (RFC 8305). Each carries the first record of the handshake, and the first answer wins.
 * A refusal is an answer, too.
 *
 * Channels use tunnels only after a search has found one. So a peer that has crashed costs one search, however often the services dial
 * it, and their attempts fail as early as the direct link does.
 */
export class Routes {
  readonly #routes = new Map<PeerName, PeerRoute>()
  /** By address and name of the peer. */
  readonly #dials = new Map<string, DirectDials>()
  #isClosed = false

  constructor(
    private readonly context: RoutingContext,
    private readonly tunnels: Tunnels,
  ) {}

  get relayedPeers(): PeerName[] {
    return [...this.#routes.values()].filter(({ isReported }) => isReported).map(({ peer }) => peer)
  }

  /** Sends a salt to the address, and waits for the answer. If that is late, this node asks the peer to call back. */
  direct$(peer: PeerName, at: Address): Observable<Greeted> {
    return this.#answer$(peer, at, this.#routeTo(peer))
  }

  /** Like `direct$`, by any way. The tunnels carry `salt`. */
  any$(peer: PeerName, at: Address, salt: Buffer): Observable<Answered> {
    const route = this.#routeTo(peer)
    if (route === undefined) return this.direct$(peer, at)
    route.search ??= this.#search$(route).subscribe()
    const direct$ = this.direct$(peer, at).pipe(
      catchError((cause: unknown) => (route.via.value === undefined ? throwError(() => cause as Error) : EMPTY)),
    )
    // A tunnel closes at once if it has taken an offer just as the peer withdrew it, so the node tries again.
    const answers$ = (retries: number): Observable<Answered> => {
      const retry$ = (): Observable<Answered> => (retries > 0 ? answers$(retries - 1) : EMPTY)
      return this.#tunnels$(route).pipe(mergeMap((tunnel) => answer$(tunnel, salt).pipe(catchError(retry$))))
    }
    const tunnelled$ = route.via.pipe(
      filter((via) => via !== undefined),
      take(1),
      mergeMap(() => answers$(1)),
      tap(({ link }) => route.via.next(link.via)),
      takeUntil(route.ended),
    )
    return merge(direct$, tunnelled$).pipe(
      take(1),
      throwIfEmpty(() => new Error('the peer has no direct link and no relay')),
    )
  }

  /** A peer has opened a channel. If it needed a relay, the replies would stall on the direct link, and then search for one in turn. */
  accepted({ peer, via }: PeerChannel): void {
    const route = via === undefined || via === peer ? undefined : this.#routeTo(peer)
    if (route === undefined || route.via.value !== undefined) return
    route.via.next(via)
    this.#redial(peer, 'direct')
  }

  /** The node stops, so it keeps no connection for later attempts. */
  close(): void {
    this.#isClosed = true
    for (const dials of [...this.#dials.values()]) dials.close()
  }

  /** Emits each tunnel that opens. The way that has worked last goes first. */
  #tunnels$(route: PeerRoute): Observable<FrameConnection> {
    const { tunnels, context } = this
    const { peer, via, found } = route
    route.found = undefined
    const relays = [...new Set([via.value ?? peer, ...context.relays()])]
      .filter((relay) => relay !== peer && context.addressOf(relay))
      .slice(0, maxRelaysPerAttempt)
    const firstMs = found !== undefined || via.value === peer ? relayIntervalMs : 0
    const relayed = relays.map((relay, i) =>
      context.clock.timer$(firstMs + i * relayIntervalMs).pipe(mergeMap(() => tunnels.relayed$(peer, relay))),
    )
    const ways = [tunnels.calledBack$(peer), ...relayed].map((way$) => way$.pipe(catchError(() => EMPTY)))
    return merge(found === undefined ? [] : [found], ...ways)
  }

  /** `undefined` unless the peer is alive. */
  #routeTo(peer: PeerName): PeerRoute | undefined {
    if (this.context.addressOf(peer) === undefined) return undefined
    return this.#routes.get(peer) ?? this.#begin(peer)
  }

  #begin(peer: PeerName): PeerRoute {
    const route: PeerRoute = {
      peer,
      via: new BehaviorSubject<PeerName | undefined>(undefined),
      ended: new ReplaySubject(1),
      isAccepted: new BehaviorSubject(false),
    }
    this.#routes.set(peer, route)
    const listing$ = this.#headStart$(route).pipe(
      tap(() => {
        route.isListed = true
        this.#askForCalls()
      }),
    )
    const retests$ = this.context.clock.timer$(retestMs).pipe(
      mergeMap(() => this.#retest$(route)),
      repeat(),
    )
    const gone$ = this.context.gone$.pipe(
      filter((name) => name === peer),
      endWith(peer),
    )
    merge(listing$, retests$)
      .pipe(
        takeUntil(merge(route.ended, gone$)),
        finalize(() => this.#remove(route)),
      )
      .subscribe()
    return route
  }

  /**
   * Emits when the direct link has had its time. A peer that accepts connections is probably just busy, and a search would add to its
   * load. So it gets the time of a handshake, unless a further connection fails.
   */
  #headStart$(route: PeerRoute): Observable<unknown> {
    const { clock } = this.context
    const restOfHandshake$ = clock.timer$(handshakeTimeoutMs - headStartMs)
    const notAccepted$ = route.isAccepted.pipe(filter((isAccepted) => !isAccepted))
    return clock.timer$(headStartMs).pipe(
      mergeMap(() => merge(notAccepted$, restOfHandshake$)),
      take(1),
    )
  }

  #search$(route: PeerRoute): Observable<unknown> {
    return this.#headStart$(route).pipe(
      filter(() => route.via.value === undefined),
      mergeMap(() => inTime$(this.context, this.#tunnels$(route))),
      tap((tunnel) => {
        const closed = (): void => {
          route.found = undefined
        }
        tunnel.events = { ...ignored, closed }
        route.found = tunnel
        route.via.next(tunnel.via)
        // The idle channels of other services would each have to stall first. Those to a busy peer work, and would have to queue again.
        if (!route.isAccepted.value) this.#redial(route.peer, 'direct')
      }),
      retry(),
      takeUntil(route.ended),
    )
  }

  #retest$(route: PeerRoute): Observable<unknown> {
    const at = this.context.addressOf(route.peer)
    if (at === undefined) return EMPTY
    return inTime$(this.context, this.#answer$(route.peer, at, route)).pipe(
      tap(({ link }) => link.end()),
      tap({ error: (cause: unknown) => this.#report(route, at, cause) }),
      catchError(() => EMPTY),
    )
  }

  #answer$(peer: PeerName, at: Address, route: PeerRoute | undefined): Observable<Greeted> {
    return defer(() => this.#dialsTo(peer, at).answer$(() => route?.isAccepted.next(true))).pipe(
      tap({ next: () => route?.ended.next(), error: () => route?.isAccepted.next(false) }),
    )
  }

  #dialsTo(peer: PeerName, at: Address): DirectDials {
    const key = `${formatAddress(at)} ${peer}`
    const known = this.#dials.get(key)
    if (known !== undefined) return known
    const dials: DirectDials = new DirectDials(this.context, {
      at,
      isAlive: () => this.context.addressOf(peer) !== undefined,
      answered: () => this.#routes.get(peer)?.ended.next(),
      emptied: () => {
        if (this.#dials.get(key) === dials) this.#dials.delete(key)
      },
    })
    if (this.#isClosed) dials.close()
    this.#dials.set(key, dials)
    return dials
  }

  /** The report waits for a failed test of the direct link, because a tunnel can also win by chance, as when a pause of the peer ends. */
  #report(route: PeerRoute, at: Address, cause: unknown): void {
    const { peer } = route
    const via = route.via.value
    const address = formatAddress(at)
    if (via === undefined || route.isReported) return
    route.isReported = true
    const way = via === peer ? 'over connections that the peer opens' : `through ${via}`
    const message =
      `${peer} is alive, but this node cannot connect to it at ${address} (${reasonOf(cause)}), so messages travel ${way}: ` +
      'check the firewalls and network policies between the two, and whether they lack CPU'
    this.context.report({ kind: 'relayed', message, peer, address })
  }

  #askForCalls(): void {
    const unreachable = [...this.#routes.values()].filter(({ isListed }) => isListed)
    this.context.askForCalls(unreachable.map(({ peer }) => peer))
  }

  #remove({ peer, via, ended, isListed, found }: PeerRoute): void {
    this.#routes.delete(peer)
    ended.next()
    found?.end()
    if (isListed) this.#askForCalls()
    if (via.value !== undefined) this.#redial(peer, 'tunnelled')
  }

  /** Closes the channels that this node has dialled in one way. Their services dial again, and so take the better way. */
  #redial(peer: PeerName, way: 'direct' | 'tunnelled'): void {
    for (const channel of [...this.context.channels])
      if (channel.dialled?.peer === peer && channel.way === way) channel.interrupt('the way to the peer has changed')
  }
}
