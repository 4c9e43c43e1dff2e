import * as t from 'io-ts'
import { formatAddress } from '../../core/lib/address.js'
import type { Json } from '../../core/lib/json.js'
import type { Delta, DeltaEntry } from '../../core/state/messages/message.js'
import { fitsBytes, fixedBytes, jsonBytes, maxDigits, wireLimits } from './bytes.js'
import { converted, guard, Invalid, list, optional, tuple } from './combinators.js'
import {
  address,
  ageOf,
  ageOfLivePeer,
  durationMs,
  generation,
  heartbeat,
  integer,
  name,
  statusCodeOf,
  statuses,
  version,
  wholeMs,
} from './scalars.js'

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
