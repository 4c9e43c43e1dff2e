import { AsyncSubject, catchError, forkJoin, map, type Observable, of, type SchedulerLike } from 'rxjs'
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
/** An installation lasts as long as its pages do, and each of those has a timeout of its own. */
const installOptions = { timeoutMs: 3_600_000 }

/** Sends the steps that one turn of the event loop has for a process in one request, because a request costs more than a step. */
export class Bundles {
  readonly #open = new Map<string, Bundle>()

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
    if (this.#open.size === 0) this.scheduler.schedule(() => this.#open.forEach((open, key) => this.#send(key, open)))
    const key = topic + to + lane
    const bundle = this.#open.get(key) ?? { to, topic, steps: [], answers: new AsyncSubject(), length: 0 }
    const index = bundle.steps.push(step) - 1
    this.#open.set(key, bundle)
    if ((bundle.length += length) >= maxLength) this.#send(key, bundle)
    return bundle.answers.pipe(map((answers) => (answers[index] ?? null) as Steps[K][1] | null))
  }

  /** Answers the steps that are meant for this process, and not for an earlier one with its name. */
  answer<K extends keyof Steps>(topic: K, self: () => Process, handler: (step: Steps[K][0]) => Answer<K>): void {
    this.messages.answer(topic, ([to, steps]: [Process, Steps[K][0][]]) =>
      to === self() ? forkJoin(steps.map(handler)).pipe(map(withinLimit)) : [],
    )
  }

  #send(key: string, { to, topic, steps, answers }: Bundle): void {
    this.#open.delete(key)
    this.messages
      .request<unknown[]>(nameOf(to), topic, [to, steps], topic === 'install' ? installOptions : undefined)
      .pipe(catchError(() => of([])))
      .subscribe(answers)
  }
}

/** Leaves out the results that do not fit. Their callers ask again. */
const withinLimit = (answers: readonly unknown[]): unknown[] => {
  let length = 0
  return answers.filter((answer) => length < maxLength && (length += typeof answer === 'string' ? answer.length : 1))
}
