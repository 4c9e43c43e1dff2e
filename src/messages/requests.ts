import { Observable, type Subscriber, type Subscription } from 'rxjs'
import { BoundedMap } from '../core/lib/bounded-map.js'
import { GossipError, type PeerName, ValueError } from '../index.js'
import { messageOf, show } from '../lib/show.js'
import { type Box, box, type Reply } from './envelope.js'
import { type MessagesContext, maxTimeoutMs } from './environment.js'
import { full, type Outbox } from './outbox.js'
import type { Entry } from './queue.js'

/** Why a request has no answer, or why a stream has ended early. */
export class RequestError extends GossipError {
  constructor(
    /**
     * - `GONE`: the peer has left, failed or restarted, is unknown, or cannot be reached. Its handler may have run.
     * - `NO_HANDLER`: the peer does not answer this topic, or `requestAny` has found no available node that does.
     * - `OVERFLOW`: a queue had no room for the question, the answer or a value of the stream.
     * - `REFUSED`: the handler has failed, or a value is invalid. The message contains the reason.
     * - `TIMEOUT`: there was no answer in time.
     */
    readonly code: 'GONE' | 'NO_HANDLER' | 'OVERFLOW' | 'REFUSED' | 'TIMEOUT',
    message: string,
  ) {
    super(message)
  }
}

/** The target of `requestAny` and `streamAny`. */
export const anyNode = Symbol('any node')

type Target = PeerName | undefined | typeof anyNode

/** One subscription to a request or a stream. */
interface Call {
  readonly target: Target
  readonly topic: string
  readonly question: Box
  /** `undefined` for a stream. */
  readonly timeoutMs: number | undefined
  readonly subscriber: Subscriber<unknown>
  attempt: Attempt | undefined
  /** The nodes on which `requestAny` could not start. */
  tried: PeerName[] | undefined
  /** Schedules the next search of `requestAny`. */
  timer: Subscription | undefined
  /** How long it has searched so far. */
  searchedMs: number
}

/** A question that is on its way to a peer, or whose handler runs there. */
interface Attempt {
  readonly call: Call
  readonly peer: PeerName
  readonly id: number
  readonly entry: Entry
}

const defaultTimeoutMs = 10_000
/** How often `requestAny` looks again while no node is available. */
const searchIntervalMs = 100

/** The calling side of requests and streams. */
export class Requests {
  /** By peer, then by id. So only the peer that was asked can reply. */
  readonly #attempts = new Map<PeerName, Map<number, Attempt>>()
  /** For each topic, the index of the node that `requestAny` chose last. */
  readonly #lastChoices = new BoundedMap<string, { index: number }>(1000)
  #lastId = 0
  #openRequests = 0
  #isClosed = false

  constructor(
    private readonly context: MessagesContext,
    private readonly outbox: Outbox,
  ) {}

  /** Whether a request waits for its answer. Streams do not count, because they may never end. */
  get isWaiting(): boolean {
    return this.#openRequests > 0
  }

  request(target: Target, topic: string, value: unknown, timeoutMs = defaultTimeoutMs): Observable<unknown> {
    if (timeoutMs >= 0 && timeoutMs <= maxTimeoutMs) return this.#call(target, topic, value, Math.ceil(timeoutMs))
    throw new ValueError(`"timeoutMs" must be from 0 to ${maxTimeoutMs}, not ${show(timeoutMs)}`)
  }

  stream(target: Target, topic: string, value: unknown): Observable<unknown> {
    return this.#call(target, topic, value, undefined)
  }

  take(peer: PeerName, reply: Reply): void {
    const attempt = this.#attempts.get(peer)?.get(reply[1])
    if (attempt === undefined) return
    const { call } = attempt
    const isLast = reply[0] !== 'next' || call.timeoutMs !== undefined
    if (isLast) this.#forget(attempt)
    if (reply[0] === 'error') {
      const [, , code, detail] = reply
      if (code === 'NO_HANDLER') return this.#notStarted(call, peer, code, detail)
      return this.#fail(call, peer, code === 'OVERFLOW' || code === 'GONE' ? code : 'REFUSED', detail)
    }
    try {
      if (reply[0] === 'next') call.subscriber.next(this.context.topics.decode(call.topic, reply[2][0], 'answer'))
      if (isLast) call.subscriber.complete()
    } catch (cause) {
      this.#fail(call, peer, 'REFUSED', `the answer does not fit the schema: ${messageOf(cause)}`)
    }
  }

