import { isLeft } from 'fp-ts/lib/Either.js'
import * as t from 'io-ts'
import type { Json } from '../../../index.js'
import { isWithinDepth } from '../../../core/lib/json.js'

/**
 * One entry of a peer's map. Versions rise with each write of the peer, and with each of its heartbeats, which are entries, too.
 * `expiresAt` is Unix ms.
 */
export type Update = readonly [peer: string, key: string, value: Json, version: number, expiresAt: number | null]

/** The highest version that the sender holds of each peer that it knows. Begins an exchange. */
export interface Request {
  readonly type: 0
  readonly digest: Readonly<Record<string, { readonly maxVersionSeen: number }>>
}

/** What the sender of a request lacks; and which peers the answering side lacks, from which version on. */
export interface Answer {
  readonly type: 1
  readonly request_digest: Readonly<Record<string, number>>
  readonly updates: readonly Update[]
}

/** What the answering side asked for. Ends the exchange. */
export interface Completion {
  readonly type: 2
  readonly updates: readonly Update[]
}

/** A message of npm `grapevine` 1.x. */
export type Message = Request | Answer | Completion

/** The key under which a peer counts its heartbeats. */
export const heartbeatKey = '__heartbeat__'

/** What each line begins with; the lines of the new protocol begin otherwise. */
export const linePrefix = '["msg",'

/** Values may nest as deeply as in the new protocol. What nests much deeper could be read, but not sent on. */
const maxDepth = 500

const refined = <T>(name: string, is: (input: unknown) => boolean): t.Type<T> =>
  new t.Type<T>(
    name,
    (input): input is T => is(input),
    (input, context) => (is(input) ? t.success(input as T) : t.failure(input, context)),
    t.identity,
  )

/** Far above the time in ms, at which versions begin here, and far below where whole numbers end. */
const maxVersion = 1e15

const version = refined<number>(
  `a whole number up to ${maxVersion}`,
  (input) => Number.isInteger(input) && (input as number) >= 0 && (input as number) <= maxVersion,
)
const value = refined<Json>(`JSON of at most ${maxDepth} levels`, (input) => isWithinDepth(input, maxDepth))
const update = t.tuple([t.string, t.string, value, version, t.union([t.number, t.null])])
const updates = t.readonlyArray(update)

const line = t.tuple([
  t.literal('msg'),
  t.union([
    t.type({ type: t.literal(0), digest: t.record(t.string, t.type({ maxVersionSeen: version })) }),
    t.type({ type: t.literal(1), request_digest: t.record(t.string, version), updates }),
    t.type({ type: t.literal(2), updates }),
  ]),
])

/** What came in is no message of the old protocol. */
export class MalformedError extends Error {}

/** The line for a message, with its end. */
export const encode = (message: Message): string => `${linePrefix}${JSON.stringify(message)}]\n`

/** Reads a line; throws a `MalformedError` where it is no message. */
export const decode = (text: string): Message => {
  const decoded = line.decode(parse(text))
  if (isLeft(decoded)) throw new MalformedError('a line that is no message of npm grapevine 1.x')
  return decoded.right[1]
}

const parse = (text: string): unknown => {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
