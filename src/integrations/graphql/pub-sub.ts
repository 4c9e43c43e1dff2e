import { PubSubEngine } from 'graphql-subscriptions'
import { endWith, filter, map, type Observable, type Subscription } from 'rxjs'
import { KeyedSubject } from '../../core/lib/keyed-subject.js'
import { type Gossip, GossipError, LifecycleError } from '../../index.js'
import { checkNode, checkOptions, textLike } from '../../lib/arguments.js'
import { createMessages, type TypedMessages } from '../../messages/index.js'

/** How subscriptions behave. */
export interface PubSubOptions {
  /**
   * When the iterators of this process end with a {@link MissedEventsError}. With `'loss'`, they end when it knows that it has missed
   * events. With `'possible-loss'`, they also end after each crash of a peer, which may have held an event. Default `'loss'`.
   */
  readonly failsOn?: 'loss' | 'possible-loss' | 'never' | undefined
}

/** Ends a subscription whose process may have missed events. Clients see the message, so it names no peer. */
export class MissedEventsError extends GossipError {
  readonly code = 'MISSED_EVENTS'
}

type EventIterator<T> = ReturnType<typeof PubSubEngine.prototype.asyncIterableIterator<T>>
type Event = { readonly trigger: string; readonly payload?: unknown }

/** Each iterator also subscribes to this trigger, whose payload is the error that ends it. */
const failure = '\0failure'

/** The events of one publisher reach the subscribers of all processes once and in order. `E` has the payload of each trigger. */
export class GossipPubSub<E extends object = Record<string, unknown>> extends PubSubEngine implements AsyncDisposable {
  readonly #messages: TypedMessages<{ event: Event }>
  readonly #payloads = new KeyedSubject<unknown>()
  readonly #failures$: Observable<GossipError>
  readonly #subscriptions = new Map<number, Subscription>()
  #lastId = 0

  /** @internal */
  constructor(gossip: Gossip, options: PubSubOptions) {
    super()
    checkNode('createPubSub', gossip)
    checkOptions('createPubSub', options, {
      failsOn: textLike('"loss", "possible-loss" or "never"', /^(loss|possible-loss|never)$/),
    })
    const { failsOn = 'loss' } = options
    this.#messages = createMessages<{ event: Event }>(gossip, { namespace: 'graphql' })
    this.#messages.of$('event').subscribe(({ value }) => this.#payloads.next(value.trigger, value.payload))
    this.#failures$ = this.#messages.gaps$.pipe(
      filter(({ count }) => failsOn === 'possible-loss' || (failsOn === 'loss' && count !== undefined)),
      map(() => new MissedEventsError('this subscription may have missed events: subscribe again, and reload')),
      endWith(new LifecycleError('this server has ended its subscriptions: subscribe again, and reload')),
    )
  }

  /** Resolves when the event is queued. The payload travels as `JSON.stringify` writes it, in at most 8 MiB, also to this process. */
  publish<K extends keyof E & string>(trigger: K, payload: E[K]): Promise<void> {
    return new Promise((resolve) => {
      const event = JSON.parse(JSON.stringify({ trigger, payload })) as Event
      this.#messages.broadcast('event', event, { includeSelf: true })
      resolve()
    })
  }

  /** Calls a function for each event. Unlike an iterator, it does not learn of missed events. Resolves with the id for `unsubscribe`. */
  subscribe<K extends keyof E & string>(trigger: K, onMessage: (payload: E[K]) => void): Promise<number> {
    const payloads$: Observable<unknown> = trigger === failure ? this.#failures$ : this.#payloads.of$(trigger)
    this.#lastId += 1
    const id = this.#lastId
    const subscription = payloads$.subscribe((payload) => onMessage(payload as E[K]))
    this.#subscriptions.set(id, subscription)
    return Promise.resolve(id)
  }

  unsubscribe(id: number): void {
    this.#subscriptions.get(id)?.unsubscribe()
    this.#subscriptions.delete(id)
  }

  /** The events from the first `next()` on. It throws a {@link MissedEventsError} as `failsOn` says, and a `LifecycleError` at `close`. */
  override asyncIterableIterator<T>(triggers: string | readonly string[]): EventIterator<T> {
    const iterator = super.asyncIterableIterator<T>([triggers, failure].flat())
    const next = iterator.next.bind(iterator)
    iterator.next = async () => {
      const result = await next()
      return result.value instanceof GossipError ? iterator.throw(result.value) : result
    }
    return iterator
  }

  /** Resolves when the node has joined. Earlier events wait for that. */
  readonly ready = (): Promise<void> => this.#messages.ready()
  /** Ends all subscriptions of this process. The end of the node does it, too. Idempotent. */
  readonly close = (): Promise<void> => this.#messages.close()
  readonly [Symbol.asyncDispose] = this.close
}

/**
 * Takes the place of `new PubSub()` of `graphql-subscriptions`. Create one in each process.
 *
 * @throws `ConfigError` for an invalid option; `LifecycleError` if the node has stopped, or has one already.
 * @example const pubsub = createPubSub<{ posted: { posted: string } }>(gossip)
 */
export const createPubSub = <E extends object = Record<string, unknown>>(
  gossip: Gossip,
  options: PubSubOptions = {},
): GossipPubSub<E> => new GossipPubSub(gossip, options)