  /** Ends the calls to a peer up to an id. The peer is not told. */
  failAll(peer: PeerName, detail: string, lastId = Infinity): void {
    for (const attempt of [...(this.#attempts.get(peer)?.values() ?? [])]) {
      if (attempt.id > lastId) return
      this.#forget(attempt)
      if (attempt.entry.wasWritten) this.#fail(attempt.call, peer, 'GONE', detail)
      else this.#notStarted(attempt.call, peer, 'GONE', detail)
    }
    if (this.#attempts.get(peer)?.size === 0) this.#attempts.delete(peer)
  }

  /** Moves the calls of `requestAny` that still wait for a connection to this peer to other nodes. */
  reroute(peer: PeerName): void {
    for (const attempt of [...(this.#attempts.get(peer)?.values() ?? [])]) {
      if (attempt.call.target !== anyNode || attempt.entry.wasWritten) continue
      this.#forget(attempt)
      this.#start(attempt.call)
    }
  }

  /** Fails all calls that start from now on. */
  close(): void {
    this.#isClosed = true
  }

  #call(target: Target, topic: string, value: unknown, timeoutMs: number | undefined): Observable<unknown> {
    const { topics, scheduler } = this.context
    const question = box(topics.encode(topic, value))
    return new Observable((subscriber) => {
      const call: Call = {
        target,
        topic,
        question,
        timeoutMs,
        subscriber,
        attempt: undefined,
        tried: undefined,
        timer: undefined,
        searchedMs: 0,
      }
      const timeout =
        timeoutMs === undefined ? undefined : scheduler.schedule(() => this.#timeOut(call, timeoutMs), timeoutMs)
      if (timeout !== undefined) this.#openRequests += 1
      this.#start(call)
      return () => {
        if (timeout !== undefined) this.#openRequests -= 1
        timeout?.unsubscribe()
        this.#cancel(call)
      }
    })
  }

  #start(call: Call): void {
    if (this.#isClosed) return this.#fail(call, undefined, 'GONE', 'the messages of this node are closed')
    if (call.target === undefined)
      return this.#fail(call, undefined, 'GONE', 'the peer is undefined; has this node joined?')
    try {
      const peer = call.target === anyNode ? this.#choose(call) : call.target
      if (peer !== undefined) return this.#ask(call, peer)
      // A stream has no timeout of its own.
      if (call.timeoutMs === undefined && call.searchedMs >= defaultTimeoutMs)
        return this.#timeOut(call, defaultTimeoutMs)
      call.tried = undefined
      call.searchedMs += searchIntervalMs
      call.timer = this.context.scheduler.schedule(() => this.#start(call), searchIntervalMs)
    } catch (cause) {
      this.#failWith(call, cause)
    }
  }

  #ask(call: Call, peer: PeerName): void {
    const { topic, question, timeoutMs } = call
    const isDown = this.context.directory.isDown(peer)
    if (!isDown && this.outbox.isFull(peer)) return this.#notStarted(call, peer, 'OVERFLOW', full.detail)
    const id = ++this.#lastId
    const entry = isDown
      ? undefined
      : this.outbox.send(
          peer,
          timeoutMs === undefined ? ['stream', id, topic, question] : ['request', id, topic, question, timeoutMs],
        )
    if (entry === undefined)
      return this.#notStarted(call, peer, 'GONE', 'the peer has left, failed or closed its messages')
    call.attempt = { call, peer, id, entry }
    this.#attempts.set(peer, (this.#attempts.get(peer) ?? new Map<number, Attempt>()).set(id, call.attempt))
  }

  /** The available node with the fewest open calls of this node. Equal ones take turns. */
  #choose({ topic, tried }: Call): PeerName | undefined {
    const nodes = this.context.directory.answerers(topic)
    const last = this.#lastChoices.get(topic) ?? { index: -1 }
    if (last.index === -1) this.#lastChoices.set(topic, last)
    const first = last.index + 1
    let fewest = Infinity
    for (let i = first; i < first + nodes.length; i++) {
      const peer = nodes[i % nodes.length] as PeerName
      const open = this.#attempts.get(peer)?.size ?? 0
      if (open >= fewest || tried?.includes(peer) === true || this.outbox.isReconnecting(peer)) continue
      fewest = open
      last.index = i % nodes.length
    }
    return fewest === Infinity ? undefined : nodes[last.index]
  }

  /** The handler on this peer has certainly not started, so `requestAny` may try another. */
  #notStarted(call: Call, peer: PeerName, code: RequestError['code'], detail: string): void {
    if (call.target !== anyNode) return this.#fail(call, peer, code, detail)
    call.tried = [...(call.tried ?? []), peer]
    this.#start(call)
  }

  #timeOut(call: Call, timeoutMs: number): void {
    const isSearching = call.target === anyNode && call.attempt === undefined
    if (isSearching)
      this.#fail(call, undefined, 'NO_HANDLER', `no node that answers it was available for ${timeoutMs} ms`)
    else this.#fail(call, call.attempt?.peer, 'TIMEOUT', `no answer within ${timeoutMs} ms`)
  }

  #fail(call: Call, peer: PeerName | undefined, code: RequestError['code'], detail: string): void {
    const subject = `the ${call.timeoutMs === undefined ? 'stream' : 'request'} ${show(call.topic)}`
    this.#failWith(
      call,
      new RequestError(code, `${subject}${peer === undefined ? '' : ` to ${peer}`} failed: ${detail}`),
    )
  }

  /** The error comes at the end of the turn, so that `retry` cannot block the event loop. */
  #failWith(call: Call, error: unknown): void {
    this.#cancel(call)
    this.context.scheduler.schedule(() => call.subscriber.error(error))
  }

  #cancel({ attempt, timer }: Call): void {
    timer?.unsubscribe()
    if (attempt === undefined) return
    this.#forget(attempt)
    if (attempt.entry.wasWritten) this.outbox.send(attempt.peer, ['cancel', attempt.id])
  }

  /** Also takes the question out of its queue, so that it is never sent after its caller has given up. */
  #forget({ call, peer, id, entry }: Attempt): void {
    call.attempt = undefined
    this.#attempts.get(peer)?.delete(id)
    entry.queue.drop(entry)
  }
}
