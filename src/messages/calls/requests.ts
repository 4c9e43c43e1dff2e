import {
  interval,
  map,
  Observable,
  of,
  retry,
  Subject,
  type Subscriber,
  type Subscription,
  switchMap,
  takeWhile,
  type TeardownLogic,
  throwError,
  timer,
} from 'rxjs'
import { BoundedMap } from '../../core/lib/bounded-map.js'
import { type PeerName, ValueError } from '../../index.js'
import { maxTimerMs } from '../../lib/arguments.js'
import { boundToContext } from '../../lib/async-context.js'
import { reasonOf, show } from '../../lib/show.js'
import type { MessagesContext } from '../context.js'
import type { Opening, Reply } from '../delivery/envelope.js'
import { full, type Outbox } from '../delivery/outbox.js'
import type { Payload } from '../delivery/payload.js'
import type { Entry } from '../delivery/queue.js'
import type { RequestOptions } from '../types.js'
import { Balancer } from './balancer.js'
import { type RemoteError, RequestError } from './request-error.js'

/** The target of `requestAny` and `streamAny`. */
export const anyNode = Symbol('any node')

type Target = PeerName | undefined | typeof anyNode
type Code = RequestError['code']

/** One subscription to a request or a stream. */
interface Call {
  readonly kind: Opening[0]
  readonly target: Target
  readonly topic: string
  readonly payload: Payload
  /** For a stream, this only limits the search for a node. */
  readonly timeoutMs: number
  attempt: Attempt | undefined
  /** Chooses the node for `requestAny` and `streamAny`. */
  balancer?: Balancer
}

/** A call that is on its way to a peer, or whose handler runs there. */
interface Attempt {
  readonly call: Call
  readonly peer: PeerName
  readonly id: number
  readonly entry: Entry
  readonly subscriber: Subscriber<unknown>
  hasValues: boolean
  quietMs: number
}

const defaultTimeoutMs = 10_000
/** How often `requestAny` looks again while no node is available. */
const searchIntervalMs = 100
/** The caller of a quiet stream asks this often whether its source still runs, and gives up after the longer time. */
const checkIntervalMs = 5000
const maxQuietMs = 35_000

const remoteCodes: readonly string[] = ['GONE', 'INVALID', 'NO_HANDLER', 'OVERFLOW'] satisfies Code[]

/** The calling side of requests and streams. */
export class Requests {
  /** By peer, then by id. So only the peer that was asked can reply. */
  readonly #attempts = new Map<PeerName, Map<number, Attempt>>()
  readonly #balancers = new BoundedMap<string, Balancer>(1000)
  readonly #ended = new Subject<void>()
  #checks: Subscription | undefined
  #lastId = 0
  #isClosed = false

  /** The requests that wait for their response. Streams do not count, because they may never end. */
  running = 0
  readonly ended$ = this.#ended.asObservable()

  /** @param whenOpen$ Delays a call until the node has joined or closed. */
  constructor(
    private readonly context: MessagesContext,
    private readonly outbox: Outbox,
    private readonly whenOpen$: () => Observable<unknown> | undefined,
  ) {}

  /** Only the caller knows the type of the replies. */
  call$<R>(kind: Call['kind'], target: Target, topic: string, value: unknown, options: RequestOptions): Observable<R> {
    const { topics, scheduler } = this.context
    const { timeoutMs = defaultTimeoutMs, headers } = options
    if (!(timeoutMs >= 0 && timeoutMs <= maxTimerMs))
      throw new ValueError(`"timeoutMs" must be from 0 to ${maxTimerMs}, not ${show(timeoutMs)}`)
    const payload = topics.encode(topic, 'request', value, headers)
    return new Observable((subscriber) => {
      const call: Call = { kind, target, topic, payload, timeoutMs: Math.ceil(timeoutMs), attempt: undefined }
      const asked$ = target === anyNode ? this.#askAny$(call) : new Observable((one) => this.#ask(call, target, one))
      const replies$ = (this.whenOpen$()?.pipe(switchMap(() => asked$)) ?? asked$) as Observable<R>
      if (kind === 'stream') return replies$.subscribe(boundToContext(subscriber))
      // The `timeout` operator would unsubscribe before the error could say whether the request has left, and it costs more.
      const deadline = scheduler.schedule(() => observer.error(timeoutOf(call)), timeoutMs)
      const observer = boundToContext(subscriber)
      const replies = replies$.subscribe(observer)
      this.running += 1
      return () => {
        deadline.unsubscribe()
        replies.unsubscribe()
        this.running -= 1
        this.#ended.next()
      }
    })
  }

