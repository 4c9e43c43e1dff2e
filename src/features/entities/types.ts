import type { Observable } from 'rxjs'
import type { PeerName, Schema, TypeOf } from '../../gossip/index.js'
import type { Awaitable } from '../common/awaited.js'
import type { Store } from '../storage/for-features.js'
import type { RetryOptions } from '../common/retry.js'
import type { DeadLetters } from './dead-letter-types.js'
import type { EntityTracing } from './tracing.js'

/** A side effect that a command requests, as JSON. It is committed to the entity's outbox. `kind` selects its handler. */
export interface EntityEvent {
  /** 1 to 200 characters. The type names the empty string so that TypeScript infers a literal type for each kind. */
  readonly kind: '' | (string & {})
}

/**
 * The result of a command, which is committed atomically. The state, the reply and the list of events are JSON of at most 1 MiB
 * each. An entity is created when a command returns `state`, or changes the state that it got. A command that does nothing returns
 * `{}`.
 */
export interface CommandOutcome<S> {
  /** The new state. Without it, the entity keeps the state that the command got, with any changes that the command has made to it. */
  readonly state?: S | undefined
  /** Deletes the entity and its timers. Its events are still delivered. It excludes `state`. */
  readonly delete?: boolean | undefined
  /** What `dispatch` resolves with. */
  readonly reply?: unknown
  readonly events?: readonly EntityEvent[] | undefined
}

/** The third argument of a command. */
export interface CommandContext {
  readonly id: string
  /** The time in Unix ms: the owner's clock, or the cluster's median if that differs by more than 5 s. */
  readonly nowMs: number
}

/** The second argument of an event handler, for entities with the commands `C` and the schema `V`. */
export interface EventContext<C = Commands<unknown>, V = NoSchema> {
  /** The id of the entity that has emitted the event. */
  readonly id: string
  /** Is the same in each attempt of this event, and differs for all other events. Pass it on as an idempotency key. */
  readonly key: string
  /** Rises with each event of the entity, with gaps. A receiver can use it to ignore an event that arrives late. */
  readonly sequence: number
  /** Whether the event is a retried dead letter. It has its original `key` and `sequence`, so later events may have overtaken it. */
  readonly isReplay: boolean
  /** 1, plus the attempts that have failed. An attempt that a crash has cut off is repeated with the same number. */
  readonly attempt: number
  /** Whether a failure of this attempt makes the event a dead letter. */
  readonly isLastAttempt: boolean
  /** Aborts after `handlerTimeoutMs`, or when the node stops before the handler has ended. */
  readonly signal: AbortSignal
  /** The `dispatch` of these entities. It also works while the node is draining. */
  readonly dispatch: Dispatch<C, V>
}

/**
 * The commands of a type of entities, by name. A command gets its own copy of the state, or of `initial` if the entity does not exist.
 * It must be synchronous and have no side effects, because it may run more than once. It refuses by throwing a `Refusal`.
 *
 * @example const commands = { add: (count, by: number) => ({ state: count + by }) } satisfies Commands<number>
 */
export type Commands<S, V = NoSchema> = Record<
  string,
  // A method, so that each command may narrow the type of its input.
  { run(state: S, input: unknown, context: CommandContext): CommandOutcome<S> }['run']
> & {
  readonly [Name in keyof V]: (state: S, input: TypeOf<V[Name], 'output'>, context: CommandContext) => CommandOutcome<S>
}

/** A type without keys: no command has a schema. */
export type NoSchema = object

export type InputOf<Command> = Command extends (state: never, ...rest: infer Rest) => unknown ? Rest[0] : never

/** The last argument of `dispatch`. */
export interface DispatchOptions {
  /**
   * Makes a retry safe, from any process: a string of 1 to 255 bytes that identifies the request among those for this entity. If a
   * command with this key has been applied or refused, the call gets the same reply or `Refusal`, and has no effect. After any other
   * failure, the command runs again. The same key with another command or input rejects with `KEY_REUSED`.
   *
   * An entity remembers its last 100 keys for 24 hours, and up to 6,000 earlier ones for two minutes. A retry whose reply had no room
   * rejects with `REPLY_DROPPED`.
   *
   * @see docs/guides/entities.md#retry-safely
   */
  readonly idempotencyKey?: string | undefined
  /** Stops the wait. The call rejects with `ABORTED`, or with `OUTCOME_UNKNOWN` if the command was sent already. */
  readonly signal?: AbortSignal | undefined
  /** Replaces the `timeoutMs` of the entities for this call. At most 5 minutes. */
  readonly timeoutMs?: number | undefined
}

