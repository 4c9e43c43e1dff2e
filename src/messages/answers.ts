import { defer, finalize, map, type ObservableInput, Subscription, take, takeUntil, throwIfEmpty, timer } from 'rxjs'
import { LifecycleError, type PeerName } from '../index.js'
import type { Context } from './context.js'
import type { Outbox } from './outbox.js'
import type { Topics } from './topics.js'

/** Its first value answers the question. */
export type Answer = (value: unknown, peer: PeerName) => ObservableInput<unknown>

/** The reason of a refusal is cut to this length, which fits the smallest `maxMessageBytes` in any encoding. */
const maxReasonLength = 500

/** What this node answers, by topic. */
export class Answers {
  readonly #answers = new Map<string, Answer>()
  readonly #inProgress = new Set<Subscription>()

  constructor(
    private readonly context: Context,
    private readonly topics: Topics,
    private readonly outbox: Outbox,
  ) {}

  add(topic: string, project: Answer): Subscription {
    this.topics.check(topic)
    if (this.#answers.has(topic)) {
      throw new LifecycleError(`requests about "${topic}" are answered already: unsubscribe that answer first`)
    }
    this.#answers.set(topic, project)
    return new Subscription(() => this.#answers.delete(topic))
  }

  /** Sends an answer or a refusal. Gives up after `timeoutMs`, when the peer no longer waits. */
  reply(peer: PeerName, topic: string, question: unknown, id: string, timeoutMs: number): void {
    const { context, topics, outbox } = this
    const refuse = (why: string): void => void outbox.send(peer, topic, ['refusal', id, why.slice(0, maxReasonLength)])
    const project = this.#answers.get(topic)
    if (project === undefined) return refuse(`nobody answers requests about "${topic}" there`)
    const work = new Subscription()
    this.#inProgress.add(work)
    const sent$ = defer(() => project(topics.decode(topic, question), peer)).pipe(
      take(1),
      throwIfEmpty(() => new Error('the answer completed without a value')),
      map((value) => outbox.send(peer, topic, ['answer', id, topics.encode(topic, value, 'answer')])),
      takeUntil(timer(timeoutMs, context.scheduler)),
      finalize(() => this.#inProgress.delete(work)),
    )
    work.add(
      sent$.subscribe({ error: (cause: unknown) => refuse(cause instanceof Error ? cause.message : String(cause)) }),
    )
  }

  close(): void {
    this.#answers.clear()
    for (const work of this.#inProgress) work.unsubscribe()
  }
}