  take(peer: PeerName, reply: Reply): void {
    const attempt = this.#attempts.get(peer)?.get(reply[1])
    if (attempt === undefined) return
    const { call, subscriber } = attempt
    attempt.quietMs = 0
    if (reply[0] === 'running') return
    if (reply[0] === 'error') {
      const [, , code, detail, hasRun, { value }] = reply
      const known = remoteCodes.includes(code) ? (code as Code) : 'HANDLER_FAILED'
      const cause = value as RemoteError | undefined
      return this.#fail(attempt, errorOf(call, peer, known, hasRun ? 'yes' : 'no', detail, cause))
    }
    const isLast = reply[0] === 'complete' || call.kind === 'request'
    if (isLast) this.#forget(attempt)
    attempt.hasValues = true
    call.balancer?.succeeded(peer)
    try {
      if (reply[0] === 'next') subscriber.next(this.context.topics.decode(call.topic, 'response', reply[2].value))
      if (isLast) subscriber.complete()
    } catch (cause) {
      subscriber.error(errorOf(call, peer, 'INVALID', 'yes', `the response fails validation: ${reasonOf(cause)}`))
    }
  }

  /** Ends the calls to a peer up to an id. The peer is not told. */
  failAll(peer: PeerName, detail: string, lastId = Infinity): void {
    for (const attempt of this.#attemptsTo(peer)) if (attempt.id <= lastId) this.#fail(attempt, goneOf(attempt, detail))
    if (this.#attempts.get(peer)?.size === 0) this.#attempts.delete(peer)
  }

  /** Moves the calls of `requestAny` that still wait for a connection to this peer to other nodes. */
  reroute(peer: PeerName): void {
    for (const attempt of this.#attemptsTo(peer)) {
      if (attempt.call.target === anyNode && !attempt.entry.wasWritten)
        this.#fail(attempt, goneOf(attempt, 'the peer cannot be reached'))
    }
  }

  /** Fails all calls that start from now on. */
  close(): void {
    this.#isClosed = true
    this.#checks?.unsubscribe()
  }

  #ask(call: Call, peer: PeerName | undefined, subscriber: Subscriber<unknown>): TeardownLogic {
    const { directory, scheduler } = this.context
    const { kind, topic, payload, timeoutMs } = call
    // The error comes in a later turn, so that `retry` cannot block the event loop.
    const refuse = (code: Code, detail: string) =>
      scheduler.schedule(() => subscriber.error(errorOf(call, peer, code, 'no', detail)))
    if (this.#isClosed) return refuse('GONE', 'the messages of this node are closed')
    if (peer === undefined) return refuse('GONE', 'the peer is undefined; has this node joined?')
    if (directory.isDown(peer)) return refuse('GONE', 'the peer has left, failed or closed its messages')
    if (this.outbox.isFull(peer)) return refuse('OVERFLOW', full.detail)
    const id = ++this.#lastId
    const opening: Opening =
      kind === 'stream' ? [kind, id, topic, payload.body] : [kind, id, topic, payload.body, timeoutMs]
    let entry: Entry
    try {
      entry = this.outbox.send(peer, opening, payload.binaries) as Entry // the peer is not gone
    } catch (tooLarge) {
      return refuse('INVALID', reasonOf(tooLarge))
    }
    const attempt = (call.attempt = { call, peer, id, entry, subscriber, hasValues: false, quietMs: 0 })
    this.#attempts.set(peer, (this.#attempts.get(peer) ?? new Map<number, Attempt>()).set(id, attempt))
    if (kind === 'stream') this.#watchStreams()
    return () => {
      if (this.#forget(attempt) && entry.wasWritten) this.outbox.send(peer, ['cancel', id])
    }
  }

  /** Tries one node after the other, for as long as no handler has run. */
  #askAny$(call: Call): Observable<unknown> {
    const { directory, scheduler } = this.context
    const balancer = (call.balancer = this.#balancers.get(call.topic) ?? new Balancer())
    if (!this.#balancers.has(call.topic)) this.#balancers.set(call.topic, balancer)
    const tried: PeerName[] = []
    let searchedMs = 0
    const openCallsOf = (peer: PeerName): number =>
      tried.includes(peer) || this.outbox.isReconnecting(peer) ? Infinity : (this.#attempts.get(peer)?.size ?? 0)
    const askNext$ = new Observable((subscriber) => {
      call.attempt = undefined
      if (this.#isClosed) return this.#ask(call, undefined, subscriber)
      const peer = balancer.choose(directory.answerers(call.topic), openCallsOf)
      if (peer === undefined) return subscriber.error(timeoutOf(call))
      tried.push(peer)
      return this.#ask(call, peer, subscriber)
    })
    const pause$ = (error: RequestError): Observable<unknown> => {
      if (error.peer !== undefined) balancer.failed(error.peer)
      const canMove = error.hasRun === 'no' && error.code !== 'INVALID' && !this.#isClosed
      if (!canMove || (call.kind === 'stream' && searchedMs >= call.timeoutMs)) return throwError(() => error)
      if (error.peer !== undefined) return of(error.peer)
      tried.length = 0
      searchedMs += searchIntervalMs
      return timer(searchIntervalMs, scheduler)
    }
    return askNext$.pipe(retry({ delay: pause$ }))
  }

  /** One timer for all streams, because most of them end long before their first check. */
  #watchStreams(): void {
    if (this.#checks?.closed === false) return
    this.#checks = interval(checkIntervalMs, this.context.scheduler)
      .pipe(
        map(() => [...this.#attempts.keys()].flatMap((peer) => this.#attemptsTo(peer))),
        map((attempts) => attempts.filter(({ call }) => call.kind === 'stream')),
        takeWhile((streams) => streams.length > 0),
      )
      .subscribe((streams) => streams.forEach((attempt) => this.#check(attempt)))
  }

  #check(attempt: Attempt): void {
    attempt.quietMs += checkIntervalMs
    if (attempt.quietMs > maxQuietMs)
      attempt.subscriber.error(goneOf(attempt, `the peer has not replied for ${maxQuietMs / 1000} s`))
    else this.outbox.send(attempt.peer, ['check', attempt.id])
  }

  #attemptsTo(peer: PeerName): Attempt[] {
    return [...(this.#attempts.get(peer)?.values() ?? [])]
  }

  /** The error comes at the end of the turn, so that its subscriber cannot call again while the queues change. */
  #fail(attempt: Attempt, error: RequestError): void {
    this.#forget(attempt)
    attempt.subscriber.add(this.context.scheduler.schedule(() => attempt.subscriber.error(error)))
  }

  /** Also takes the call out of its queue, so that it is never sent after its caller has given up. Returns whether it was open. */
  #forget({ peer, id, entry }: Attempt): boolean {
    entry.queue.drop(entry)
    return this.#attempts.get(peer)?.delete(id) === true
  }
}

const hasRunOf = (attempt: Attempt | undefined): RequestError['hasRun'] =>
  attempt?.hasValues === true ? 'yes' : attempt?.entry.wasWritten === true ? 'perhaps' : 'no'

const goneOf = (attempt: Attempt, detail: string): RequestError =>
  errorOf(attempt.call, attempt.peer, 'GONE', hasRunOf(attempt), detail)

const timeoutOf = (call: Call): RequestError => {
  const { target, attempt, timeoutMs } = call
  const peer = target === anyNode ? attempt?.peer : target
  if (peer !== undefined) return errorOf(call, peer, 'TIMEOUT', hasRunOf(attempt), `no response within ${timeoutMs} ms`)
  return errorOf(call, peer, 'NO_HANDLER', 'no', `no node that answers it was available for ${timeoutMs} ms`)
}

const errorOf = (
  { kind, topic }: Call,
  peer: PeerName | undefined,
  code: Code,
  hasRun: RequestError['hasRun'],
  detail: string,
  cause?: RemoteError,
): RequestError => {
  const message = `the ${kind} ${show(topic)}${peer === undefined ? '' : ` to ${peer}`} failed: ${detail}`
  return new RequestError(message, { code, peer, topic, hasRun }, cause)
}
