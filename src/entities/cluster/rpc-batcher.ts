import * as t from 'io-ts'
import { bindCallback, Observable, type SchedulerLike, Subscription, type TeardownLogic } from 'rxjs'
import type { PeerName } from '../../index.js'
import { RequestError } from '../../messages/index.js'
import { nameOf, type Process } from './replica-set.js'
import {
  type Answer,
  fullBatchLength,
  inDoubt,
  refused,
  type RequestOf,
  type ResponseOf,
  type Rpc,
  struct,
  type Topic,
} from './rpcs.js'
import type { TypeMessages } from './type-messages.js'

export type AnswerTo<R extends Rpc> = Answer<ResponseOf<R>>

/**
 * Receives the answer to an RPC, once. Commands use callbacks all the way from the caller to the backup, because a
 * subscription for each of their RPCs would take about a quarter of the CPU.
 */
export type Respond<R extends Rpc> = (answer: AnswerTo<R>) => void

/** A handler may return the subscription of its work. */
type RpcHandler<R extends Rpc> = (request: RequestOf<R>, respond: Respond<R>) => TeardownLogic

interface BatchOptions {
  /** The total length of the request's strings, in characters. */
  readonly length?: number
  /** A batch is answered as a whole. So RPCs that wait for different processes, such as backups, belong in different groups. */
  readonly group?: string | undefined
  /** How long a new batch collects more RPCs. Default: the rest of this turn of the event loop. */
  readonly collectMs?: number
}

interface RpcBatch {
  readonly key: string
  readonly to: Process
  readonly rpc: Rpc
  readonly requests: unknown[]
  readonly callbacks: Respond<Rpc>[]
  length: number
  readonly collectMs: number
  /** The first of these timers sends the batch. */
  readonly sendTimers: Subscription
}

export const batchTopic = {
  name: 'rpcs',
  request: struct({ to: t.string, kind: t.string, requests: t.UnknownArray }),
  response: t.readonlyArray(struct({ kind: t.keyof({ done: null, refused: null, inDoubt: null, gone: null }) })),
} satisfies Topic

/** In characters. This keeps a response far below the largest payload. */
const maxResultsLength = 2 * 1024 * 1024

/** Sends the RPCs of one turn of the event loop in one request for each receiver, because a request costs more than an RPC. */
export class RpcBatcher {
  readonly #open = new Map<string, RpcBatch>()
  /** The last batch with each key, while it is in flight. */
  readonly #inFlight = new Map<string, RpcBatch>()
  readonly #handlers = new Map<string, { readonly rpc: Rpc; readonly handler: RpcHandler<Rpc> }>()

  /** @param timeoutMs An RPC without an answer is `inDoubt` after this time. */
  constructor(
    private readonly messages: TypeMessages,
    private readonly scheduler: SchedulerLike,
    private readonly self: () => Process,
    private readonly timeoutMs?: number,
  ) {
    messages.answer(batchTopic, (batch, { peer }) => this.#receive(batch, peer))
  }

  /** Sends an RPC. RPCs with the same receiver, name and group keep their order. */
  ask<R extends Rpc>(
    to: Process,
    rpc: R,
    request: RequestOf<R>,
    respond: Respond<R>,
    options: BatchOptions = {},
  ): void {
    const { length = 0, group = '', collectMs = 0 } = options
    const key = rpc.name + to + group
    const batch = this.#open.get(key) ?? this.#openBatch(key, to, rpc, collectMs)
    batch.requests.push(request)
    batch.callbacks.push(respond)
    batch.length += length
    if (batch.length >= fullBatchLength) this.#send(batch)
  }

  /** Sends an RPC at the first subscription, and emits the answer. */
  ask$<R extends Rpc>(to: Process, rpc: R, request: RequestOf<R>, options?: BatchOptions): Observable<AnswerTo<R>> {
    return bindCallback((respond: Respond<R>) => this.ask(to, rpc, request, respond, options))()
  }

  answer<R extends Rpc>(rpc: R, handler: RpcHandler<R>): void {
    this.#handlers.set(rpc.name, { rpc, handler })
  }

  #receive({ to, kind, requests }: RequestOf<typeof batchTopic>, peer: PeerName) {
    // The batch may be meant for an earlier process with the same name.
    if (to !== this.self()) return requests.map(() => refused)
    const known = this.#handlers.get(kind)
    if (known !== undefined && requests.every(known.rpc.request.is)) return answersTo$(requests, known.handler)
    this.messages.reportUnreadable(peer, kind)
    return requests.map(() => refused)
  }

