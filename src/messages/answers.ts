import { firstValueFrom, isObservable, Observable, Subscription } from 'rxjs'
import { LifecycleError, type PeerName } from '../index.js'
import { messageOf, show } from '../lib/show.js'
import { box, type Question } from './envelope.js'
import { type MessagesContext, maxTimeoutMs } from './environment.js'
import { full, type Outbox } from './outbox.js'
import type { RequestError } from './requests.js'
import type { Caller } from './types.js'

type Kind = Question[0]

export type Handler = (value: unknown, caller: Caller) => unknown

/** The detail of an error is cut to this length, which fits the smallest `maxMessageBytes` in any encoding. */
const maxDetailLength = 500
const closedDetail = 'the peer has closed its messages'

/** The calls of one peer. */
interface Calls {
  lastId: number
  /** By id. A handler that answers at once never gets here. */
  readonly runs: Map<number, Run>
}

/** One call of a handler. */
class Run implements Caller {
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
  ) {}

  /** Created on demand, because a signal is expensive and most handlers use none. */
  get signal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal
  }

  abort(): void {
    this.#controller ??= new AbortController()
    this.#controller.abort()
  }
}

/** The answering side of requests and streams. */
export class Answers {
  readonly #handlers = new Map<string, { readonly kind: Kind; readonly handler: Handler }>()
  readonly #registrations = new Subscription()
  readonly #callers = new Map<PeerName, Calls>()

  constructor(
    private readonly context: MessagesContext,
    private readonly outbox: Outbox,
  ) {}

  get hasHandlers(): boolean {
    return this.#handlers.size > 0
  }

