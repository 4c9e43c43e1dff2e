import {
  BehaviorSubject,
  catchError,
  EMPTY,
  endWith,
  filter,
  finalize,
  first,
  merge,
  mergeMap,
  type Observable,
  repeat,
  ReplaySubject,
  retry,
  take,
  takeUntil,
  tap,
  throwError,
  throwIfEmpty,
  timeout,
  timer,
} from 'rxjs'
import { type Address, formatAddress } from '../../core/lib/address.js'
import type { PeerName } from '../../core/state/messages/message.js'
import { messageOf } from '../../lib/show.js'
import { answer$, type Answered, type Connections, type FrameConnection } from './connections.js'
import { type ChannelContext, handshakeTimeoutMs } from './peer-channel.js'

/** What channels need to know of the cluster. */
export interface Membership {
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
  readonly hasCalledBack: (peer: PeerName) => boolean
  readonly calledBack$: (peer: PeerName) => Observable<FrameConnection>
  readonly relayed$: (peer: PeerName, relay: PeerName) => Observable<FrameConnection>
}

/** The direct link has this time for itself. Its answer takes two round trips, or three with TLS. */
const headStartMs = 1000
/** The next relay is tried after this time, while the earlier attempts go on. */
const relayIntervalMs = 500
const maxRelaysPerAttempt = 4
/** The time between two tests of a direct link that has failed. */
const retestMs = 5000

/** Lasts from an attempt to dial a live peer until the peer answers directly, or is gone. That usually takes milliseconds. */
interface Route {
  readonly peer: PeerName
  /** The `via` of the last tunnel that has worked. */
  readonly via: BehaviorSubject<PeerName | undefined>
  readonly ended: ReplaySubject<void>
  stage: 'dialling' | 'searching' | 'reported'
  /** False while only the relay of this node has dialled. Otherwise one search would start further ones all over the cluster. */
  usesRelays: boolean
}

/**
 * Chooses the way to each peer: directly, over a connection that the peer opens, or through a relay.
 *
 * The ways race as addresses do in Happy Eyeballs (RFC 8305). Each carries a greeting, which is the first record of a handshake, and the
 * first answer wins. A refusal is an answer, too.
 *
 * Channels use tunnels only after one search has shown that the peer answers through them. So a peer that has crashed costs one search,
 * however often the services dial it, and their attempts fail as early as the direct link does.
 */
export class Routes {
  readonly #routes = new Map<PeerName, Route>()

  constructor(
    private readonly context: ChannelContext,
    private readonly connections: Connections,
    private readonly membership: Membership,
    private readonly tunnels: Tunnels,
  ) {}

