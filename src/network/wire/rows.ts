import type * as t from 'io-ts'
import type { DigestRow, Sender } from '../../core/state/messages/message.js'
import { comma, countBytes, fitsBytes, fixedBytes, jsonBytes, wireLimits } from './bytes.js'
import { Invalid, optional, tuple } from './combinators.js'
import {
  ageOf,
  ageOfLivePeer,
  durationMs,
  heartbeat,
  integer,
  line,
  statusCode,
  statusCodeOf,
  statuses,
  version,
} from './scalars.js'

/**
 * `[shared, suffix, offset, heartbeat, maxVersion, gcVersion, status, ageMs]`. Zeros at the end are left out.
 *
 * Two rules halve the size of a digest. A name is a prefix of the previous name, and a suffix; the first row refers to the sender's
 * name. A generation is an offset from the base, the lowest generation in the message: 1 is the base, and 0 requests the peer.
 */
export const row = tuple('a row', [
  integer('the length of a prefix'),
  line(0, wireLimits.maxNameBytes),
  optional(integer('the offset of a generation')),
  optional(heartbeat),
  optional(version),
  optional(version),
  optional(statusCode),
  optional(durationMs),
])

type Row = t.TypeOf<typeof row>

const emptyRowBytes = fixedBytes('[0,_],')

/** The size of a row in the worst case: its name shares no prefix, and the base is 1. */
export const rowBytes = (row: DigestRow): number => {
  const parts = encodeRow(row, '', 1)
  let bytes = emptyRowBytes + jsonBytes(row.name)
  for (let i = 2; i < parts.length; i++) bytes += comma + countBytes(parts[i] as number)
  return bytes
}

/** Restores the names and generations of a message's rows. */
export const decodeRows = (rows: readonly Row[], sender: Sender, base: number | undefined): DigestRow[] | Invalid => {
  const decoded: DigestRow[] = []
  let previous = sender.name
  for (const parts of rows) {
    const row = decodeRow(parts, previous, base)
    if (row instanceof Invalid) return new Invalid(`rows[${decoded.length}]: ${row.reason}`)
    decoded.push(row)
    previous = row.name
  }
  return decoded
}

const decodeRow = (parts: Row, previous: string, base = 0): DigestRow | Invalid => {
  const [shared, suffix, offset = 0, heartbeat = 0, maxVersion = 0, gcVersion = 0, code = 0, ageMs = 0] = parts
  const name = previous.slice(0, shared) + suffix
  const generation = offset === 0 ? 0 : base - 1 + offset
  const status = statuses[code]
  if (shared > previous.length) return new Invalid('the prefix is longer than the previous name')
  if (name === '' || !fitsBytes(name, wireLimits.maxNameBytes)) return new Invalid('the name is empty or too long')
  if (offset > 0 && base === 0) return new Invalid('the offset has no base')
  if (!Number.isSafeInteger(generation)) return new Invalid('the generation is above 2^53 - 1')
  if (offset === 0 && heartbeat + maxVersion + gcVersion + code > 0)
    return new Invalid('a request has more than a name')
  if (status === 'alive' && ageMs > 0) return ageOfLivePeer
  return { name, generation, heartbeat, maxVersion, gcVersion, status, ageMs }
}

/** The lowest generation of the rows; `undefined` if all of them are requests. */
export const baseOf = (rows: readonly DigestRow[]): number | undefined => {
  let base = Infinity
  for (const { generation } of rows) if (generation > 0 && generation < base) base = generation
  return base === Infinity ? undefined : base
}

/** Writes a message's rows in their shortest form. */
export const encodeRows = (rows: readonly DigestRow[], sender: Sender): Row[] => {
  const base = baseOf(rows)
  return rows.map((row, i) => encodeRow(row, (i === 0 ? sender : (rows[i - 1] as DigestRow)).name, base))
}

const encodeRow = (row: DigestRow, previous: string, base = 0): Row => {
  const { name, generation, heartbeat, maxVersion, gcVersion, status } = row
  const shared = sharedLength(name, previous)
  const offset = generation === 0 ? 0 : generation - base + 1
  const parts: [...Row] = [
    shared,
    name.slice(shared),
    offset,
    heartbeat,
    maxVersion,
    gcVersion,
    statusCodeOf(status),
    ageOf(row),
  ]
  while (parts[parts.length - 1] === 0) parts.pop()
  return parts
}

/** The UTF-16 units that two names share at their start. It splits no surrogate pair, because half a pair needs an escape. */
const sharedLength = (name: string, previous: string): number => {
  const max = Math.min(name.length, previous.length)
  let shared = 0
  while (shared < max && name.charCodeAt(shared) === previous.charCodeAt(shared)) shared++
  return shared > 0 && (name.codePointAt(shared - 1) as number) > 0xffff ? shared - 1 : shared
}
