import { filter, firstValueFrom, isObservable, map, merge, Observable, Subject, Subscription, take } from 'rxjs'
import { LifecycleError, type PeerName } from '../../index.js'
import { isThenable, maxTimerMs } from '../../lib/arguments.js'
import { inEmptyContext } from '../../lib/async-context.js'
import { messageOf, reasonOf, show } from '../../lib/show.js'
import type { MessagesContext } from '../context.js'
import { type Opening, payloadOf } from '../delivery/envelope.js'
import { causes } from '../delivery/losses.js'
import type { Outbox } from '../delivery/outbox.js'
import { drainTopic } from '../topics.js'
import type { Caller, MessageHeaders } from '../types.js'
import { type RemoteError, remoteErrorOf, type RequestError } from './request-error.js'

type Kind = Opening[0]

export type Handler = (value: unknown, caller: Caller) => unknown

/** An error with this many characters fits the smallest `maxPayloadBytes` in any encoding. */
const maxErrorLength = 600
const closedDetail = 'the peer has closed its messages'

class Run implements Caller {
  hasStarted = false
  isOver = false
  timer: Subscription | undefined
  /** Unsubscribes from the handler's Observable, or ends its iterator. */
  release: (() => unknown) | undefined
  #controller: AbortController | undefined

  constructor(
    readonly peer: PeerName,
    readonly id: number,
    readonly topic: string,
    readonly kind: Kind,
    readonly headers: MessageHeaders = {},
  ) {}