  /** As in Nagle's algorithm, a batch first waits for the response to the previous one, for at most `maxDelayMs`. */
  #openBatch(key: string, to: Process, rpc: Rpc, collectMs: number): RpcBatch {
    const batch = { key, to, rpc, requests: [], callbacks: [], length: 0, collectMs, sendTimers: new Subscription() }
    const delayMs = rpc.maxDelayMs > 0 && this.#inFlight.has(key) ? rpc.maxDelayMs : collectMs
    if (delayMs < Infinity) this.#sendAfter(delayMs, batch)
    this.#open.set(key, batch)
    return batch
  }

  #sendAfter(delayMs: number, batch: RpcBatch): void {
    batch.sendTimers.add(this.scheduler.schedule(() => this.#send(batch), delayMs))
  }

  #send(batch: RpcBatch): void {
    const { key, to, rpc, requests } = batch
    batch.sendTimers.unsubscribe()
    this.#open.delete(key)
    this.#inFlight.set(key, batch)
    this.messages.request$(nameOf(to), batchTopic, { to, kind: rpc.name, requests }, this.timeoutMs).subscribe({
      next: (answers) => this.#handleAnswers(batch, answers),
      error: (error: unknown) =>
        this.#handleAnswers(
          batch,
          requests.map(() => answerFor(error)),
        ),
    })
  }

  #handleAnswers(batch: RpcBatch, answers: ResponseOf<typeof batchTopic>): void {
    const { key, rpc, callbacks } = batch
    const isLast = this.#inFlight.get(key) === batch
    const waiting = isLast && rpc.maxDelayMs > 0 ? this.#open.get(key) : undefined
    if (isLast) this.#inFlight.delete(key)
    callbacks.forEach((respond, i) => respond(this.#checked((answers[i] ?? inDoubt) as Answer<unknown>, batch)))
    if (waiting !== undefined) this.#sendAfter(waiting.collectMs, waiting)
  }

  #checked(answer: Answer<unknown>, { to, rpc }: RpcBatch): Answer<unknown> {
    if (answer.kind !== 'done' || rpc.response.is(answer.response)) return answer
    this.messages.reportUnreadable(nameOf(to), rpc.name)
    return inDoubt
  }
}

/** The outcome of the RPCs in a request that has failed. */
const answerFor = (error: unknown): Answer<never> => {
  if (!(error instanceof RequestError)) return inDoubt
  if (error.isRetrySafe) return refused
  return error.code === 'UNAVAILABLE' ? { kind: 'gone' } : inDoubt
}

/** Emits the answers to all RPCs of a batch together. */
const answersTo$ = (requests: readonly unknown[], handler: RpcHandler<Rpc>) =>
  new Observable<readonly Answer<unknown>[]>((subscriber) => {
    const answers: Answer<unknown>[] = requests.map(() => inDoubt)
    let unanswered = requests.length
    requests.forEach((request, i) => {
      const work = handler(request, (answer) => {
        answers[i] = answer
        unanswered -= 1
        if (unanswered > 0) return
        subscriber.next(withinLimit(answers))
        subscriber.complete()
      })
      subscriber.add(work)
    })
  })

/** Omits the command results that do not fit into one response. The sender treats a missing answer as `inDoubt`, and retries. */
const withinLimit = (answers: readonly Answer<unknown>[]): readonly Answer<unknown>[] => {
  let length = 0
  for (const [i, answer] of answers.entries()) {
    if (answer.kind === 'done') length += (answer.response as { results?: string } | undefined)?.results?.length ?? 0
    if (length >= maxResultsLength) return answers.slice(0, i + 1)
  }
  return answers
}
