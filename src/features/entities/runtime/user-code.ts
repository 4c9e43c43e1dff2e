/**
 * Calls the application's commands, timer functions and `migrate`, and validates their results. Each call gets a
 * freshly parsed state, so a function that mutates its argument and then throws has changed nothing.
 */
import type { Json } from '../../../gossip/index.js'
import { isThenable } from '../../../lib/arguments.js'
import { reasonOf, show } from '../../../lib/show.js'
import { unixMsOf } from '../../../lib/time.js'
import { remoteErrorOf } from '../../messages/for-features.js'
import { Refusal } from '../errors.js'
import { type FailureDetails, invalidInput } from './commands.js'
import { toJsonString } from './json-string.js'
import type { EntitySettings } from '../settings.js'
import type { CommandContext, EntityEvent, CommandOutcome } from '../types.js'

/** Thrown to end a command with a failure. If user code has thrown an error, that error is the `cause`. */
export class CommandFailure extends Error {
  constructor(
    readonly code: FailureDetails['code'],
    reason: string,
    options?: ErrorOptions,
  ) {
    super(reason, options)
  }

  static because(code: FailureDetails['code'], thrown: unknown): CommandFailure {
    return new CommandFailure(code, reasonOf(thrown), { cause: thrown })
  }

  get failure(): FailureDetails {
    const { code, message, cause } = this
    if (code === 'INVALID_INPUT') return invalidInput(cause)
    if (cause === undefined) return { code, cause: message }
    try {
      return { code, cause: JSON.parse(toJsonString(remoteErrorOf(cause))) as FailureDetails['cause'] }
    } catch {
      // The error has data that cannot be serialized.
      return { code, cause: message.slice(0, 1000) }
    }
  }
}

/** What a diagnostic shows for a failure: the error of the user code, if there is one. */
export const causeOf = (thrown: unknown): unknown =>
  thrown instanceof CommandFailure ? (thrown.cause ?? thrown.message) : thrown

/** The validated outcome of a command, as JSON strings. It has not been applied yet. */
export interface CommandEffect {
  /** The previous state, unless the command has changed it. A migration alone does not count as a change. */
  readonly state: string | null
  readonly events: readonly { readonly kind: string; readonly json: string }[]
  /** A `Result`. */
  readonly result: string
}

/** Applies `migrate` to a stored state. Throws a `CommandFailure`. */
export const migrated = (state: string, { migrate }: Pick<EntitySettings, 'migrate'>): string => {
  if (migrate === undefined) return state
  try {
    // Serializing the result ensures that no command can mutate a default value that `migrate` has inserted.
    return toJsonString(requireSynchronous(migrate(JSON.parse(state))))
  } catch (thrown) {
    throw CommandFailure.because('MIGRATION_FAILED', thrown)
  }
}

/** Runs one command. Throws its `Refusal`, or a `CommandFailure`. */
export const effectOf = (
  { name, input }: { readonly name: string; readonly input: unknown },
  state: string | null,
  about: CommandContext,
  settings: EntitySettings,
): CommandEffect => {
  const command = settings.commands.get(name)
  if (command === undefined) throw new CommandFailure('NO_HANDLER', 'the release of its owner has no such command')
  let decoded: unknown
  try {
    decoded = command.codec.decode(input as Json)
  } catch (thrown) {
    throw CommandFailure.because('INVALID_INPUT', thrown)
  }
  const givenJson = state === null ? settings.initialJson : migrated(state, settings)
  const given: unknown = JSON.parse(givenJson)
  try {
    const outcome = checkOutcome(requireSynchronous(command.run(given, decoded, about)))
    const result = outcome.reply === undefined ? '{}' : `{"reply":${toJsonString(requireSynchronous(outcome.reply))}}`
    const events = encodeEvents(outcome)
    if (outcome.delete === true) return { state: null, events, result }
    const json = toJsonString(outcome.state === undefined ? given : outcome.state)
    const isCreated = state === null && outcome.state !== undefined
    if (!isCreated && json === givenJson) return { state, events, result }
    // No later command could repair or delete a state that `migrate` rejects.
    migrated(json, settings)
    checkQueryable(json)
    return { state: json, events, result }
  } catch (thrown) {
    throw thrown instanceof Refusal || thrown instanceof CommandFailure
      ? thrown
      : CommandFailure.because('HANDLER_FAILED', thrown)
  }
}

/** Throws if user code has returned a promise. It also handles the rejection of that promise, which would end the process. */
const requireSynchronous = <T>(result: T): T => {
  if (!isThenable(result)) return result
  result.then(undefined, () => undefined)
  throw new Error('it must be synchronous, but has given a promise')
}

const outcomeKeys = new Set(['state', 'delete', 'reply', 'events'])

/** Without this check, a command that returns `state` instead of `{ state }` would silently do nothing. */
const checkOutcome = (outcome: CommandOutcome<unknown>): CommandOutcome<unknown> => {
  const isObject = Object.prototype.toString.call(outcome) === '[object Object]'
  const hasKnownKeys = isObject && Object.keys(outcome).every((key) => outcomeKeys.has(key))
  if (!hasKnownKeys || typeof (outcome.delete ?? false) !== 'boolean')
    throw new Error(`a command must return { state, reply, events } or { delete: true }, not ${show(outcome)}`)
  if (outcome.delete === true && outcome.state !== undefined)
    throw new Error('a command must return either "state" or "delete", not both')
  return outcome
}

/** `JSON.stringify` escapes a surrogate only if it lacks its partner. */
const escapedNulOrSurrogate = /(?<!\\)(?:\\\\)*\\u(?:0000|d[89a-f])/

/** PostgreSQL stores such a state, but then each query that looks into the states fails, for all rows. */
const checkQueryable = (state: string): void => {
  if (!state.includes('\\u') || !escapedNulOrSurrogate.test(state)) return
  throw new Error(
    'a state in a database must not contain a NUL character or a lone surrogate, such as half of an emoji; remove NUL from the string, and call its toWellFormed()',
  )
}

/** A database indexes the kind of an event. */
const validKind = /^[^\0\p{Surrogate}]{1,200}$/u

const noEvents: CommandEffect['events'] = []

const encodeEvents = ({ events }: CommandOutcome<unknown>): CommandEffect['events'] => {
  if (events === undefined) return noEvents
  const hasKind = (event: unknown): boolean => {
    const { kind } = Object(event) as { kind?: unknown }
    return typeof kind === 'string' && validKind.test(kind)
  }
  if (!Array.isArray(events) || !events.every(hasKind))
    throw new Error(`"events" must be a list of objects with a "kind" of 1 to 200 characters, not ${show(events)}`)
  return (JSON.parse(toJsonString(events)) as EntityEvent[]).map((event) => ({
    kind: event.kind,
    json: JSON.stringify(event),
  }))
}

/** When a timer is due, in whole Unix ms, or `Infinity`. Throws if this release lacks the timer, or its function fails. */
export const dueMsOf = (name: string, state: unknown, { timers }: EntitySettings): number => {
  const timer = timers.get(name)
  if (timer === undefined) throw new Error('this release has no such timer')
  const time: unknown = requireSynchronous(timer(state)) ?? Infinity
  const dueMs = unixMsOf(time)
  if (Number.isNaN(dueMs)) throw new Error(`a timer must return a Date, Unix ms or null, not ${show(time)}`)
  return dueMs > Number.MAX_SAFE_INTEGER ? Infinity : Math.max(0, Math.ceil(dueMs))
}
