import {
  concatMap,
  defer,
  filter,
  finalize,
  map,
  merge,
  Observable,
  type Observer,
  of,
  type SchedulerLike,
  type Subscriber,
  take,
  takeWhile,
  tap,
  timer,
} from 'rxjs'
import { type Address, formatAddress } from '../../../lib/pure/address.js'
import { perform } from '../../../lib/pure/operators.js'
import type { Digest } from '../state/digests/digest.js'
import type { DigestMessage, RefusalMessage, ReplyMessage, Sender } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { type Admitted, envelopeOf, type Incoming, type Origin, replyTo } from '../state/routing.js'

export const maxPendingExchanges = 1024

/** An exchange for a feature waits while this many are in flight. It is well below the unknown addresses that TCP dials at once. */
const maxExchangesInFlight = 32

/** An exchange that this node starts. */
export interface Request {
  /** A `probe` only asks for an ack, or for single peers. The others are anti-entropy: with a `peer`, or with a `seed`. */
  readonly purpose: 'peer' | 'seed' | 'probe'
  readonly to: Address
  /** The peer at that address. A missing reply is evidence against it. */
  readonly peer?: Replica | undefined
  readonly digest: Digest
  /** Set if the digest needs a new connection. */
  readonly route?: 'new' | undefined
  /** Set if the digest goes back over a connection that the other node has opened. */
  readonly over?: Origin
  /** Set if the request checks a rumor. This node then passes the reply on as a rumor. */
  readonly isForRumor?: boolean
}

export type ExchangeAnswer =
  | ({ readonly kind: 'replied' } & Incoming<ReplyMessage>)
  | ({ readonly kind: 'refused' } & Incoming<RefusalMessage>)
  /** The address led to this node itself. */
  | { readonly kind: 'echoed' }
  /** No connection could be made. `isClosed`: the host refused it, or an unknown node has taken the address. */
  | { readonly kind: 'unreachable'; readonly detail: string; readonly isClosed?: boolean }
  /** This process lacks a resource to send the digest, which says nothing about the peer. */
  | { readonly kind: 'unsent' }

/**
 * What the lack of an answer means as time passes:
 *
 * - `late`: the ack is overdue, which counts as a failed probe.
 * - `timed-out`: nothing waits for the reply any more. If it arrives, it is merged all the same.
 * - `abandoned`: the node forgets the exchange.
 */
const silences = ['late', 'timed-out', 'abandoned'] as const
type Silence = (typeof silences)[number]

/** The result of an exchange so far. */
export type Outcome = (ExchangeAnswer | { readonly kind: Silence }) & {
  readonly request: Request
  /** The awake time since the digest was sent. */
  readonly elapsedMs: number
  /** The last silence before this outcome, if there was one. */
  readonly after: Silence | undefined
}

export type ExchangeReply = Outcome & { readonly kind: 'replied' }

/** Starts an exchange for each subscriber. Emits the silences, if any, and then the answer or `abandoned`. Completes after that. */
export type Exchange = (request: Request) => Observable<Outcome>

/** Sends a digest when it is subscribed to, and emits the answer. */
type SendDigest = (digest: DigestMessage, request: Request) => Observable<ExchangeAnswer>

/**
 * Scuttlebutt's push-pull exchange (van Renesse et al. 2008, section 3.2) as its initiator sees it. Each exchange is also a probe, and
 * its reply is the ack. The timeouts follow the measured round-trip times.
 *
 * ```
 * initiator                        responder
 *     | ── digest: what I have ──────> |
 *     | <─ reply: rows, deltas ─────── |   what you lack, and what I lack
 *     | ── deltas ───────────────────> |   only if the responder lacks something
 * ```
 */
export const exchangeOver =
  (
    send: SendDigest,
    state: State<'own' | 'peers' | 'requests' | 'inFlight' | 'roundTrips'>,
    scheduler: SchedulerLike,
  ): Exchange =>
  (request) =>
    defer(() => {
      const { roundTrips, inFlight, settings } = state
      const sentMs = scheduler.now()
      const address = formatAddress(request.to)
      const afterMs = {
        late: roundTrips.timeoutMsAt(address),
        'timed-out': settings.exchangeTimeoutMs,
        abandoned: roundTrips.maxMs,
      }
      // Most replies come in time, so each timer is set only when the one before has fired.
      const silences$ = of(...silences).pipe(
        concatMap((kind) => timer(sentMs + afterMs[kind] - scheduler.now(), scheduler).pipe(map(() => ({ kind })))),
      )
      let lastSilence: Silence | undefined
      inFlight.add(request)
      return merge(send(digestMessage(state, request), request), silences$).pipe(
        map((result): Outcome => ({ ...result, request, elapsedMs: scheduler.now() - sentMs, after: lastSilence })),
        tap(({ kind, elapsedMs }) => {
          inFlight.delete(request)
          if (kind === 'replied') roundTrips.measured(elapsedMs, address)
          else if (kind === 'late' || kind === 'timed-out') lastSilence = kind
        }),
        takeWhile(isOpen, true),
        finalize(() => inFlight.delete(request)),
      )
    })

