import { hash } from 'node:crypto'
import type { Json } from '../../../gossip/index.js'
import { checkOptions, hasMethod, where } from '../../../lib/arguments.js'
import { show } from '../../../lib/show.js'
import type { EntityError } from '../errors.js'
import { checkId, encodeCall, errorOf, type FailureDetails, invalidInput, type Result } from '../runtime/commands.js'
import { toJsonString } from '../runtime/json-string.js'
import { isInBackloggedHandler } from '../runtime/outbox/attempt.js'
import { aTimeout, type EntitySettings } from '../settings.js'
import type { DispatchOptions } from '../types.js'

/** Whether a command comes from the `dispatch` in the context of an event handler. */
export type CommandOrigin = 'application' | 'handler'

/** The arguments of one call of `dispatch`, before validation. */
export interface CommandRequest {
  readonly id: string
  readonly name: string
  readonly input: unknown
  readonly options: DispatchOptions | undefined
  readonly origin: CommandOrigin
  readonly traceparent?: string | undefined
}

/** A call of `dispatch` that has no result yet. */
export interface PendingCommand {
  /** Its encoded `CommandCall`. */
  readonly json: string
  /** The time of the call, by the scheduler. */
  readonly startMs: number
  readonly timeoutMs: number
  /** Is called once. */
  readonly settle: (result: Result) => void
  /** Whether an owner may have applied it, or still may. */
  mayHaveRun: boolean
}

const maxKeyBytes = 255

const optionRules = {
  idempotencyKey: where(
    `a string of 1 to ${maxKeyBytes} bytes`,
    (value) => typeof value === 'string' && value !== '' && Buffer.byteLength(value) <= maxKeyBytes,
  ),
  signal: where('an AbortSignal', (value) => hasMethod(value, 'throwIfAborted')),
  timeoutMs: aTimeout,
}

/** Returns the encoded `CommandCall` for the owner. Throws an `EntityError` if an argument is invalid. */
export const encodeRequest = (request: CommandRequest, { commands }: Pick<EntitySettings, 'commands'>): string => {
  const { id, name, input, options, traceparent } = request
  checkId(id, 'a command')
  const command = commands.get(name)
  if (command === undefined) {
    const cause = `there is no such command, only ${[...commands.keys()].join(', ')}`
    throw commandError({ code: 'NO_HANDLER', cause }, request)
  }
  try {
    if (options !== undefined) checkOptions('dispatch', options, optionRules)
    const encoded = command.codec.encode(input)
    const key = options?.idempotencyKey
    const idempotency = key === undefined ? undefined : { key, fingerprint: fingerprintOf(request, encoded) }
    const mayExceedEventLimit = request.origin === 'handler' || isInBackloggedHandler()
    return encodeCall({ id, name, mayExceedEventLimit, idempotency, traceparent, input: encoded })
  } catch (thrown) {
    throw commandError(invalidInput(thrown), request)
  }
}

export const commandError = (
  failure: FailureDetails,
  { id, name, options }: Omit<CommandRequest, 'input' | 'origin'>,
): EntityError => errorOf(failure, `the command ${show(name)}`, id, options?.idempotencyKey !== undefined)

/** Hashes the input as the caller gave it, because a schema may add defaults that differ in each call, such as the time. */
const fingerprintOf = ({ name, input }: CommandRequest, encoded: unknown): string => {
  let json: string
  try {
    json = canonicalJsonOf(input)
  } catch {
    // Only the schema can convert this input to JSON.
    json = canonicalJsonOf(encoded)
  }
  return hash('sha256', JSON.stringify(name) + json, 'base64url').slice(0, 16)
}

/** A client may serialize the same request with its properties in another order. */
const canonicalJsonOf = (value: unknown): string =>
  value === undefined ? '' : JSON.stringify(JSON.parse(toJsonString(value), withSortedKeys))

const withSortedKeys = (_: string, value: Json): Json =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
    ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
    : value
