import { firstValueFrom, isObservable, Observable, Subject, Subscription } from 'rxjs'
import { LifecycleError, type PeerName } from '../../index.js'
import { isThenable, maxTimerMs } from '../../lib/arguments.js'
import { inEmptyContext } from '../../lib/async-context.js'
import { messageOf, reasonOf, show } from '../../lib/show.js'
import type { MessagesContext } from '../context.js'
import type { Opening } from '../delivery/envelope.js'
import { full, type Outbox } from '../delivery/outbox.js'
import { payloadOf } from '../delivery/payload.js'
import type { Startup } from '../startup.js'
import { drainTopic } from '../topics.js'
import type { Caller, MessageHeaders } from '../types.js'
import { type RemoteError, remoteErrorOf, type RequestError } from './request-error.js'

type Kind = Opening[0]

export type Handler = (value: unknown, caller: Caller) => unknown

/** An error with this many characters fits the smallest `maxPayloadBytes` in any encoding. */
const maxErrorLength = 600
const closedDetail = 'the peer has closed its messages'

/** The calls of one peer. */
interface Calls {
  lastId: number
  /** By id. A handler that answers at once never gets here. */
  readonly runs: Map<number, Run>
}

/** One call of a handler. */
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
    const controller = (this.#controller ??= new AbortController())
    inEmptyContext(() => controller.abort())
  }
}

/** The answering side of requests and streams. */
export class Answers {
  readonly #handlers = new Map<string, { readonly kind: Kind; readonly handler: Handler }>()
  readonly #registrations = new Subscription()
  readonly #callers = new Map<PeerName, Calls>()
  readonly #ended = new Subject<void>()

  /** Whether the application has ever added a handler. Peers may call one that it has removed. */
  hasOffered = false
  /** The handlers of requests that run. Streams do not count, because they may never end. */
  running = 0
  readonly ended$ = this.#ended.asObservable()

  constructor(
    private readonly context: MessagesContext,
    private readonly outbox: Outbox,
    private readonly startup: Startup,
  ) {}

  add(kind: Kind, topic: string, handler: Handler): Subscription {
    this.context.topics.codecsOf(topic)
    if (this.#registrations.closed) return Subscription.EMPTY
    if (this.#handlers.has(topic)) {
      throw new LifecycleError(`the topic ${show(topic)} is answered already: unsubscribe that handler first`)
    }
    const registration = new Subscription(() => this.#handlers.delete(topic))
    if (topic !== drainTopic) registration.add(this.context.directory.offer(topic))
    this.hasOffered ||= topic !== drainTopic
    this.#handlers.set(topic, { kind, handler })
    this.#registrations.add(registration)
    this.startup.handlerAdded(topic)
    return registration
  }

  start(peer: PeerName, [kind, id, topic, { value, headers }, timeoutMs]: Opening): void {
    const run = new Run(peer, id, topic, kind, headers)
    const calls = this.#callsOf(peer)
    calls.lastId = id
    if (kind === 'request') this.running += 1
    if (this.#handlers.has(topic) || this.startup.isOver) this.#callHandler(run, value)
    else {
      const resume = (): void => inEmptyContext(() => this.#callHandler(run, value))
      const waiting = this.startup.handlerOf$(topic).subscribe(resume)
      run.release = () => waiting.unsubscribe()
    }
    if (this.#registrations.closed) this.#fail(run, 'GONE', closedDetail) // by the handler itself
    if (run.isOver) return
    calls.runs.set(id, run)
    if (timeoutMs === undefined) return
    // The caller cancels at its timeout, but it may be unable to reach this node.
    run.timer = this.context.scheduler.schedule(() => this.#abort(run), Math.min(timeoutMs, maxTimerMs))
  }

  /** The id of the last call that has arrived from a peer. */
  lastIdOf(peer: PeerName): number {
    return this.#callers.get(peer)?.lastId ?? 0
  }

  /** Tells the caller of a stream whether the stream still runs. */
  check(peer: PeerName, id: number): void {
    if (this.#callers.get(peer)?.runs.has(id) === true) this.outbox.send(peer, ['running', id])
    else this.outbox.send(peer, ['error', id, 'GONE', 'the peer has ended the stream', true, {}])
  }

  cancel(peer: PeerName, id: number): void {
    const run = this.#callers.get(peer)?.runs.get(id)
    if (run !== undefined) this.#abort(run)
  }

  /** Aborts the handlers that run for a peer. The peer is not told. */
  cancelAll(peer: PeerName): void {
    const runs = [...(this.#callers.get(peer)?.runs.values() ?? [])]
    for (const run of runs) this.#silence(run) // the end of one handler may make another one emit
    for (const run of runs) this.#abort(run)
  }

  forget(peer: PeerName): void {
    this.cancelAll(peer)
    this.#callers.delete(peer)
  }

  /** Removes all handlers, and ends the running calls with an error. */
  close(): void {
    this.#registrations.unsubscribe()
    for (const { runs } of this.#callers.values())
      for (const run of runs.values()) this.#fail(run, 'GONE', closedDetail)
  }

  #callsOf(peer: PeerName): Calls {
    let calls = this.#callers.get(peer)
    if (calls === undefined) {
      calls = { lastId: 0, runs: new Map() }
      this.#callers.set(peer, calls)
    }
    this.outbox.open(peer)?.keepOpen() // the outbox also reports the caller's end
    return calls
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
    if (isThenable(result))
      Promise.resolve(result)
        .then((value) => this.#follow(run, value))
        .catch(threw)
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
    if (!isPaced && this.outbox.isFull(run.peer)) return this.#fail(run, 'OVERFLOW', `on that peer, ${full.detail}`)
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
    if (!run.isOver && run.kind === 'request') this.running -= 1
    run.isOver = true
  }

  #end(run: Run): void {
    const { peer, topic, release } = run
    this.#silence(run)
    run.release = undefined
    run.timer?.unsubscribe()
    const runs = this.#callers.get(peer)?.runs
    if (runs?.get(run.id) === run) runs.delete(run.id)
    this.#ended.next()
    if (release === undefined) return
    new Promise((resolve) => resolve(inEmptyContext(release))).catch((cause: unknown) => {
      const message = `the handler of ${show(topic)} threw while it cleaned up: ${messageOf(cause)}`
      this.context.report({ kind: 'handler-failed', peer, message })
    })
  }
}

/** An error has four texts: the detail, and the name, message and code of its cause. */
const cut = (text: string): string => text.slice(0, maxErrorLength / 4)

const isAsyncIterable = (value: unknown): value is AsyncIterable<unknown> => Symbol.asyncIterator in Object(value)
