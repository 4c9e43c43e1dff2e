import {
  AsyncSubject,
  catchError,
  forkJoin,
  map,
  type Observable,
  of,
  race,
  type SchedulerLike,
  switchMap,
  timer,
} from 'rxjs'
import type { Messages } from '../messages/index.js'
import { nameOf, type Process, type Steps } from './protocol.js'

type Answer<K extends keyof Steps> = Observable<Steps[K][1] | null>

interface Bundle {
  readonly to: Process
  readonly topic: keyof Steps
  readonly steps: unknown[]
  readonly answers: AsyncSubject<readonly unknown[]>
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
  /** The last bundle of each lane, while it is in flight. */
  readonly #sent = new Map<string, Observable<unknown>>()

  constructor(
    private readonly messages: Messages,
    private readonly scheduler: SchedulerLike,
  ) {}

  /**
   * Sends a step, also without a subscriber. Emits the response, or `null` for a refusal or a failure. The steps of a lane keep their order.
   *
   * @param lane Steps of different lanes do not wait for each other.
   */
  ask$<K extends keyof Steps>(to: Process, topic: K, step: Steps[K][0], length = 0, lane = ''): Answer<K> {
    const key = topic + to + lane
    const bundle = this.#open.get(key) ?? this.#begin(key, to, topic)
    const index = bundle.steps.push(step) - 1
    if ((bundle.length += length) >= maxLength) this.#send(key, bundle)
    return bundle.answers.pipe(map((answers) => (answers[index] ?? null) as Steps[K][1] | null))
  }

  /** Answers the steps that are meant for this process, and not for an earlier one with its name. */
  answer<K extends keyof Steps>(topic: K, self: () => Process, handler: (step: Steps[K][0]) => Answer<K>): void {
    this.messages.answer(topic, ([to, steps]: [Process, Steps[K][0][]]) =>
      to === self() ? forkJoin(steps.map(handler)).pipe(map(withinLimit)) : [],
    )
  }

  /** A bundle fills while the one before it is in flight. Otherwise each response would cause several smaller requests. */
  #begin(key: string, to: Process, topic: keyof Steps): Bundle {
    const bundle: Bundle = { to, topic, steps: [], answers: new AsyncSubject(), length: 0 }
    const before$ = topic === 'run' ? this.#sent.get(key) : undefined
    const turn$ = timer(0, this.scheduler)
    const due$ =
      before$ === undefined ? turn$ : race(before$.pipe(switchMap(() => turn$)), timer(maxFillMs, this.scheduler))
    due$.subscribe(() => this.#open.get(key) === bundle && this.#send(key, bundle))
    this.#open.set(key, bundle)
    return bundle
  }

  #send(key: string, { to, topic, steps, answers }: Bundle): void {
    this.#open.delete(key)
    this.#sent.set(key, answers)
    answers.subscribe(() => this.#sent.get(key) === answers && this.#sent.delete(key))
    this.messages
      .request<unknown[]>(nameOf(to), topic, [to, steps], topic === 'install' ? installOptions : undefined)
      .pipe(catchError(() => of([])))
      .subscribe(answers)
  }
}

/** Leaves out the results that do not fit. Their callers ask again. */
const withinLimit = (answers: readonly unknown[]): readonly unknown[] => {
  let length = 0
  const last = answers.findIndex((answer) => typeof answer === 'string' && (length += answer.length) >= maxLength)
  return last === -1 ? answers : answers.slice(0, last + 1)
}
