import * as t from 'io-ts'
import { bindCallback, Observable, type SchedulerLike, Subscription } from 'rxjs'
import type { PeerName } from '../../../gossip/index.js'
import { RequestError } from '../../messages/for-features.js'
import { takeUpTo } from '../../common/slices.js'
import { nameOf, type Process } from './process.js'
import {
  type Answer,
  fullBatchLength,
  inDoubt,
  refused,
  type RequestOf,
  type ResponseOf,
  struct,
  type Topic,
} from './rpcs.js'
import type { TypeMessages } from './type-messages.js'

export type AnswerTo<R extends Topic> = Answer<ResponseOf<R>>

/**
 * Receives the answer to an RPC, once. Commands use callbacks all the way from the caller to the owner, because a
 * subscription for each of their RPCs would take about a quarter of the CPU.
 */
export type Respond<R extends Topic> = (answer: AnswerTo<R>) => void

type RpcHandler<R extends Topic> = (request: RequestOf<R>, respond: Respond<R>) => void

interface BatchOptions {
  /** The total length of the request's strings, in characters. */
  readonly length?: number
  /** A batch is answered as a whole. So an RPC that may be slow belongs in a group of its own. */
  readonly group?: string | undefined
}

interface RpcBatch {
  readonly key: string
  readonly to: Process
  readonly rpc: Topic
  readonly requests: unknown[]
  readonly callbacks: Respond<Topic>[]
  length: number
  /** The first of these timers sends the batch. */
  readonly sendTimers: Subscription
}

export const batchTopic = {
  name: 'rpcs',
  request: struct({ to: t.string, kind: t.string, requests: t.UnknownArray }),
  response: t.readonlyArray(struct({ kind: t.keyof({ done: null, refused: null, inDoubt: null, gone: null }) })),
} satisfies Topic

/** How long a batch may wait for the response to the previous one. That wait gives a slow peer fewer, larger requests. */
const maxDelayMs = 2
/** In characters. This keeps a response far below the largest payload. */
const maxResultsLength = 2 * 1024 * 1024

/** Sends the RPCs of one turn of the event loop in one request for each receiver, because a request costs more than an RPC. */
export class RpcBatcher {
  readonly #open = new Map<string, RpcBatch>()
  /** The last batch with each key, while it is in flight. */
  readonly #inFlight = new Map<string, RpcBatch>()
  readonly #handlers = new Map<string, { readonly rpc: Topic; readonly handler: RpcHandler<Topic> }>()

  /** @param timeoutMs An RPC without an answer is `inDoubt` after this time. */
  constructor(
    private readonly messages: TypeMessages,
    private readonly scheduler: SchedulerLike,
    private readonly self: () => Process,
    private readonly timeoutMs: number,
  ) {
    messages.answer(batchTopic, (batch, { peer }) => this.#receive(batch, peer))
  }

  /** Sends an RPC. RPCs with the same receiver, name and group keep their order. */
  ask<R extends Topic>(
    to: Process,
    rpc: R,
    request: RequestOf<R>,
    respond: Respond<R>,
    options: BatchOptions = {},
  ): void {
    const { length = 0, group = '' } = options
    const key = rpc.name + to + group
    const batch = this.#open.get(key) ?? this.#openBatch(key, to, rpc)
    batch.requests.push(request)
    batch.callbacks.push(respond)
    batch.length += length
    if (batch.length >= fullBatchLength) this.#send(batch)
  }

  /** Sends an RPC at the first subscription, and emits the answer. */
  ask$<R extends Topic>(to: Process, rpc: R, request: RequestOf<R>): Observable<AnswerTo<R>> {
    return bindCallback((respond: Respond<R>) => this.ask(to, rpc, request, respond))()
  }

  answer<R extends Topic>(rpc: R, handler: RpcHandler<R>): void {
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
  #openBatch(key: string, to: Process, rpc: Topic): RpcBatch {
    const batch = { key, to, rpc, requests: [], callbacks: [], length: 0, sendTimers: new Subscription() }
    this.#sendAfter(this.#inFlight.has(key) ? maxDelayMs : 0, batch)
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
      error: (error: unknown) => this.#handleAnswers(batch, [], answerFor(error)),
    })
  }

  #handleAnswers(batch: RpcBatch, answers: ResponseOf<typeof batchTopic>, ifMissing = inDoubt): void {
    const { key, callbacks } = batch
    const isLast = this.#inFlight.get(key) === batch
    const waiting = isLast ? this.#open.get(key) : undefined
    if (isLast) this.#inFlight.delete(key)
    callbacks.forEach((respond, i) => respond(this.#checked((answers[i] ?? ifMissing) as Answer<unknown>, batch)))
    if (waiting !== undefined) this.#sendAfter(0, waiting)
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
const answersTo$ = (requests: readonly unknown[], handler: RpcHandler<Topic>) =>
  new Observable<readonly Answer<unknown>[]>((subscriber) => {
    const answers: Answer<unknown>[] = requests.map(() => inDoubt)
    let unanswered = requests.length
    requests.forEach((request, i) => {
      handler(request, (answer) => {
        answers[i] = answer
        unanswered -= 1
        if (unanswered > 0) return
        // Results that do not fit are omitted. The sender treats a missing answer as `inDoubt`, and retries.
        subscriber.next(takeUpTo(maxResultsLength, answers.values(), lengthOfResults))
        subscriber.complete()
      })
    })
  })

const lengthOfResults = (answer: Answer<unknown>): number =>
  answer.kind === 'done' ? ((answer.response as { results?: string }).results?.length ?? 0) : 0
