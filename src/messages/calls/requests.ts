import { catchError, EMPTY, expand, from, interval, mergeAll, Observable, type Observer, type Subscription } from 'rxjs'
import { BoundedMap } from '../../core/lib/bounded-map.js'
import { type PeerName, ValueError } from '../../index.js'
import { maxTimerMs } from '../../lib/arguments.js'
import { boundToContext } from '../../lib/async-context.js'
import { reasonOf, show } from '../../lib/show.js'
import type { MessagesContext } from '../context.js'
import type { Opening, Payload, Reply } from '../delivery/envelope.js'
import { causes } from '../delivery/losses.js'
import type { Outbox } from '../delivery/outbox.js'
import type { Entry } from '../delivery/queue.js'
import { drainTopic } from '../topics.js'
import type { RequestOptions } from '../types.js'
import { type RemoteError, RequestError } from './request-error.js'

export const anyNode = Symbol('any node')

type Target = PeerName | undefined | typeof anyNode
type Code = RequestError['code']

/** One subscription to a request or a stream. With `anyNode`, it tries one peer after the other for as long as no handler has run. */
interface Call {
  readonly kind: Opening[0]
  readonly topic: string
  readonly payload: Payload
  /** For a stream, this only limits the search for a node. */
  readonly timeoutMs: number
  readonly observer: Observer<unknown>
  /** Only for `anyNode`. */
  readonly search: { readonly balancer: Balancer; readonly tried: PeerName[]; waitedMs: number } | undefined
  /** The other properties describe the current attempt. */
  peer: PeerName | undefined
  id: number
  entry?: Entry | undefined
  hasValues?: boolean
  quietMs: number
  /** What the attempt waits for: the join, a node, the next check of a stream, or the turn of its error. */
  waiting?: Subscription
}

const defaultTimeoutMs = 10_000
/** How often `requestAny` looks again while no node is available. */
const searchIntervalMs = 100
/** The caller of a stream asks this often whether its source still runs, and gives up after the longer time without a reply. */
const checkIntervalMs = 5000
const maxQuietMs = 35_000

const remoteCodes: readonly Code[] = ['GONE', 'INVALID', 'NO_HANDLER', 'OVERFLOW']

export class Requests {
  /** The calls that are on their way or run, by peer and then by id. So only the peer that was asked can reply. */
  readonly #open = new Map<PeerName | undefined, Map<number, Call>>()
  readonly #balancers = new BoundedMap<string, Balancer>(1000)
  #lastId = 0

  constructor(
    private readonly context: MessagesContext,
    private readonly outbox: Outbox,
  ) {}

