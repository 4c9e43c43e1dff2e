import {
  AsyncSubject,
  bindCallback,
  catchError,
  Observable,
  of,
  race,
  type SchedulerLike,
  switchMap,
  type TeardownLogic,
  timer,
} from 'rxjs'
import type { Messages } from '../messages/index.js'
import { nameOf, type Process, type Steps } from './protocol.js'

type Kind = keyof Steps

/**
 * Takes the response to a step once, or `null` for a refusal or a failure. Each command causes two steps, so only their bundles are
 * streams: a subscription for each step would take about a quarter of the CPU.
 */
export type Respond<K extends Kind> = (response: Steps[K][1] | null) => void
type StepHandler<K extends Kind> = (step: Steps[K][0], respond: Respond<K>) => TeardownLogic

interface Bundle {
  readonly to: Process
  readonly topic: Kind
  readonly steps: unknown[]
  readonly waiting: ((response: never) => void)[]
  length: number
}

/** In characters. It keeps requests and responses far below the largest payload. */
const maxLength = 2 * 1024 * 1024
/** The longest time for which commands wait for the response to those before them. */
const maxFillMs = 2
/** An installation lasts as long as its pages do, and each of those has a timeout of its own. */
const installOptions = { timeoutMs: 3_600_000 }

/** Sends the steps that one turn of the event loop has for a process in one request, because a request costs more than a step. */
export class Bundles {
  readonly #open = new Map<string, Bundle>()
  /** The response to the last bundle of each lane, while it is in flight. */
  readonly #sent = new Map<string, Observable<unknown>>()

  constructor(
    private readonly messages: Messages,
    private readonly scheduler: SchedulerLike,
    private readonly self: () => Process,
  ) {}

  /**
   * Sends a step. The steps of a lane keep their order.
   *
   * @param length The characters of its texts.
   * @param lane Steps of different lanes do not wait for each other.
   */
  ask<K extends Kind>(to: Process, topic: K, step: Steps[K][0], respond: Respond<K>, length = 0, lane = ''): void {
    const key = topic + to + lane
    const bundle = this.#open.get(key) ?? this.#begin(key, to, topic)
    bundle.steps.push(step)
    bundle.waiting.push(respond)
    if ((bundle.length += length) >= maxLength) this.#send(key, bundle)
  }

  /** Sends a step at the first subscription, and emits the response. */
  ask$<K extends Kind>(to: Process, topic: K, step: Steps[K][0]): Observable<Steps[K][1] | null> {
    return bindCallback((respond: Respond<K>) => this.ask(to, topic, step, respond))()
  }

  /** Answers the steps that are meant for this process, and not for an earlier one with its name. */
  answer<K extends Kind>(topic: K, handler: StepHandler<K>): void {
    this.messages.answer(topic, ([to, steps]: [Process, Steps[K][0][]]) =>
      to === this.self() ? responsesTo$(steps, handler) : [],
    )
  }

  /** A bundle fills while the one before it is in flight. Otherwise each response would cause several smaller requests. */
  #begin(key: string, to: Process, topic: Kind): Bundle {
    const bundle: Bundle = { to, topic, steps: [], waiting: [], length: 0 }
    const before$ = topic === 'run' ? this.#sent.get(key) : undefined
    const turn$ = timer(0, this.scheduler)
    const due$ =
      before$ === undefined ? turn$ : race(before$.pipe(switchMap(() => turn$)), timer(maxFillMs, this.scheduler))
    due$.subscribe(() => this.#open.get(key) === bundle && this.#send(key, bundle))
    this.#open.set(key, bundle)
    return bundle
  }

  #send(key: string, { to, topic, steps, waiting }: Bundle): void {
    const responded = new AsyncSubject<readonly unknown[]>()
    this.#open.delete(key)
    this.#sent.set(key, responded)
    responded.subscribe((responses) => {
      if (this.#sent.get(key) === responded) this.#sent.delete(key)
      waiting.forEach((respond, i) => respond((responses[i] ?? null) as never))
    })
    this.messages
      .request<unknown[]>(nameOf(to), topic, [to, steps], topic === 'install' ? installOptions : undefined)
      .pipe(catchError(() => of([])))
      .subscribe(responded)
  }
}

/** Emits the responses to all steps of a bundle together. */
const responsesTo$ = <K extends Kind>(steps: readonly Steps[K][0][], handler: StepHandler<K>) =>
  new Observable<readonly unknown[]>((subscriber) => {
    const responses: unknown[] = steps.map(() => null)
    let open = steps.length
    steps.forEach((step, i) =>
      subscriber.add(
        handler(step, (response) => {
          responses[i] = response
          if (--open > 0) return
          subscriber.next(withinLimit(responses))
          subscriber.complete()
        }),
      ),
    )
  })

/** Leaves out the results that do not fit. Their callers ask again. */
const withinLimit = (answers: readonly unknown[]): readonly unknown[] => {
  let length = 0
  const last = answers.findIndex((answer) => typeof answer === 'string' && (length += answer.length) >= maxLength)
  return last === -1 ? answers : answers.slice(0, last + 1)
}
