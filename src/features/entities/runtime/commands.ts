/** The wire format of a command and of its result. Both are JSON strings. */
import { SchemaError } from '../../../gossip/for-features.js'
import type { Json } from '../../../gossip/index.js'
import { reasonOf, show } from '../../../lib/show.js'
import type { RemoteError } from '../../../lib/call-error.js'
import { EntityError, type Refusal } from '../errors.js'
import { toJsonString } from './json-string.js'

export interface CommandCall {
  readonly id: string
  readonly name: string
  /** Whether an event handler has dispatched the command: see `isInBackloggedHandler`. */
  readonly mayExceedEventLimit: boolean
  readonly idempotency?: Idempotency | undefined
  /** The span of the command: see `EntityTracing`. */
  readonly traceparent?: string | undefined
  readonly input: unknown
}

export interface Idempotency {
  readonly key: string
  /** A hash of the command's name and input. It tells a retry from another command with the same key. */
  readonly fingerprint: string
}

/** The fields that most calls lack. */
type CallHeaders = Partial<Omit<CommandCall, 'id' | 'name' | 'input'>>

/** The compact encoding of a `CommandCall`. A command without an input omits the last item. */
type CallOnWire = [id: string, name: string, headers: CallHeaders | 0, input?: Json]

/** Throws if the input is not JSON, or is too large. */
export const encodeCall = ({ id, name, mayExceedEventLimit, idempotency, traceparent, input }: CommandCall): string => {
  const hasHeaders = mayExceedEventLimit || idempotency !== undefined || traceparent !== undefined
  const headers = hasHeaders
    ? JSON.stringify({ mayExceedEventLimit, idempotency, traceparent } satisfies CallHeaders)
    : '0'
  const head = `${JSON.stringify(id)},${JSON.stringify(name)},${headers}`
  return input === undefined ? `[${head}]` : `[${head},${toJsonString(input)}]`
}

export const decodeCall = (json: string): CommandCall => {
  const [id, name, headers, input] = JSON.parse(json) as CallOnWire
  const call = { id, name, mayExceedEventLimit: false, input }
  return headers === 0 ? call : { ...call, ...headers }
}

export type Result =
  { readonly reply?: unknown } | { readonly refusal: Pick<Refusal, 'code' | 'message' | 'data'> } | FailureDetails

/** Becomes an `EntityError` on the calling node. */
export interface FailureDetails {
  readonly code: EntityError['code']
  readonly cause: RemoteError | string
  readonly issues?: EntityError['issues']
}

/** A long array can have an issue for each item, and the owner's issues travel to the caller. */
const maxIssues = 100

/** @param thrown The error of the validation. */
export const invalidInput = (thrown: unknown): FailureDetails => {
  const cause = reasonOf(thrown)
  const issues = thrown instanceof SchemaError ? thrown.issues.slice(0, maxIssues) : [{ message: cause, path: [] }]
  return { code: 'INVALID_INPUT', cause, issues }
}

/** @param call Names what has failed, such as `the command "join"`. */
export const errorOf = (
  { code, cause, issues = [] }: FailureDetails,
  call: string,
  id: string | undefined,
  isIdempotent = false,
): EntityError => {
  const subject = id === undefined ? call : `${call} of the entity ${show(id)}`
  const facts = { code, id, issues, isRetrySafe: isIdempotent || code !== 'OUTCOME_UNKNOWN' }
  return typeof cause === 'string'
    ? new EntityError(`${subject} failed: ${cause}`, facts)
    : new EntityError(`${subject} failed: ${cause.message}`, facts, cause)
}

/** In UTF-8. An index of PostgreSQL cannot hold 1,000 characters of three bytes each, so the bytes have their own limit. */
const maxIdBytes = 2000
const maxIdLength = 1000
/** A database cannot store these characters. */
const notPlainText = /[\0\p{Surrogate}]/u

/** Throws an `EntityError` unless the id is valid. */
export const checkId = (id: string, call: string): void => {
  const fits = (): boolean => id.length > 0 && id.length <= maxIdLength && Buffer.byteLength(id) <= maxIdBytes
  if (typeof id === 'string' && fits() && !notPlainText.test(id)) return
  const cause = `an id must be a string of 1 to ${maxIdLength} characters and at most ${maxIdBytes} bytes, without NUL or a lone surrogate`
  throw errorOf(invalidInput(new Error(cause)), call, id)
}