  /** Only the caller knows the type of the replies. */
  call$<R>(kind: Call['kind'], target: Target, topic: string, value: unknown, options: RequestOptions): Observable<R> {
    const { topics, scheduler, phase, runningRequests } = this.context
    const { timeoutMs = defaultTimeoutMs, headers } = options
    if (!(timeoutMs >= 0 && timeoutMs <= maxTimerMs))
      throw new ValueError(`"timeoutMs" must be from 0 to ${maxTimerMs}, not ${show(timeoutMs)}`)
    const payload = topics.encode(topic, 'request', value, headers)
    return new Observable((subscriber) => {
      if (subscriber.closed) return // `forkJoin` subscribes to its later sources even if an earlier one has ended it
      const observer = boundToContext(subscriber) as Observer<unknown>
      const search = target === anyNode ? { balancer: this.#balancerOf(topic), tried: [], waitedMs: 0 } : undefined
      const peer = target === anyNode ? undefined : target
      const call: Call = { kind, topic, payload, timeoutMs, observer, search, peer, id: 0, quietMs: 0 }
      subscriber.add(() => this.#cancel(call))
      if (kind === 'request') {
        subscriber.add(scheduler.schedule(() => observer.error(timeoutOf(call)), timeoutMs))
        subscriber.add(() => runningRequests.next(runningRequests.value - 1))
        runningRequests.next(runningRequests.value + 1)
      }
      if (phase.value !== 'waiting') this.#ask(call)
      else call.waiting = phase.subscribe((now) => now !== 'waiting' && this.#ask(call))
    })
  }

  /** Asks the live peers about `drainTopic`, and the peers that they name. Completes when all have replied. */
  announceDrain$(): Observable<unknown> {
    const { gossip, directory } = this.context
    const asked = new Set([gossip.name])
    const ask$ = (peer: unknown) => {
      if (typeof peer !== 'string' || asked.has(peer)) return EMPTY
      asked.add(peer)
      const named$ = this.call$<unknown[]>('request', peer, drainTopic, undefined, {}).pipe(mergeAll())
      return named$.pipe(catchError(() => EMPTY))
    }
    return from(directory.livePeers).pipe(expand(ask$))
  }

  take(peer: PeerName, reply: Reply): void {
    const call = this.#open.get(peer)?.get(reply[1])
    if (call === undefined) return
    call.quietMs = 0
    if (reply[0] === 'running') return
    if (reply[0] === 'error') {
      const [, , remoteCode, detail, hasRun, { value }] = reply
      const code = remoteCodes.find((known) => known === remoteCode) ?? 'HANDLER_FAILED'
      return this.#fail(call, errorOf(call, code, detail, hasRun ? 'yes' : 'no', value as RemoteError | undefined))
    }
    const isLast = reply[0] === 'complete' || call.kind === 'request'
    if (isLast) this.#forget(call)
    call.hasValues = true
    call.search?.balancer.succeeded(peer)
    try {
      if (reply[0] === 'next') call.observer.next(this.context.topics.decode(call.topic, 'response', reply[2].value))
      if (isLast) call.observer.complete()
    } catch (cause) {
      call.search?.balancer.failed(peer)
      call.observer.error(errorOf(call, 'INVALID', `the response fails validation: ${reasonOf(cause)}`))
    }
  }

  /** Ends the calls to a peer up to an id. The peer is not told. */
  failAll(peer: PeerName, detail: string, lastId = Infinity): void {
    const calls = this.#open.get(peer)
    for (const call of calls?.values() ?? []) if (call.id <= lastId) this.#fail(call, errorOf(call, 'GONE', detail))
    if (calls?.size === 0) this.#open.delete(peer)
  }

  /** Moves the calls of `requestAny` that still wait for a connection to this peer to other nodes. */
  reroute(peer: PeerName): void {
    for (const call of this.#open.get(peer)?.values() ?? [])
      if (call.search && !call.entry?.wasWritten) this.#fail(call, errorOf(call, 'GONE', 'the peer cannot be reached'))
  }

  #ask(call: Call): void {
    const { directory, scheduler, phase } = this.context
    const { kind, topic, payload, timeoutMs, search } = call
    const refuse = (code: Code, detail: string): void => this.#fail(call, errorOf(call, code, detail))
    call.waiting?.unsubscribe()
    call.entry = undefined
    if (phase.value === 'closed') return refuse('GONE', causes.closed.detail)
    if (search !== undefined && !this.#choose(call, search)) return
    const { peer } = call
    if (peer === undefined) return refuse('GONE', 'the peer is undefined; has this node joined?')
    if (directory.isDown(peer)) return refuse('GONE', 'the peer has left, failed or closed its messages')
    if (this.outbox.isFull(peer)) return refuse('OVERFLOW', causes.full.detail)
    const id = (call.id = ++this.#lastId)
    const opening: Opening =
      kind === 'stream' ? [kind, id, topic, payload.body] : [kind, id, topic, payload.body, Math.ceil(timeoutMs)]
    try {
      call.entry = this.outbox.send(peer, opening, payload.binaries)
    } catch (tooLarge) {
      return refuse('INVALID', reasonOf(tooLarge))
    }
    this.#open.set(peer, (this.#open.get(peer) ?? new Map<number, Call>()).set(id, call))
    call.quietMs = 0
    if (kind === 'stream') call.waiting = interval(checkIntervalMs, scheduler).subscribe(() => this.#check(call, peer))
  }

  /** Gives the call its next peer. If none is available, it returns `false`, and the search begins again later. */
  #choose(call: Call, search: NonNullable<Call['search']>): boolean {
    const { directory, scheduler } = this.context
    const openCallsOf = (peer: PeerName): number =>
      search.tried.includes(peer) || this.outbox.isReconnecting(peer) ? Infinity : (this.#open.get(peer)?.size ?? 0)
    call.peer = search.balancer.choose(directory.answerers(call.topic), openCallsOf)
    if (call.peer !== undefined) search.tried.push(call.peer)
    else if (call.kind === 'stream' && search.waitedMs >= call.timeoutMs) call.observer.error(timeoutOf(call))
    else {
      search.tried.length = 0
      search.waitedMs += searchIntervalMs
      call.waiting = scheduler.schedule(() => this.#ask(call), searchIntervalMs)
    }
    return call.peer !== undefined
  }

  #balancerOf(topic: string): Balancer {
    const balancer = this.#balancers.get(topic) ?? new Balancer()
    if (!this.#balancers.has(topic)) this.#balancers.set(topic, balancer)
    return balancer
  }

  #check(call: Call, peer: PeerName): void {
    call.quietMs += checkIntervalMs
    if (call.quietMs <= maxQuietMs) return void this.outbox.send(peer, ['check', call.id])
    this.#cancel(call)
    this.#fail(call, errorOf(call, 'GONE', `the peer has not replied for ${maxQuietMs / 1000} s`))
  }

  /** The error comes in a later turn, so that its subscriber cannot call again while the queues change, or block the event loop. */
  #fail(call: Call, error: RequestError): void {
    const { scheduler, phase } = this.context
    this.#forget(call)
    call.waiting = scheduler.schedule(() => {
      if (call.peer !== undefined) call.search?.balancer.failed(call.peer)
      const canMove = call.search && error.hasRun === 'no' && error.code !== 'INVALID' && phase.value !== 'closed'
      if (canMove) this.#ask(call)
      else call.observer.error(error)
    })
  }

  #cancel(call: Call): void {
    const { peer, entry } = call
    if (this.#forget(call) && peer !== undefined && entry?.wasWritten) this.outbox.send(peer, ['cancel', call.id])
  }

  /** Also takes the call out of its queue, so that it is never sent after its caller has given up. Returns whether it was open. */
  #forget({ peer, id, entry, waiting }: Call): boolean {
    waiting?.unsubscribe()
    entry?.queue.drop(entry)
    return this.#open.get(peer)?.delete(id) === true
  }
}

const hasRunOf = ({ hasValues, entry }: Call): RequestError['hasRun'] => {
  if (hasValues) return 'yes'
  return entry?.wasWritten ? 'perhaps' : 'no'
}

const timeoutOf = (call: Call): RequestError =>
  call.peer === undefined
    ? errorOf(call, 'NO_HANDLER', `no node that answers it was available for ${call.timeoutMs} ms`)
    : errorOf(call, 'TIMEOUT', `no response within ${call.timeoutMs} ms`)

const errorOf = (call: Call, code: Code, detail: string, hasRun = hasRunOf(call), cause?: RemoteError) => {
  const { kind, topic, peer } = call
  const message = `the ${kind} ${show(topic)}${peer === undefined ? '' : ` to ${peer}`} failed: ${detail}`
  return new RequestError(message, { code, peer, topic, hasRun }, cause)
}

/** A node that keeps failing still gets one call in this many rounds, and so can show that it works again. */
const maxSkippedRounds = 10

/**
 * Chooses among the nodes that answer one topic: the one with the fewest open calls, and equal ones in turn.
 *
 * A node that fails at once never has an open call, and would attract most of them. So it skips a round for each failure in a row.
 */
class Balancer {
  readonly #failing = new Map<PeerName, { failures: number; chosenAtCall: number }>()
  #calls = 0
  #lastIndex = -1

  /** @param openCallsOf Is `Infinity` for a node that cannot take the call. */
  choose(nodes: readonly PeerName[], openCallsOf: (peer: PeerName) => number): PeerName | undefined {
    for (const peer of this.#failing.keys()) if (!nodes.includes(peer)) this.#failing.delete(peer)
    const isSkipped = (peer: PeerName): boolean => {
      const failing = this.#failing.get(peer)
      return failing !== undefined && this.#calls - failing.chosenAtCall < (1 + failing.failures) * nodes.length
    }
    const peer =
      this.#leastBusy(nodes, (one) => (isSkipped(one) ? Infinity : openCallsOf(one))) ??
      this.#leastBusy(nodes, openCallsOf)
    if (peer === undefined) return undefined
    this.#calls += 1
    const failing = this.#failing.get(peer)
    if (failing !== undefined) failing.chosenAtCall = this.#calls
    return peer
  }

  succeeded(peer: PeerName): void {
    this.#failing.delete(peer)
  }

  failed(peer: PeerName): void {
    const { failures = 0, chosenAtCall = this.#calls } = this.#failing.get(peer) ?? {}
    this.#failing.set(peer, { failures: Math.min(failures + 1, maxSkippedRounds), chosenAtCall })
  }

  #leastBusy(nodes: readonly PeerName[], openCallsOf: (peer: PeerName) => number): PeerName | undefined {
    const first = this.#lastIndex + 1
    let fewest = Infinity
    for (let i = first; i < first + nodes.length; i++) {
      const open = openCallsOf(nodes[i % nodes.length] as PeerName)
      if (open >= fewest) continue
      fewest = open
      this.#lastIndex = i % nodes.length
    }
    return fewest === Infinity ? undefined : nodes[this.#lastIndex]
  }
}
