import type { Observable } from 'rxjs'
import type { Schema, StandardSchema } from '../api/schema.js'
import type { PeerName } from '../index.js'
import type { Awaitable } from '../lib/awaited.js'
import type { Store } from '../storage/store.js'
import type { ReplicatedMemory } from './replicated-memory.js'

/** Something that a command wants done outside the entity, as JSON. `kind` selects its handler. */
export interface EntityEvent {
  /** Any text. The empty one is named so that TypeScript infers a literal type for each kind. */
  readonly kind: '' | (string & {})
}

/**
 * What a command does, all of it or nothing. The state, the reply and the list of events are JSON of at most 1 MiB each. An entity
 * begins to exist when a command returns `state`, or changes the state that it got. A command that does nothing returns `{}`.
 */
export interface Outcome<S> {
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
  /** The wall clock of the owner, in Unix ms. */
  readonly nowMs: number
}

/** The second argument of the handler of an event. */
export interface EventContext {
  readonly id: string
  /** Is the same in each delivery of this event, and differs for all others. Use it to recognize a repetition. */
  readonly key: string
}

/**
 * The commands of a type of entities, by name. A command gets its own copy of the state, or of `initial` if the entity does not exist.
 * It must be synchronous and have no side effects, because it may run more than once. It refuses by throwing a `Refusal`.
 *
 * @example const commands = { add: (count, by: number) => ({ state: count + by }) } satisfies Commands<number>
 */
export type Commands<S> = Record<
  string,
  // A method, so that each command may narrow the type of its input.
  { run(state: S, input: unknown, context: CommandContext): Outcome<S> }['run']
>

/** The arguments of `dispatch` after the name of a command. */
export type InputOf<Command> = Command extends (state: never, ...rest: infer Rest) => unknown
  ? Rest extends []
    ? []
    : undefined extends Rest[0]
      ? [input?: Rest[0]]
      : [input: Rest[0]]
  : never

type OutcomeOf<Command> = Command extends (...all: never) => infer O ? O : never
type PartOf<O, Key> = O extends unknown ? (Key extends keyof O ? O[Key] : undefined) : never

/** What `dispatch` resolves with. */
export type ReplyOf<Command> = PartOf<OutcomeOf<Command>, 'reply'>

/** The events that the commands can emit. */
export type EventOf<C> = Extract<PartOf<OutcomeOf<C[keyof C]>, 'events'>, readonly EntityEvent[]>[number]

/** A handler for each kind of event. Further ones are allowed, because a handler should ship one release before its events. */
export type EventHandlers<E extends EntityEvent> = {
  readonly [Kind in Exclude<E['kind'], ''>]: (
    event: Extract<E, { kind: Kind }>,
    context: EventContext,
  ) => Awaitable<unknown>
} & { readonly [kind: string]: (event: never, context: EventContext) => Awaitable<unknown> }

/** For a command without an input: when it runs by itself, in Unix ms. `null` or `undefined` mean never. */
export type Timers<S, C> = {
  readonly [Name in keyof C as [] extends InputOf<C[Name]> ? Name : never]?: (state: S) => number | null | undefined
}

/** An io-ts codec or a Standard Schema validator whose output is a `T`. */
export type SchemaOf<T> = StandardSchema<T> | (Schema[string] & { readonly _A: T })

