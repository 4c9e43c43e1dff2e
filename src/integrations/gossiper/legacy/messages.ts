import { isRight } from 'fp-ts/lib/Either.js'
import { parse } from 'fp-ts/lib/Json.js'
import * as t from 'io-ts'
import type { Json } from '../../../gossip/index.js'
import { isWithinDepth } from '../../../lib/pure/json.js'
import { wireLimits } from '../../../gossip/network/wire/bytes.js'
import { guard, integer } from '../../../gossip/network/wire/combinators.js'

/** The `type` of each of the three messages of an exchange. */
export const types = { request: 0, answer: 1, completion: 2 } as const

export const heartbeatKey = '__heartbeat__'

/** The start of each line. No line of the new protocol starts like this. */
export const linePrefix = '["msg",'

/** Far above the time in ms, at which versions begin here, and far below `Number.MAX_SAFE_INTEGER`. */
const maxVersion = 1e15

const version = integer('a version', 0, maxVersion)
const { maxDepth } = wireLimits
/** A much deeper value could not be relayed. */
const value = guard<Json>(`JSON of at most ${maxDepth} levels`, (input) => isWithinDepth(input, maxDepth))
/** An entry as the old package writes it: peer, key, value, version and expiry. */
const update = t.tuple([t.string, t.string, value, version, t.union([t.number, t.null])])
const updates = t.readonlyArray(update)

/** Begins an exchange, with the highest version that the sender holds of each peer that it knows. */
const request = t.type({
  type: t.literal(types.request),
  digest: t.record(t.string, t.type({ maxVersionSeen: version })),
})
/** The versions from which the responder wants updates, and the updates that the initiator lacks. */
const answer = t.type({ type: t.literal(types.answer), request_digest: t.record(t.string, version), updates })
/** Ends the exchange, with the updates that the responder requested. */
const completion = t.type({ type: t.literal(types.completion), updates })
const line = t.tuple([t.literal('msg'), t.union([request, answer, completion])])

export type Update = t.TypeOf<typeof update>
export type Request = t.TypeOf<typeof request>
export type Answer = t.TypeOf<typeof answer>
/** A message of npm `grapevine` 1.x. */
export type Message = t.TypeOf<typeof line>[1]

export const encode = (message: Message): string => `${linePrefix}${JSON.stringify(message)}]\n`

export const decode = (text: string): Message => {
  const parsed = parse(text)
  if (isRight(parsed) && line.is(parsed.right)) return parsed.right[1]
  throw new Error('a line that is no message of npm grapevine 1.x')
}
