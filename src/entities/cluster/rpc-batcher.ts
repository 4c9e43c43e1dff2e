import {
  AsyncSubject,
  bindCallback,
  catchError,
  Observable,
  of,
  race,
  type SchedulerLike,
  Subscription,
  switchMap,
  type TeardownLogic,
  timer,
} from 'rxjs'
import type { PeerName } from '../../index.js'
import { RequestError } from '../../messages/index.js'
import { type Answer, fullLength, refused, type ReplicationRpcs, inDoubt } from './rpcs.js'
import { nameOf, type Process } from './replica-set.js'
import type { TypeMessages } from './type-messages.js'

type Kind = keyof ReplicationRpcs
type RequestOf<K extends Kind> = ReplicationRpcs[K]['request']
export type AnswerTo<K extends Kind> = Answer<ReplicationRpcs[K]['response']>

/**
 * Takes the answer to a step, once. A command waits in this way all along its path, from the caller to the backup. Only bundles and
 * failovers are streams, because a subscription for each of a command's steps would take about a quarter of the CPU.
 */
export type Respond<K extends Kind> = (answer: AnswerTo<K>) => void

/** What a process does with each kind of step. A handler may return the subscription of its work. */
export type RpcHandlers = { readonly [K in Kind]?: (request: RequestOf<K>, respond: Respond<K>) => TeardownLogic }

/** How a step is bundled. */
interface Packing {
  /** The characters of the step's texts. */
  readonly length?: number
  /** A bundle is answered as a whole. So steps that wait for different third processes belong in different groups. */
  readonly group?: string | undefined
  /** How long a new bundle collects further steps. By default, that is the rest of this turn of the event loop. */
  readonly collectMs?: number
}

interface Bundle {
  readonly key: string
  readonly to: Process
  readonly kind: Kind
  readonly requests: unknown[]
  readonly waiting: ((answer: Answer<never>) => void)[]
  length: number
  /** The wait before it is sent. */
  timer: Subscription
}

/** In characters. It keeps a response far below the largest payload. */
const maxResultsLength = 2 * 1024 * 1024
/** The longest time for which commands wait for the response to those before them. */
const maxFillMs = 2

/** Sends the steps that one turn of the event loop has for a process in one request, because a request costs more than a step. */
export class RpcBatcher {
  readonly #open = new Map<string, Bundle>()
  /** The response to the last bundle with each key, while it is in flight. */
  readonly #inFlight = new Map<string, Observable<unknown>>()

  /** @param timeoutMs Steps without an answer count as `inDoubt` after this time. */
  constructor(
    private readonly messages: TypeMessages,
    private readonly scheduler: SchedulerLike,
    private readonly self: () => Process,
    private readonly reports: { noteUnknownRpc(peer: PeerName, kind: string): void },
    private readonly timeoutMs?: number,
  ) {}

  /** Sends a step. Steps with the same receiver, kind and group keep their order. */
  ask<K extends Kind>(to: Process, kind: K, request: RequestOf<K>, respond: Respond<K>, packing: Packing = {}): void {
    const { length = 0, group = '', collectMs = 0 } = packing
    const key = kind + to + group
    const bundle = this.#open.get(key) ?? this.#begin(key, to, kind, collectMs)
    bundle.requests.push(request)
    bundle.waiting.push(respond)
    bundle.length += length
    if (bundle.length >= fullLength) this.#send(bundle)
  }

  /** Sends a step at the first subscription, and emits the answer. */
  ask$<K extends Kind>(to: Process, kind: K, request: RequestOf<K>, packing?: Packing): Observable<AnswerTo<K>> {
    return bindCallback((respond: Respond<K>) => this.ask(to, kind, request, respond, packing))()
  }

  /** Answers the steps that are meant for this process, and refuses those for an earlier one with its name. */
  answer(handlers: RpcHandlers): void {
    this.messages.answer('rpcs', ({ to, kind, requests }, { peer }) => {
      if (to !== this.self()) return requests.map(() => refused)
      if (Object.hasOwn(handlers, kind)) return answersTo$(requests, handlers[kind] as RequestHandler)
      this.reports.noteUnknownRpc(peer, kind)
      return requests.map(() => refused)
    })
  }

  #begin(key: string, to: Process, kind: Kind, collectMs: number): Bundle {
    const bundle: Bundle = { key, to, kind, requests: [], waiting: [], length: 0, timer: Subscription.EMPTY }
    const collected$ = timer(collectMs, this.scheduler)
    const before$ = this.#inFlight.get(key)
    const due$ = before$ === undefined ? collected$ : this.#after$(before$, kind, collected$)
    bundle.timer = due$.subscribe(() => this.#send(bundle))
    this.#open.set(key, bundle)
    return bundle
  }

  /** Steps collect while those before them are in flight. So a slow peer gets fewer and larger requests. */
  #after$(before$: Observable<unknown>, kind: Kind, collected$: Observable<unknown>): Observable<unknown> {
    // A change is as urgent as its commands, and an installation may last for seconds.
    if (kind === 'append' || kind === 'install') return collected$
    const answered$ = before$.pipe(switchMap(() => collected$))
    const isUrgent = kind === 'run' || kind === 'submit' || kind === 'wake'
    return isUrgent ? race(answered$, timer(maxFillMs, this.scheduler)) : answered$
  }

  #send({ key, to, kind, requests, waiting, timer }: Bundle): void {
    const answered = new AsyncSubject<readonly Answer<unknown>[]>()
    timer.unsubscribe()
    this.#open.delete(key)
    this.#inFlight.set(key, answered)
    answered.subscribe((answers) => {
      if (this.#inFlight.get(key) === answered) this.#inFlight.delete(key)
      waiting.forEach((respond, i) => respond((answers[i] ?? inDoubt) as Answer<never>))
    })
    this.messages
      .request$(nameOf(to), 'rpcs', { to, kind, requests }, this.timeoutMs)
      .pipe(catchError((error: unknown) => of(requests.map(() => answerFor(error)))))
      .subscribe(answered)
  }
}

/** What the failure of a request means for its steps. */
const answerFor = (error: unknown): Answer<never> => {
  if (!(error instanceof RequestError)) return inDoubt
  if (error.isRetrySafe) return refused
  return error.code === 'UNAVAILABLE' ? { kind: 'gone' } : inDoubt
}

type RequestHandler = (request: unknown, respond: (answer: Answer<unknown>) => void) => TeardownLogic

/** Emits the answers to all steps of a bundle together. */
const answersTo$ = (requests: readonly unknown[], handler: RequestHandler) =>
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

/** Leaves out the results of batches that do not fit into one response. The sender takes a missing answer as `inDoubt`, and asks again. */
const withinLimit = (answers: readonly Answer<unknown>[]): readonly Answer<unknown>[] => {
  let length = 0
  for (const [i, answer] of answers.entries()) {
    if (answer.kind === 'done') length += (answer.response as { results?: string } | undefined)?.results?.length ?? 0
    if (length >= maxResultsLength) return answers.slice(0, i + 1)
  }
  return answers
}
