import * as E from 'fp-ts/lib/Either.js'
import type { PositionalReply } from '../../../core/protocol/message.js'
import { isCount, notCount, readCounts } from './count.js'
import { joinDigits, splitDigits } from './digits.js'
import { fault, type Read, within } from './fault.js'
import type { Reader } from './properties.js'

/** Digits in base 91. A space and second digits may follow, at most as many. */
const digits = /^[#-[\]-~]*(?: [#-[\]-~]+)?$/

/** Reads `[fingerprint, increments, named]`. `named` is `null` if the versions differ. */
const read = (input: unknown): Read<PositionalReply | null | undefined> => {
  if (input === undefined || input === null) return E.right(input)
  if (!Array.isArray(input) || input.length < 2 || input.length > 3)
    return fault('a fingerprint of a membership list, a text, and perhaps a list', input)
  const parts: readonly unknown[] = input
  const listFingerprint = parts[0]
  const text = parts[1]
  if (!isCount(listFingerprint)) return notCount('a fingerprint of a membership list', listFingerprint, [0])
  if (typeof text !== 'string' || !digits.test(text)) return fault('a text of digits', text, [1])
  const { lower: heartbeatIncrements, upper: upperDigits } = splitDigits(text)
  if (upperDigits !== undefined && upperDigits.length > heartbeatIncrements.length)
    return fault('no more second digits than first ones', text, [1])
  if (parts.length === 2) return E.right({ listFingerprint, heartbeatIncrements, upperDigits })
  const named = parts[2]
  if (named === null) return E.right({ listFingerprint, heartbeatIncrements, upperDigits, versionsDiffer: true })
  const sections = readCounts('sections', named, Infinity)
  return E.isRight(sections)
    ? E.right({ listFingerprint, heartbeatIncrements, upperDigits, namedSections: sections.right })
    : within(2, sections.left)
}

/** Writes the reply as JSON. No digit needs an escape. */
export const positionalReplyText = (ahead: PositionalReply | null): string => {
  if (ahead === null) return 'null'
  const { listFingerprint, heartbeatIncrements, upperDigits, namedSections, versionsDiffer } = ahead
  const text = `[${listFingerprint},"${joinDigits(heartbeatIncrements, upperDigits)}"`
  if (namedSections !== undefined) return `${text},${JSON.stringify(namedSections)}]`
  return versionsDiffer === true ? `${text},null]` : `${text}]`
}

/** The reply to a positional digest: `null` if the digest could not be read, left out if there was none. */
export const positionalReplyPart: Reader<PositionalReply | null | undefined> = { read }
