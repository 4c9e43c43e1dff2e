import * as t from 'io-ts'
import {
  defer,
  EMPTY,
  filter,
  mergeAll,
  mergeMap,
  type Observable,
  repeat,
  retry,
  startWith,
  Subject,
  Subscription,
  take,
  takeUntil,
  tap,
  timeout,
  timer,
} from 'rxjs'
import { exhaustMapBy, filterMap } from '../../core/lib/operators.js'
import type { PeerName } from '../../core/state/messages/message.js'
import type { ChannelEvents } from './channel.js'
import { answer$, type Answered, attempt$, type Connections, type FrameConnection, ignored } from './connections.js'
import { type ChannelContext, PeerChannel, type Service } from './peer-channel.js'
import { type Membership, Routes, type Tunnels } from './routes.js'
import { maxChunkBytes, tunnel$ } from './tunnel.js'

/** The frames before a tunnel begins. Later versions may add properties. */
const Signal = t.union([
  /** Asks a relay for a tunnel to a peer. */
  t.type({ kind: t.literal('forward'), to: t.string }),
  /** The dialler calls back. The acceptor keeps the channel until it needs a tunnel to the dialler. */
  t.type({ kind: t.literal('offer') }),
  /** The tunnel begins. A relay says at which address it sees the other end. */
  t.intersection([t.type({ kind: t.literal('open') }), t.partial({ remote: t.string })]),
])
type Signal = t.TypeOf<typeof Signal>

const frameOf = (signal: Signal): Buffer => Buffer.from(JSON.stringify(signal))

const readSignal = (frame: Buffer): Signal => {
  const signal: unknown = JSON.parse(frame.toString())
  if (Signal.is(signal)) return signal
  throw new Error('a frame of the relay is malformed')
}

/** Each tunnel through this node takes two sockets, and a few chunks of memory. */
export const maxForwarded = 512
/** An unused offer is replaced after this time, because its connection may have died unnoticed. */
const offerMs = 10_000
const offerRetryMs = 1000

/**
 * The service that every node has. Its channels carry tunnels to peers that cannot be dialled, in two ways:
 *
 * - A third member passes the bytes on. That helps if the link between two nodes is cut.
 * - The peer calls back. That helps if nobody can dial the peer. A relay can be called back, too.
 */
export class Relay implements Service, Tunnels {
  readonly service = 'grapevine-rx:relay'
  readonly maxFrameBytes = maxChunkBytes
  readonly routes: Routes
  readonly #offers = new Map<PeerName, PeerChannel>()
  readonly #offered = new Subject<void>()
  /** The channels over which peers have asked this node to forward. */
  readonly #forwarded = new Set<PeerChannel>()
  readonly #closed = new Subject<void>()

  constructor(
    private readonly context: ChannelContext,
    private readonly connections: Connections,
    private readonly membership: Membership,
  ) {
    this.routes = new Routes(context, connections, membership, this)
  }

  /** From now on, keeps one offer open to each peer that asks for it. */
  callBack(): void {
    const callers$ = this.membership.callers$()
    const offers$ = (peer: PeerName): Observable<unknown> =>
      this.#offer$(peer).pipe(
        retry({ delay: () => timer(offerRetryMs, this.context.scheduler) }),
        repeat(),
        takeUntil(callers$.pipe(filter((callers) => !callers.includes(peer)))),
      )
    callers$
      .pipe(
        mergeAll(),
        exhaustMapBy((peer) => peer, offers$),
        takeUntil(this.#closed),
      )
      .subscribe()
  }

