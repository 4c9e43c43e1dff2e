import * as t from 'io-ts'
import type { Delta, DeltaEntry, DigestRow, Sender } from '../../core/state/messages/message.js'
import { formatAddress } from '../../core/lib/address.js'
import type { Json } from '../../core/lib/json.js'
import { comma, countBytes, fitsBytes, fixedBytes, jsonBytes, maxDigits, wireLimits } from './bytes.js'
import { converted, guard, Invalid, list, optional, tuple } from './combinators.js'
import {
  address,
  ageOf,
  ageOfLivePeer,
  durationMs,
  generation,
  heartbeat,
  integer,
  line,
  name,
  statusCode,
  statusCodeOf,
  statuses,
  version,
  wholeMs,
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

const { maxKeyBytes, maxEntryBytes, maxDepth } = wireLimits

const key = guard<string>(
  `a key of at most ${maxKeyBytes} bytes`,
  (input) => typeof input === 'string' && fitsBytes(input, maxKeyBytes),
)

/** Whatever `JSON.parse` returned. `entryBytes` checks it while it measures it. */
const value = t.unknown as t.Mixed as t.Type<Json | undefined>

/** `[version, key, value, remainingMs]`. A deleted key has no value, a lasting value has no time, and an expired one has 0 ms. */
const entry = converted(tuple('an entry', [version, key, value, optional(durationMs)]), {
  decode: ([version, key, value, remainingMs = Infinity]): DeltaEntry | Invalid => {
    const bytes = entryBytes(key, value ?? null)
    if (bytes === Infinity) return new Invalid(`the value has an infinite number, or more than ${maxDepth} levels`)
    if (bytes > maxEntryBytes) return new Invalid(`the entry has more than ${maxEntryBytes} bytes`)
    if (value === undefined) return { key, version, kind: 'deleted', value: null, remainingMs: 0, bytes }
    if (remainingMs === 0 && value !== null) return new Invalid('an expired entry has a value')
    return { key, version, kind: remainingMs === 0 ? 'expired' : 'set', value, remainingMs, bytes }
  },
  encode: ({ version, key, kind, value, remainingMs }: DeltaEntry) => {
    if (kind === 'deleted') return [version, key] as const
    if (kind === 'expired') return [version, key, null, 0] as const
    if (remainingMs === Infinity) return [version, key, value] as const
    return [version, key, value, Math.max(1, wholeMs(remainingMs))] as const
  },
})

const emptyEntryBytes = fixedBytes('[_,_,_,_],') + 2 * maxDigits

/** The size of an entry with any version and any remaining time. */
export const entryBytes = (key: string, value: Json): number => emptyEntryBytes + jsonBytes(key) + jsonBytes(value)

/** The status of a live peer whose application is starting. Only deltas have it. */
const startingCode = 3
const deltaStatusCode = integer<0 | 1 | 2 | typeof startingCode>('a status of 0 to 3', 0, startingCode)

/** `[name, address, generation, heartbeat, status, ageMs, from, gcVersion, toVersion, senderMax, entries]` */
export const delta = converted(
  tuple('a delta', [
    name,
    address,
    generation,
    heartbeat,
    deltaStatusCode,
    durationMs,
    version,
    version,
    version,
    version,
    list(entry),
  ]),
  {
    decode: ([name, address, generation, heartbeat, code, ageMs, from, gcVersion, toVersion, senderMax, entries]) =>
      consistent({
        name,
        address,
        generation,
        heartbeat,
        status: code === startingCode ? 'alive' : statuses[code],
        isStarting: code === startingCode || undefined,
        ageMs,
        fromVersion: from,
        gcVersion,
        toVersion,
        senderMaxVersion: senderMax,
        entries,
      }),
    encode: (delta: Delta) =>
      [
        delta.name,
        delta.address,
        delta.generation,
        delta.heartbeat,
        delta.isStarting === true ? startingCode : statusCodeOf(delta.status),
        ageOf(delta),
        delta.fromVersion,
        delta.gcVersion,
        delta.toVersion,
        delta.senderMaxVersion,
        delta.entries,
      ] as const,
  },
)

const emptyDeltaBytes = fixedBytes('[_,_,_,_,0,_,_,_,_,_,[_]],') + 7 * maxDigits

/** The size of a delta without its entries, with any numbers. */
export const deltaHeaderBytes = ({ name, address }: Pick<Delta, 'name' | 'address'>): number =>
  emptyDeltaBytes + jsonBytes(name) + jsonBytes(formatAddress(address))

/** Refuses a delta that contradicts itself, so that the core need not check it. */
const consistent = (delta: Delta): Delta | Invalid => {
  const { status, ageMs, fromVersion, gcVersion, toVersion, senderMaxVersion, entries } = delta
  if (status === 'alive' && ageMs > 0) return ageOfLivePeer
  if (Math.max(toVersion, gcVersion) > senderMaxVersion) return new Invalid("a version is above the sender's highest")
  const keys = new Set<string>()
  let previous = fromVersion
  for (const { key, version } of entries) {
    if (version <= previous) return new Invalid(`version ${version} follows version ${previous}`)
    previous = version
    keys.add(key)
  }
  if (previous > toVersion) return new Invalid(`version ${previous} is beyond the end of the delta`)
  return keys.size < entries.length ? new Invalid('a key appears twice') : delta
}