  get relayedPeers(): number {
    return [...this.#routes.values()].filter(({ stage }) => stage === 'reported').length
  }

  /** Sends the greeting to the address, and waits for the answer. */
  direct$(at: Address, greeting: Buffer): Observable<Answered> {
    return this.connections.dial$(at).pipe(mergeMap((connection) => answer$(connection, greeting)))
  }

  /** Like `direct$`, by any way. The two parts of a relayed tunnel use no relays themselves, and are part of a search. */
  any$(peer: PeerName, at: Address, greeting: Buffer, usesRelays: boolean): Observable<Answered> {
    if (this.membership.addressOf(peer) === undefined) return this.direct$(at, greeting)
    const route = this.#routes.get(peer) ?? this.#begin(peer, greeting)
    route.usesRelays ||= usesRelays
    const waitsForTunnel = (): boolean => (usesRelays ? route.via.value !== undefined : route.stage !== 'dialling')
    const direct$ = this.direct$(at, greeting).pipe(
      catchError((cause: unknown) => (waitsForTunnel() ? EMPTY : throwError(() => cause))),
    )
    const tunnelled$ = route.via.pipe(
      first((via) => via !== undefined || !usesRelays),
      mergeMap(() => this.#tunnelled$(route, greeting, usesRelays)),
      takeUntil(route.ended),
    )
    return merge(direct$, tunnelled$).pipe(
      take(1),
      tap(([{ via }]) => (via === undefined ? route.ended.next() : route.via.next(via))),
      throwIfEmpty(() => new Error('the peer has no direct link and no relay')),
    )
  }

  /** Emits the answer of each tunnel that works. The relay that has worked last goes first. */
  #tunnelled$({ peer, via }: Route, greeting: Buffer, usesRelays: boolean): Observable<Answered> {
    const { tunnels, membership, context } = this
    const ranked = new Set(usesRelays ? [via.value ?? peer, ...membership.relays()] : [])
    const relays = [...ranked].filter((relay) => relay !== peer).slice(0, maxRelaysPerAttempt)
    const firstMs = tunnels.hasCalledBack(peer) ? relayIntervalMs : 0
    const relayed = relays.map((relay, i) =>
      timer(firstMs + i * relayIntervalMs, context.scheduler).pipe(mergeMap(() => tunnels.relayed$(peer, relay))),
    )
    const ask$ = (tunnel$: Observable<FrameConnection>): Observable<Answered> =>
      tunnel$.pipe(
        mergeMap((tunnel) => answer$(tunnel, greeting)),
        catchError(() => EMPTY),
      )
    return merge(...[tunnels.calledBack$(peer), ...relayed].map(ask$))
  }

  #begin(peer: PeerName, greeting: Buffer): Route {
    const { scheduler } = this.context
    const via = new BehaviorSubject<PeerName | undefined>(undefined)
    const route: Route = { peer, via, ended: new ReplaySubject(1), stage: 'dialling', usesRelays: false }
    this.#routes.set(peer, route)
    const search$ = timer(headStartMs, scheduler).pipe(
      mergeMap(() => this.#search$(route, greeting)),
      retry(),
    )
    const retests$ = timer(retestMs, scheduler).pipe(
      mergeMap(() => this.#retest$(route, greeting)),
      repeat(),
    )
    const gone$ = this.membership.gone$.pipe(
      filter((name) => name === peer),
      endWith(peer),
    )
    merge(search$, retests$)
      .pipe(
        takeUntil(merge(route.ended, gone$)),
        finalize(() => this.#remove(route)),
      )
      .subscribe()
    return route
  }

  #search$(route: Route, greeting: Buffer): Observable<unknown> {
    if (route.stage === 'dialling') {
      route.stage = 'searching'
      this.#askForCalls()
    }
    return this.#test$(this.#tunnelled$(route, greeting, route.usesRelays)).pipe(
      tap(([{ via }]) => route.via.next(via)),
    )
  }

  #retest$(route: Route, greeting: Buffer): Observable<unknown> {
    const at = this.membership.addressOf(route.peer)
    if (at === undefined) return EMPTY
    return this.#test$(this.direct$(at, greeting)).pipe(
      tap({ next: () => route.ended.next(), error: (cause: unknown) => this.#report(route, at, cause) }),
      catchError(() => EMPTY),
    )
  }

  /** Waits for one answer, and closes its connection. */
  #test$(answers$: Observable<Answered>): Observable<Answered> {
    return answers$.pipe(
      timeout({ first: handshakeTimeoutMs, scheduler: this.context.scheduler }),
      first(),
      tap(([connection]) => connection.end()),
    )
  }

  /** The report waits for a failed test of the direct link, because a tunnel can also win by chance, as when a pause of the peer ends. */
  #report(route: Route, at: Address, cause: unknown): void {
    const [{ peer }, via, address] = [route, route.via.value, formatAddress(at)]
    if (via === undefined || route.stage === 'reported') return
    route.stage = 'reported'
    const way = via === peer ? 'over connections that the peer opens' : `through ${via}`
    const message =
      `${peer} is alive, but this node cannot connect to it at ${address} (${messageOf(cause)}), so messages travel ${way}: ` +
      'check the firewalls and network policies between the two'
    this.context.report({ kind: 'relayed', message, peer, address })
  }

  #askForCalls(): void {
    const unreachable = [...this.#routes.values()].filter(({ stage }) => stage !== 'dialling')
    this.membership.askForCalls(unreachable.map(({ peer }) => peer))
  }

  /** The services then dial again, and so take the direct link back. */
  #remove(route: Route): void {
    const { peer, stage } = route
    this.#routes.delete(peer)
    route.ended.next()
    if (stage === 'dialling') return
    this.#askForCalls()
    for (const channel of [...this.context.channels])
      if (channel.peer === peer && channel.isOwnTunnel) channel.interrupt('the tunnel is no longer needed')
  }
}