/** How the entities of one type behave. */
export interface EntitiesOptions<S, C = Commands<S>> {
  /** The state that the first command of an entity gets. */
  readonly initial: S
  readonly commands: C & Commands<S>
  /**
   * Commands that run by themselves, at a time that follows from the state. Such a command must end its timer, or move it to a later
   * time. A due timer runs before each later command or read. If it fails, it is reported and tried again, and commands pass it.
   */
  readonly timers?: NoInfer<Timers<S, C>> | undefined
  /**
   * Each event reaches the handler of its kind at least once, after its command is committed. The events of an entity start in their
   * order, each after the one before has succeeded. A handler that fails or outlasts `timeoutMs` is reported and called again.
   *
   * A handler may return a value, a promise, an Observable that completes, or a promise of one. It may dispatch commands, also to its
   * own entity.
   */
  readonly onEvent?: EventHandlers<EventOf<C>> | undefined
  /**
   * Turns a state of any release into one of this release, before a command, a timer or a reader sees it. It also gets its own results
   * and the states of newer releases, so it must be pure and keep unknown fields. It causes no write.
   */
  readonly migrate?: ((stored: NoInfer<S>) => NoInfer<S>) | undefined
  /** Checks the input of a command, on the caller and on the owner. A transform must keep the type of the input. */
  readonly schemas?: NoInfer<{ readonly [Name in keyof C]?: SchemaOf<InputOf<C[Name]>[number]> }> | undefined
  /**
   * A database that confirms each command in place of a backup. The entities then survive every fault of processes, network and clocks.
   * All processes must have a store, or none. It excludes `quorumTimeoutMs` and `waitForBackup`.
   *
   * @see docs/guides/database.md
   */
  readonly store: Store | ReplicatedMemory
  /**
   * This node holds entities only if it has this role. It can dispatch and subscribe in any case. By default, all nodes except tools
   * hold them. A deploy may change this option.
   */
  readonly role?: string | undefined
  /**
   * An entity without a command for this long is deleted, unless it has a subscriber, a timer or an undelivered event. By default,
   * entities stay. With a store, it only leaves the memory of its owner, by default after 5 minutes.
   */
  readonly idleMs?: number | undefined
  /** How long `dispatch`, `read`, a page of `ids` and the handler of an event may take, at most 5 minutes. Default `30_000`. */
  readonly timeoutMs?: number | undefined
  /** Whether the command line and the dashboards of all nodes may show the state of an entity. By default they show only its size. */
  readonly showStates?: boolean | undefined
}

/**
 * The entities of one type, with the state `S` and the commands `C`. Each committed command is applied once, and all nodes see one order
 * of the commands of an entity. An id has 1 to 1,000 characters and at most 2,000 bytes, without NUL or a lone surrogate.
 *
 * Without a store, that ends when both copies of an entity are lost, or a partition outlasts `quorumTimeoutMs`. `diagnostics$` of the node reports both.
 */
export interface Entities<S, C> extends AsyncDisposable {
  /**
   * Runs a command on the owner of an entity, and resolves with the reply once the outcome is committed. While the entity moves, the
   * command waits. The commands of one node for one entity keep their order. Each call is a new command: to make a repetition safe, give
   * the input an id, and let the command skip an id that it has in its state.
   *
   * Rejects with the `Refusal` that the command has thrown, or with an `EntityError`.
   *
   * @example const seat = await rooms.dispatch('lobby', 'enter', user)
   */
  dispatch<Name extends keyof C & string>(id: string, name: Name, ...input: InputOf<C[Name]>): Promise<ReplyOf<C[Name]>>
  /**
   * The frozen state of an entity, with each command that was committed before this call. It is `undefined` if the entity does not
   * exist. Rejects with an `EntityError`.
   */
  read(id: string): Promise<S | undefined>
  /**
   * What `read` gives, and then its changes, with `initial` while the entity does not exist. It continues when the entity moves. It may
   * skip states, and never goes back unless a loss was reported. It waits without a timeout, completes on `close`, and errors for an invalid id or if `migrate` throws.
   */
  state$(id: string): Observable<S>
  /**
   * Each entity that exists throughout the iteration, once, in no particular order. Others may appear, too. Throws an `EntityError`.
   *
   * @example for await (const id of games.ids()) console.log(await games.read(id))
   */
  ids(): AsyncIterable<string>
  /** The node to which this node sends the commands for an entity. `undefined` while it knows none that can hold entities. Throws for an invalid id. */
  owner(id: string): PeerName | undefined
  /** Resolves when the node has joined, and its peers know that it has these entities. Rejects with a `LifecycleError` if it stops before. */
  ready(): Promise<void>
  /** Hands this node's entities over as `gossip.leave()` does, for at most `timeoutMs`, and closes. Idempotent. */
  close(): Promise<void>
}