  /** Ends all channels but those that carry a tunnel of this node. Such a tunnel ends with the channel inside it. */
  close(): void {
    this.#closed.next()
    for (const channel of [...this.#forwarded, ...this.#offers.values()]) channel.interrupt('this node has stopped')
  }

  hasCalledBack(peer: PeerName): boolean {
    return this.#offers.has(peer)
  }

  calledBack$(peer: PeerName): Observable<FrameConnection> {
    return this.#offered.pipe(
      startWith(undefined),
      filterMap(() => this.#offers.get(peer)),
      take(1),
      mergeMap((channel) => {
        this.#offers.delete(peer)
        channel.write(frameOf({ kind: 'open' }))
        return tunnel$(this.connections, channel, { isDialler: true, remote: channel.remote, via: peer })
      }),
    )
  }

  relayed$(peer: PeerName, relay: PeerName): Observable<FrameConnection> {
    return this.#dial$(relay).pipe(
      mergeMap((channel) => answer$(channel, frameOf({ kind: 'forward', to: peer }))),
      mergeMap((answered) => this.#tunnel$(answered, true)),
    )
  }

  readonly accept = (channel: PeerChannel): ChannelEvents => ({
    ...ignored,
    received: (frame) => {
      const signal = readSignal(frame)
      if (signal.kind === 'forward') this.#forward(channel, signal.to)
      else if (signal.kind === 'offer') this.#keep(channel)
      else this.#acceptTunnel([channel, frame])
    },
  })

  /** A channel to the same service of a live peer, at the address that the peer advertises. */
  #dial$(peer: PeerName, isDirect = false): Observable<PeerChannel> {
    return attempt$((succeed, fail) => {
      const at = this.membership.addressOf(peer)
      const events = { ...ignored, opened: () => succeed(channel), closed: fail }
      const channel: PeerChannel = new PeerChannel(this.context, { peer, service: this, events })
      if (at === undefined) fail(`${peer} is not alive`)
      else channel.open((salt) => (isDirect ? this.routes.direct$(at, salt) : this.routes.any$(peer, at, salt, false)))
      return channel.destroy
    })
  }

  #tunnel$([channel, frame]: Answered<PeerChannel>, isDialler: boolean): Observable<FrameConnection> {
    return defer(() => {
      const signal = readSignal(frame)
      if (signal.kind !== 'open') throw new Error(`an unexpected ${signal.kind}`)
      return tunnel$(this.connections, channel, {
        isDialler,
        remote: signal.remote ?? channel.remote,
        via: channel.peer,
      })
    }).pipe(tap({ error: channel.destroy }))
  }

  #acceptTunnel(answered: Answered<PeerChannel>): void {
    new PeerChannel(this.context).open(() => this.#tunnel$(answered, false).pipe(mergeMap((tunnel) => answer$(tunnel))))
  }

  /** Completes when the peer has taken the offer, or has left it unused for `offerMs`. */
  #offer$(peer: PeerName): Observable<unknown> {
    return this.#dial$(peer, true).pipe(
      mergeMap((channel) => answer$(channel, frameOf({ kind: 'offer' }))),
      timeout({ first: offerMs, with: () => EMPTY, scheduler: this.context.scheduler }),
      tap((answered) => this.#acceptTunnel(answered)),
    )
  }

  #keep(channel: PeerChannel): void {
    this.#offers.get(channel.peer)?.destroy()
    this.#offers.set(channel.peer, channel)
    channel.events = { ...ignored, closed: () => this.#offers.delete(channel.peer) }
    this.#offered.next()
  }

  #forward(source: PeerChannel, to: PeerName): void {
    if (this.#forwarded.size >= maxForwarded) return source.end()
    this.#forwarded.add(source)
    let target: PeerChannel | undefined
    const end = (): void => {
      this.#forwarded.delete(source)
      dialling.unsubscribe()
      source.end()
      target?.end()
    }
    source.events = { ...ignored, closed: end }
    const join = (from: PeerChannel, onto: PeerChannel): void => {
      onto.write(frameOf({ kind: 'open', remote: from.remote }))
      const received = (chunk: Buffer): void => (onto.write(chunk) ? undefined : from.setPaused(true))
      from.events = { received, drained: () => onto.setPaused(false), closed: end }
    }
    const dialling = new Subscription()
    const next = (opened: PeerChannel): void => {
      target = opened
      join(source, target)
      join(target, source)
    }
    dialling.add(this.#dial$(to).subscribe({ next, error: end }))
  }
}