  /** Whether the handler of a request runs. Streams do not count, because they may never end. */
  get isAnswering(): boolean {
    return [...this.#callers.values()].some(({ runs }) => [...runs.values()].some(({ kind }) => kind === 'request'))
  }

  add(kind: Kind, topic: string, handler: Handler): Subscription {
    this.context.topics.check(topic)
    if (this.#registrations.closed) return Subscription.EMPTY
    if (this.#handlers.has(topic)) {
      throw new LifecycleError(`the topic ${show(topic)} is answered already: unsubscribe that handler first`)
    }
    const registration = new Subscription(() => this.#handlers.delete(topic))
    registration.add(this.context.directory.offer(topic))
    this.#handlers.set(topic, { kind, handler })
    this.#registrations.add(registration)
    this.context.startup.handlerAdded(topic)
    return registration
  }

  start(peer: PeerName, [kind, id, topic, [value], timeoutMs]: Question): void {
    const { startup, scheduler } = this.context
    const run = new Run(peer, id, topic, kind)
    const calls = this.#callsOf(peer)
    calls.lastId = id
    if (startup.isOver || this.#handlers.has(topic)) this.#callHandler(run, value)
    else {
      const waiting = startup.handlerOf$(topic).subscribe(() => this.#callHandler(run, value))
      run.release = () => waiting.unsubscribe()
    }
    if (this.#registrations.closed) this.#fail(run, 'GONE', closedDetail) // by the handler itself
    if (run.isOver) return
    calls.runs.set(id, run)
    if (timeoutMs === undefined) return
    // The caller cancels at its timeout, but it may be unable to reach this node.
    run.timer = scheduler.schedule(() => this.#abort(run), Math.min(timeoutMs, maxTimeoutMs))
  }

  /** The id of the last call that has arrived from a peer. */
  lastIdOf(peer: PeerName): number {
    return this.#callers.get(peer)?.lastId ?? 0
  }

  cancel(peer: PeerName, id: number): void {
    const run = this.#callers.get(peer)?.runs.get(id)
    if (run !== undefined) this.#abort(run)
  }

  /** Aborts the handlers that run for a peer. The peer is not told. */
  cancelAll(peer: PeerName): void {
    const runs = [...(this.#callers.get(peer)?.runs.values() ?? [])]
    for (const run of runs) run.isOver = true // the end of one handler may make another one emit
    for (const run of runs) this.#abort(run)
  }

  forget(peer: PeerName): void {
    this.cancelAll(peer)
    this.#callers.delete(peer)
  }

  /** Removes all handlers, and ends the running calls with an error. */
  close(): void {
    this.#registrations.unsubscribe()
    for (const { runs } of this.#callers.values()) {
      for (const run of runs.values()) this.#fail(run, 'GONE', closedDetail)
    }
  }

  #callsOf(peer: PeerName): Calls {
    let calls = this.#callers.get(peer)
    if (calls === undefined) {
      calls = { lastId: 0, runs: new Map() }
      this.#callers.set(peer, calls)
      this.outbox.open(peer) // the outbox reports the caller's end
    }
    return calls
  }

  #callHandler(run: Run, value: unknown): void {
    const registered = this.#handlers.get(run.topic)
    if (registered?.kind !== run.kind) {
      const method = run.kind === 'request' ? 'answer' : 'answerStream'
      const hint = registered === undefined ? '' : `; its handler needs ${registered.kind}()`
      return this.#fail(run, 'NO_HANDLER', `the peer has not called ${method}() for this topic${hint}`)
    }
    try {
      this.#follow(run, registered.handler(this.context.topics.decode(run.topic, value), run))
    } catch (cause) {
      this.#refuse(run, cause)
    }
  }

  /** Sends the result of a handler, whatever its form. */
  #follow(run: Run, result: unknown): void {
    const refuse = (cause: unknown): void => this.#refuse(run, cause)
    if (isThenable(result)) {
      Promise.resolve(result)
        .then((value) => this.#follow(run, value))
        .catch(refuse)
    } else if (isObservable(result)) this.#subscribe(run, result)
    else if (run.kind === 'request') this.#emit(run, result)
    else if (isAsyncIterable(result)) this.#iterate(run, result[Symbol.asyncIterator]()).catch(refuse)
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
      error: (cause: unknown) => this.#refuse(run, cause),
      complete: () => this.#complete(run),
    })
  }

  async #iterate(run: Run, iterator: AsyncIterator<unknown>): Promise<void> {
    const { outbox } = this
    const hasRoom = (): boolean => !outbox.isBusy(run.peer)
    run.release = () => iterator.return?.()
    // The call may be over already. The iterator still takes one step, because a generator cleans up only after it has started.
    do {
      const step = await iterator.next()
      if (step.done === true) this.#complete(run)
      else this.#emit(run, step.value, true)
      if (!hasRoom()) await firstValueFrom(outbox.when$(hasRoom), { defaultValue: undefined })
    } while (!run.isOver)
    this.#end(run)
  }

  #emit(run: Run, value: unknown, isPaced = false): void {
    if (run.isOver) return
    if (!isPaced && this.outbox.isFull(run.peer)) {
      return this.#fail(run, 'OVERFLOW', `the handler has run, but on that peer ${full.detail}`)
    }
    try {
      this.outbox.send(run.peer, ['next', run.id, box(this.context.topics.encode(run.topic, value, 'answer'))])
      if (run.kind === 'request') this.#end(run)
    } catch (cause) {
      this.#refuse(run, cause)
    }
  }

  #complete(run: Run): void {
    if (run.isOver) return
    if (run.kind === 'request') return this.#fail(run, 'REFUSED', "the handler's Observable completed without a value")
    this.outbox.send(run.peer, ['complete', run.id])
    this.#end(run)
  }

  #refuse(run: Run, cause: unknown): void {
    this.#fail(run, 'REFUSED', messageOf(cause))
  }

  #fail(run: Run, code: RequestError['code'], detail: string): void {
    if (run.isOver) return
    this.outbox.send(run.peer, ['error', run.id, code, detail.slice(0, maxDetailLength)])
    this.#abort(run)
  }

  #abort(run: Run): void {
    this.#end(run)
    run.abort()
  }

  #end(run: Run): void {
    const { peer, topic, release } = run
    run.isOver = true
    run.release = undefined
    run.timer?.unsubscribe()
    const runs = this.#callers.get(peer)?.runs
    if (runs?.get(run.id) === run) runs.delete(run.id)
    if (release === undefined) return
    new Promise((resolve) => resolve(release())).catch((cause: unknown) => {
      const message = `the handler of ${show(topic)} threw while it cleaned up: ${messageOf(cause)}`
      this.context.report({ kind: 'handler-failed', peer, message })
    })
  }
}

const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'

const isAsyncIterable = (value: unknown): value is AsyncIterable<unknown> => Symbol.asyncIterator in Object(value)
