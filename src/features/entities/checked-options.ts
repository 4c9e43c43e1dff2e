/** Turns common mistakes in the options of entities into type errors. A check that passes is `unknown`, which an intersection ignores. */
import type { Commands, BaseEntitiesOptions, EventOf, NoSchema, CommandOutcome, OutcomeOf } from './types.js'

/**
 * The options of `createEntities`; {@link BaseEntitiesOptions} describes each one. The compiler also checks that the state is
 * JSON, that no outcome has a misspelled property, and that `onEvent` is present if a command emits events. A node that only
 * dispatches may pass `onEvent: undefined`.
 */
export type EntitiesOptions<S, C = Commands<S>, V = NoSchema> = BaseEntitiesOptions<S, C, V> & {
  readonly initial: NoInfer<StateCheck<S>>
  readonly commands: NoInfer<{ readonly [Name in keyof C]: OutcomeCheck<OutcomeOf<C[Name]>> }>
} & HandlersCheck<EventOf<C>['kind']>

/** No value has this type, so the compiler prints the message. */
export interface Mistake<Message> {
  readonly mistake: Message
}

export type StateCheck<S> = [S] extends [JsonPartOf<S>]
  ? unknown
  : Mistake<'the state must be JSON: no Date, Map, Set, bigint or function'>

/** Built-in classes such as `Date` have methods, so they fail like functions. */
export type JsonPartOf<T> = T extends string | number | boolean
  ? T
  : T extends bigint | symbol | ((...all: never) => unknown)
    ? never
    : T extends readonly (infer Item)[]
      ? readonly JsonPartOf<Item>[]
      : T extends object
        ? { [Key in keyof T]: JsonPartOf<T[Key]> }
        : T

export type OutcomeCheck<O> = [UnknownKeyOf<O>] extends [never]
  ? unknown
  : Mistake<`an outcome has no property ${UnknownKeyOf<O>}`>

export type UnknownKeyOf<O> =
  O extends CommandOutcome<unknown>
    ? string extends keyof O
      ? never
      : Exclude<keyof O & string, keyof CommandOutcome<unknown>>
    : never

export type HandlersCheck<Kind> = [Kind] extends [never]
  ? unknown
  : string extends Kind
    ? unknown
    : { readonly onEvent: unknown }