/**
 * Starts exchanges through the loop of the node: `requests` starts them, and `outcomes$` has the outcomes of all. Such an exchange goes on
 * when its subscriber has lost interest, so that a late reply still counts.
 */
export const askThrough =
  (requests: Observer<Request>, outcomes$: Observable<Outcome>): Exchange =>
  (request) =>
    outcomes$.pipe(
      filter((outcome) => outcome.request === request),
      takeWhile(isOpen, true),
      tap({ subscribe: () => requests.next(request) }),
    )

/** Emits once, when few exchanges are in flight. It paces the features of a new node, which ask for an exchange with every peer. */
export const roomForExchange = (outcomes$: Observable<Outcome>, { inFlight }: State<'inFlight'>): Observable<unknown> =>
  merge(of('now'), outcomes$).pipe(
    filter(() => inFlight.size < maxExchangesInFlight),
    take(1),
  )

export const isOpen = ({ kind }: Outcome): boolean => kind === 'late' || kind === 'timed-out'

const digestMessage = (state: State<'own' | 'peers' | 'requests'>, { to, peer, digest }: Request): DigestMessage => {
  const { peers, requests, settings } = state
  const asksForUnknownPeers = settings.isObserver || peers.asksForUnknown(peer)
  requests.last += 1
  return {
    type: 'digest',
    ...envelopeOf(state),
    exchange: requests.last,
    to: formatAddress(to),
    ...digest,
    complete: digest.complete && asksForUnknownPeers,
    rangeRows: asksForUnknownPeers ? digest.rangeRows : undefined,
  }
}

/** Nothing could be sent to an address (`host:port`). */
export interface SendFailure {
  readonly kind: 'unreachable' | 'unsent'
  readonly address: string
  readonly detail: string
  readonly isClosed?: boolean
}

/**
 * Matches answers with the exchanges that wait for them: a message by its number, and a failure to send by its address. An answer that
 * no exchange waits for is dropped.
 *
 * Exchanges get their answers while `matching$` is subscribed to.
 */
export const pendingExchanges = (
  admitted$: Observable<Admitted>,
  failures$: Observable<SendFailure>,
  { journal, peers, seeds }: State<'peers' | 'seeds'>,
): { readonly sendDigest: SendDigest; readonly matching$: Observable<never> } => {
  /** `to`: the address as it was dialled. */
  const pending = new Map<
    number | undefined,
    { to: string; request: Request; subscriber: Subscriber<ExchangeAnswer> }
  >()

  const sendDigest: SendDigest = (message, request) =>
    new Observable<ExchangeAnswer>((subscriber) => {
      // Forged rumors can cause any number of exchanges, so the oldest one ends at the limit.
      if (pending.size >= maxPendingExchanges) pending.values().next().value?.subscriber.next({ kind: 'unsent' })
      pending.set(message.exchange, { to: message.to, request, subscriber })
      const { to, route, over } = request
      journal.emit(over === undefined ? { kind: 'send', to, message, route } : replyTo(over, message))
      return () => pending.delete(message.exchange)
    })

  /** The address of a crashed peer may have passed to a node of another cluster with the same name. Its reply would merge the two. */
  const isStranger = (sender: Sender, { to, peer }: Request): boolean => {
    if (peer === undefined || peer.name === sender.name) return false
    return peers.get(sender.name)?.generation !== sender.generation && seeds.at(formatAddress(to)) === undefined
  }

  const matchReply = (message: ReplyMessage, origin: Origin): void => {
    const waiting = pending.get(message.exchange)
    waiting?.subscriber.next(
      isStranger(message.sender, waiting.request)
        ? { kind: 'unreachable', detail: `${message.sender.name} has that address`, isClosed: true }
        : { kind: 'replied', message, origin },
    )
  }

  const matchMessage = ({ kind, message, origin }: Admitted): void => {
    if (message.type === 'reply') matchReply(message, origin)
    if (message.type === 'refusal') pending.get(message.exchange)?.subscriber.next({ kind: 'refused', message, origin })
    if (kind !== 'echo') return
    const waiting = pending.get(message.exchange)
    // The probe of a bare address may be for a process that claims this node's name. An attacker's echo must not cancel the reply.
    const isBareProbe = waiting?.request.purpose === 'probe' && waiting.request.peer === undefined
    if (waiting?.to === message.to && !isBareProbe) waiting.subscriber.next({ kind: 'echoed' })
  }

  const matchFailure = ({ address, ...failure }: SendFailure): void => {
    for (const { to, request, subscriber } of [...pending.values()]) {
      if (to === address && request.over === undefined) subscriber.next(failure)
    }
  }

  return { sendDigest, matching$: merge(admitted$.pipe(perform(matchMessage)), failures$.pipe(perform(matchFailure))) }
}
