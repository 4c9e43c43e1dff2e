import { isRight } from 'fp-ts/lib/Either.js'
import { parse } from 'fp-ts/lib/Json.js'
import * as t from 'io-ts'
import type { Json } from '../../../gossip/index.js'
import { isWithinDepth } from '../../../lib/pure/json.js'
import { wireLimits } from '../../../gossip/network/wire/bytes.js'
import { guard, integer } from '../../../gossip/network/wire/combinators.js'

/** The `type` codes for the three messages in an exchange. */
export const types = { request: 0, answer: 1, completion: 2 } as const

export const heartbeatKey = '__heartbeat__'

/** Every old-protocol line starts with this, and no new-protocol line does. */
export const linePrefix = '["msg",'

/**
 * The highest version we accept. Our own versions start at the current time in Unix ms. This limit is well above that,
 * and well below `Number.MAX_SAFE_INTEGER`.
 */
const maxVersion = 1e15

const version = integer('a version', 0, maxVersion)
const { maxDepth } = wireLimits
/** Depth is limited because we couldn't relay a very deeply nested value. */
const value = guard<Json>(`JSON nested at most ${maxDepth} levels deep`, (input) => isWithinDepth(input, maxDepth))
/** An entry as the old package writes it: peer, key, value, version and expiry. */
const update = t.tuple([t.string, t.string, value, version, t.union([t.number, t.null])])
const updates = t.readonlyArray(update)

/** Starts an exchange. Carries the sender's highest known version for each peer. */
const request = t.type({
  type: t.literal(types.request),
  digest: t.record(t.string, t.type({ maxVersionSeen: version })),
})
/**
 * The responder's reply. It contains the updates that the initiator is missing, and requests the updates that come
 * after the versions in `request_digest`.
 */
const answer = t.type({ type: t.literal(types.answer), request_digest: t.record(t.string, version), updates })
/** Ends the exchange, with the updates that the responder requested. */
const completion = t.type({ type: t.literal(types.completion), updates })
const line = t.tuple([t.literal('msg'), t.union([request, answer, completion])])

export type Update = t.TypeOf<typeof update>
export type Request = t.TypeOf<typeof request>
export type Answer = t.TypeOf<typeof answer>
/** A message in the npm `grapevine` 1.x protocol. */
export type Message = t.TypeOf<typeof line>[1]

export const encode = (message: Message): string => `${linePrefix}${JSON.stringify(message)}]\n`

export const decode = (text: string): Message => {
  const parsed = parse(text)
  if (isRight(parsed) && line.is(parsed.right)) return parsed.right[1]
  throw new Error('not a valid npm grapevine 1.x message')
}