export type DispatchArguments<Input> = undefined extends Input
  ? [input?: Input, options?: DispatchOptions]
  : [input: Input, options?: DispatchOptions]

/** The type of `Entities.dispatch` for the commands `C` and the schema `V`. */
export type Dispatch<C, V = NoSchema> = <Name extends keyof C & string>(
  id: string,
  name: Name,
  ...rest: DispatchArguments<Name extends keyof V ? TypeOf<V[Name], 'input'> : InputOf<C[Name]>>
) => Promise<ReplyOf<C[Name]>>

export type OutcomeOf<Command> = Command extends (...all: never) => infer O ? O : never
export type PartOf<O, Key> = O extends unknown ? (Key extends keyof O ? O[Key] : undefined) : never

/**
 * What `dispatch` resolves with for a command.
 *
 * @example type Seat = ReplyOf<typeof commands.buy>
 */
export type ReplyOf<Command> = PartOf<OutcomeOf<Command>, 'reply'>

/** The events that the commands can emit. */
export type EventOf<C> = Extract<PartOf<OutcomeOf<C[keyof C]>, 'events'>, readonly EntityEvent[]>[number]

/** A handler for each kind of event. Further ones are allowed, because a handler should ship one release before its events. */
export type EventHandlers<E extends EntityEvent, C = Commands<unknown>, V = NoSchema> = {
  readonly [Kind in Exclude<E['kind'], ''>]: (
    event: Extract<E, { kind: Kind }>,
    context: EventContext<C, V>,
  ) => Awaitable<unknown>
} & { readonly [kind: string]: (event: never, context: EventContext<C, V>) => Awaitable<unknown> }

/** For a command without an input: when it runs by itself, as a `Date` or Unix ms. `null` or `undefined` mean never. */
export type Timers<S, C> = {
  readonly [Name in keyof C as undefined extends InputOf<C[Name]> ? Name : never]?: (
    state: S,
  ) => Date | number | null | undefined
}

