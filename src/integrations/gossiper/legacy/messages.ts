import { isLeft } from 'fp-ts/lib/Either.js'
import * as t from 'io-ts'
import type { Json } from '../../../index.js'
import { isWithinDepth } from '../../../core/lib/json.js'
import { wireLimits } from '../../../network/wire/bytes.js'
import { guard } from '../../../network/wire/combinators.js'
import { integer } from '../../../network/wire/scalars.js'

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

/** The updates that the initiator lacks, and the versions from which the responder wants updates. */
export interface Answer {
  readonly type: 1
  readonly request_digest: Readonly<Record<string, number>>
  readonly updates: readonly Update[]
}

/** The updates that the responder requested. Ends the exchange. */
export interface Completion {
  readonly type: 2
  readonly updates: readonly Update[]
}

/** A message of npm `grapevine` 1.x. */
export type Message = Request | Answer | Completion

/** The key under which a peer counts its heartbeats. */
export const heartbeatKey = '__heartbeat__'

/** The start of each line. No line of the new protocol starts like this. */
export const linePrefix = '["msg",'

/** Far above the time in ms, at which versions begin here, and far below `Number.MAX_SAFE_INTEGER`. */
const maxVersion = 1e15

const version = integer('a version', 0, maxVersion)
const { maxDepth } = wireLimits
/** A much deeper value could not be relayed. */
const value = guard<Json>(`JSON of at most ${maxDepth} levels`, (input) => isWithinDepth(input, maxDepth))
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

/** The line for a message, with its newline. */
export const encode = (message: Message): string => `${linePrefix}${JSON.stringify(message)}]\n`

/** Reads a line; throws if it is not a valid message. */
export const decode = (text: string): Message => {
  const decoded = line.decode(parse(text))
  if (isLeft(decoded)) throw new Error('a line that is no message of npm grapevine 1.x')
  return decoded.right[1]
}

const parse = (text: string): unknown => {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