  /** Created on demand, because a signal is expensive and most handlers use none. */
  get signal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal
  }

  abort(): void {
    inEmptyContext(() => (this.#controller ??= new AbortController()).abort())
  }
}

export class Answers {
  readonly #handlers = new Map<string, { readonly kind: Kind; readonly handler: Handler }>()
  readonly #added = new Subject<void>()
  readonly #registrations = new Subscription()
  /** By peer, then by id. A handler that answers at once never gets here. */
  readonly #runs = new Map<PeerName, Map<number, Run>>()

  /** The id of the last call that has arrived from each peer. */
  readonly lastIds = new Map<PeerName, number>()
  /** Whether the application has ever added a handler. Peers may call one that it has removed. */
  hasOffered = false

  constructor(
    private readonly context: MessagesContext,
    private readonly outbox: Outbox,
  ) {
    // The reply names the peers of this node, because one that has just joined may know the caller before the caller knows it.
    const handler: Handler = (_, { peer }) =>
      context.gossip.peers$.pipe(
        filter((peers) => peers.get(peer)?.isReady !== true),
        map(() => [...context.directory.livePeers]),
      )
    this.#handlers.set(drainTopic, { kind: 'request', handler })
  }

  add(kind: Kind, topic: string, handler: Handler): Subscription {
    this.context.topics.codecsOf(topic)
    if (this.#registrations.closed) return Subscription.EMPTY
    if (this.#handlers.has(topic))
      throw new LifecycleError(`the topic ${show(topic)} is answered already: unsubscribe that handler first`)
    const registration = new Subscription(() => this.#handlers.delete(topic))
    registration.add(this.context.directory.offer(topic))
    this.hasOffered = true
    this.#handlers.set(topic, { kind, handler })
    this.#registrations.add(registration)
    this.#added.next()
    return registration
  }

  start(peer: PeerName, [kind, id, topic, { value, headers }, timeoutMs]: Opening): void {
    const run = new Run(peer, id, topic, kind, headers)
    const { gossip, scheduler, runningRequests } = this.context
    this.lastIds.set(peer, id)
    this.outbox.open(peer)?.keepOpen() // the outbox also reports the caller's end
    if (kind === 'request') runningRequests.next(runningRequests.value + 1)
    // While `delayReady` holds the node, the application may still add the handler.
    const canStart = (): boolean => this.#handlers.has(topic) || gossip.status.waitsFor === undefined
    if (canStart()) this.#callHandler(run, value)
    else {
      const start$ = merge(this.#added, gossip.status$).pipe(filter(canStart), take(1))
      const waiting = start$.subscribe(() => inEmptyContext(() => this.#callHandler(run, value)))
      run.release = () => waiting.unsubscribe()
    }
    if (this.#registrations.closed) this.#fail(run, 'GONE', closedDetail) // by the handler itself
    if (run.isOver) return
    this.#runs.set(peer, (this.#runs.get(peer) ?? new Map<number, Run>()).set(id, run))
    // The caller cancels at its timeout, but it may be unable to reach this node.
    if (timeoutMs !== undefined) run.timer = scheduler.schedule(() => this.#abort(run), Math.min(timeoutMs, maxTimerMs))
  }

  /** Tells the caller of a stream whether the stream still runs. */
  check(peer: PeerName, id: number): void {
    if (this.#runs.get(peer)?.has(id) === true) this.outbox.send(peer, ['running', id])
    else this.outbox.send(peer, ['error', id, 'GONE', 'the peer has ended the stream', true, {}])
  }

  cancel(peer: PeerName, id: number): void {
    const run = this.#runs.get(peer)?.get(id)
    if (run !== undefined) this.#abort(run)
  }

  /** Aborts the handlers that run for a peer. The peer is not told. */
  cancelAll(peer: PeerName): void {
    const runs = [...(this.#runs.get(peer)?.values() ?? [])]
    this.#runs.delete(peer)
    for (const run of runs) this.#silence(run) // the end of one handler may make another one emit
    for (const run of runs) this.#abort(run)
  }

  close(): void {
    this.#registrations.unsubscribe()
    for (const runs of this.#runs.values()) for (const run of runs.values()) this.#fail(run, 'GONE', closedDetail)
  }

  #callHandler(run: Run, json: unknown): void {
    const registered = this.#handlers.get(run.topic)
    if (this.#registrations.closed) return this.#fail(run, 'GONE', closedDetail)
    if (registered?.kind !== run.kind) {
      const method = run.kind === 'request' ? 'answer' : 'answerStream'
      const hint = registered === undefined ? '' : `; its handler needs ${registered.kind}()`
      return this.#fail(run, 'NO_HANDLER', `the peer has not called ${method}() for this topic${hint}`)
    }
    try {
      const value = this.context.topics.decode(run.topic, 'request', json)
      run.hasStarted = true
      this.#follow(run, registered.handler(value, run))
    } catch (cause) {
      if (run.hasStarted) this.#threw(run, cause)
      else this.#fail(run, 'INVALID', `the request fails validation: ${reasonOf(cause)}`)
    }
  }

  /** Sends the result of a handler, whatever its form. */
  #follow(run: Run, result: unknown): void {
    const threw = (cause: unknown): void => this.#threw(run, cause)
    const follow = (value: unknown): void => this.#follow(run, value)
    if (isThenable(result)) Promise.resolve(result).then(follow).catch(threw)
    else if (isObservable(result)) this.#subscribe(run, result)
    else if (run.kind === 'request') this.#emit(run, result)
    else if (isAsyncIterable(result)) this.#iterate(run, result[Symbol.asyncIterator]()).catch(threw)
    else throw new TypeError('the handler of a stream must return an Observable or an async iterable')
  }

  #subscribe(run: Run, values$: Observable<unknown>): void {
    if (run.isOver) return
    // The wrapper provides the subscriber before the first value, so that a synchronous source can be stopped, too.
    new Observable((subscriber) => {
      run.release = () => subscriber.unsubscribe()
      return values$.subscribe(subscriber)
    }).subscribe({
      next: (value) => this.#emit(run, value),
      error: (cause: unknown) => this.#threw(run, cause),
      complete: () => this.#complete(run),
    })
  }

  async #iterate(run: Run, iterator: AsyncIterator<unknown>): Promise<void> {
    const hasRoom = (): boolean => !this.outbox.isBusy(run.peer)
    run.release = () => iterator.return?.()
    // The call may be over already. The iterator still takes one step, because a generator cleans up only after it has started.
    do {
      const step = await iterator.next()
      if (step.done === true) this.#complete(run)
      else this.#emit(run, step.value, true)
      if (!hasRoom()) await firstValueFrom(this.outbox.when$(hasRoom), { defaultValue: undefined })
    } while (!run.isOver)
    this.#end(run)
  }

  #emit(run: Run, value: unknown, isPaced = false): void {
    if (run.isOver) return
    if (!isPaced && this.outbox.isFull(run.peer))
      return this.#fail(run, 'OVERFLOW', `on that peer, ${causes.full.detail}`)
    try {
      const { body, binaries } = this.context.topics.encode(run.topic, 'response', value)
      this.outbox.send(run.peer, ['next', run.id, body], binaries)
      if (run.kind === 'request') this.#end(run)
    } catch (cause) {
      this.#fail(run, 'INVALID', `its response is invalid: ${reasonOf(cause)}`)
    }
  }

  #complete(run: Run): void {
    if (run.isOver) return
    if (run.kind === 'request') return this.#threw(run, new Error("the handler's Observable completed without a value"))
    this.outbox.send(run.peer, ['complete', run.id])
    this.#end(run)
  }

  #threw(run: Run, thrown: unknown): void {
    let cause: RemoteError = { name: 'Error', message: messageOf(thrown) }
    try {
      cause = remoteErrorOf(thrown)
      this.#fail(run, 'HANDLER_FAILED', messageOf(thrown), cause)
    } catch (fault) {
      const { name, message, code } = cause
      const short = { name: cut(name), message: cut(message), code: typeof code === 'string' ? cut(code) : code }
      const detail = `${message.slice(0, 40)} (the rest cannot travel: ${reasonOf(fault)})`
      this.#fail(run, 'HANDLER_FAILED', cut(detail), short)
    }
  }

  /** Throws if the cause cannot travel. */
  #fail(run: Run, code: RequestError['code'], detail: string, cause?: RemoteError): void {
    if (run.isOver) return
    const { body, binaries } = payloadOf(cause)
    this.outbox.send(run.peer, ['error', run.id, code, detail.slice(0, maxErrorLength), run.hasStarted, body], binaries)
    this.#abort(run)
  }

  #abort(run: Run): void {
    this.#end(run)
    run.abort()
  }

  #silence(run: Run): void {
    const { runningRequests } = this.context
    if (run.isOver) return
    run.isOver = true
    if (run.kind === 'request') runningRequests.next(runningRequests.value - 1)
  }

  #end(run: Run): void {
    const { peer, topic, release } = run
    this.#silence(run)
    run.release = undefined
    run.timer?.unsubscribe()
    const runs = this.#runs.get(peer)
    if (runs?.get(run.id) === run) runs.delete(run.id)
    if (release === undefined) return
    new Promise((resolve) => resolve(inEmptyContext(release))).catch((cause: unknown) => {
      const message = `the handler of ${show(topic)} threw while it cleaned up: ${messageOf(cause)}`
      this.context.keys.report({ kind: 'handler-failed', peer, message })
    })
  }
}

/** An error has four texts: the detail, and the name, message and code of its cause. */
const cut = (text: string): string => text.slice(0, maxErrorLength / 4)

const isAsyncIterable = (value: unknown): value is AsyncIterable<unknown> => Symbol.asyncIterator in Object(value)