/** How the entities of one type behave. To annotate options, use `EntitiesOptions`, which adds checks to these. */
export interface BaseEntitiesOptions<S, C = Commands<S>, V = NoSchema> {
  /**
   * The state that the first command of an entity gets. It determines the type of the state, so name that type with `as`.
   *
   * @example initial: { status: 'new' } as Order
   */
  readonly initial: S
  readonly commands: C & Commands<S, NoInfer<V>>
  /**
   * Commands that run by themselves, at a time that follows from the state. Such a command must end its timer, or move it to a later
   * time. A due timer runs before each later command or read. If it fails, it is reported and tried again, and commands pass it.
   * A command fails with `HANDLER_FAILED` if its new state makes one of these functions throw or return an invalid time.
   */
  readonly timers?: NoInfer<Timers<S, C>> | undefined
  /**
   * The handlers of the events, by kind. A handler starts after its command is committed, on a ready process. The
   * events of an entity run one at a time, in their order. Without a fault, each runs once, also in a deploy. A
   * failure, a timeout, a crash, a pause, a partition or an outage of the store repeats it with the same `key`.
   *
   * A handler may return a value, a promise, an Observable that completes, or a promise of one. If it fails, it is
   * retried. If it throws a `Refusal`, the event becomes a dead letter at once, and later events go on. That includes
   * the `Refusal` of a command that the handler awaits.
   *
   * @see docs/guides/payments.md
   */
  readonly onEvent?: EventHandlers<EventOf<C>, NoInfer<C>, NoInfer<V>> | undefined
  /** How many handlers of each kind of event may run at a time in one process. Default `32`. */
  readonly handlerConcurrency?: number | undefined
  /**
   * How long a handler may run before its signal aborts and its Observable is unsubscribed. A promise gets the same time
   * again to settle, and its late success counts. Keep it below the timeout of `leave`. Default `20_000`.
   */
  readonly handlerTimeoutMs?: number | undefined
  /** How a failed handler is retried before its event becomes a dead letter. By default, the retries last about a day. */
  readonly retry?: RetryOptions | undefined
  /**
   * Turns a state of any release into one of this release, before a command, a timer or a reader sees it. It also gets its own results
   * and the states of newer releases, so it must be pure and keep unknown fields. It causes no write.
   */
  readonly migrate?: ((stored: NoInfer<S>) => NoInfer<S>) | undefined
  /**
   * A Standard Schema validator, such as Zod's, or an io-ts codec for the input of each command that needs one. It runs on the
   * caller and on the owner. `dispatch` takes the validator's input type, and the command gets its output type.
   */
  readonly schema?: (V & Schema) | undefined
  /**
   * Where commands are committed, such as `sqliteStore('app.db')` on one machine, `postgresStore(pool)` on several, or
   * `memoryStore()` in a test. The entities survive every fault of processes, network and clocks.
   *
   * @see docs/guides/database.md
   */
  readonly store: Store
  /**
   * This node hosts entities only if it has this role. It can dispatch and subscribe in any case. By default, all nodes except tools
   * host them. A deploy may change this option.
   */
  readonly role?: string | undefined
  /** An entity without a command for this long is passivated: it only leaves the memory of its owner. Default 5 minutes. */
  readonly idleMs?: number | undefined
  /** How long `dispatch`, `read` and a page of `ids` may take, at most 5 minutes. Default `30_000`. */
  readonly timeoutMs?: number | undefined
  /** Whether the command line and the dashboards of all nodes may show the state of an entity. By default they show only its size. */
  readonly showStates?: boolean | undefined
  /** Pass `entityTracing()` of `grapevine-rx/opentelemetry` to get spans for commands and handlers. By default there are none. */
  readonly tracing?: EntityTracing | undefined
  /**
   * Whether the node becomes ready only after these entities are ready. It applies to entities that are created before `start`, or while
   * the node still waits for other work. Default `true`.
   */
  readonly delaysReady?: boolean | undefined
}

/**
 * The entities (virtual actors) of one type, with the state `S`, the commands `C` and the schema `V`. An id has 1 to 1,000
 * characters and at most 2,000 bytes, without NUL or a lone surrogate.
 *
 * Each committed command is applied once, and all nodes see an entity's commands in the same order.
 */
export interface Entities<S, C, V = NoSchema> extends AsyncDisposable {
  /**
   * Runs a command on the owner of an entity, and resolves with the reply once the outcome is committed. While the entity moves, the
   * command waits. The commands of one node for one entity keep their order. Each call is a new command, unless it repeats an
   * `idempotencyKey`. To pass options to a command without an input, give `undefined` as the input.
   *
   * Rejects with the `Refusal` that the command has thrown, or with an `EntityError`.
   *
   * @example const seat = await rooms.dispatch('lobby', 'enter', user)
   */
  readonly dispatch: Dispatch<C, V>
  /**
   * The frozen state of an entity, with each command that was committed before this call. It is `undefined` if the entity does not
   * exist. Rejects with an `EntityError`.
   */
  read(id: string): Promise<S | undefined>
  /**
   * Emits what `read` returns, and then each change, also when its owner changes. It emits `undefined` while the entity does not exist. It
   * may skip states, and never goes back unless a loss was reported. It waits without a timeout, completes on `close`, and errors
   * for an invalid id or if `migrate` throws.
   */
  state$(id: string): Observable<S | undefined>
  /**
   * Each entity that exists throughout the iteration, once, in no particular order. Others may appear, too. Throws an `EntityError`.
   *
   * @example for await (const id of games.ids()) console.log(await games.read(id))
   */
  ids(): AsyncIterable<string>
  /** The events that were given up, and the timers that are quarantined. */
  readonly deadLetters: DeadLetters<EventOf<C>>
  /** The node to which this node sends the commands for an entity. `undefined` while it knows none that can host entities. Throws for an invalid id. */
  owner(id: string): PeerName | undefined
  /** Resolves when the node has joined, and its peers know that it has these entities. Rejects with a `LifecycleError` if it stops before. */
  ready(): Promise<void>
  /** Hands this node's entities over as `gossip.leave()` does, for at most `timeoutMs`, and closes. Idempotent. */
  close(): Promise<void>
}
