/**
 * The idempotency keys that an entity remembers. A key is committed atomically with the outcome of its command, so every later owner
 * recognizes a duplicate. Each write of a row carries all its keys, which is why their age, number and size are bounded.
 */
import { createHash } from 'node:crypto'
import * as t from 'io-ts'
import { struct } from '../cluster/rpcs.js'
import type { FailureDetails, Idempotency } from './commands.js'

/** For replies, and separately for refusals, so that refused commands cannot evict the key of an applied one. */
export const maxKeys = 100
/** For the results of each of those two lists, in UTF-8. */
export const maxResultsBytes = 64 * 1024
export const maxHashedKeys = 6000

const keyTtlMs = 24 * 60 * 60_000
const hashedKeyTtlMs = 2 * 60_000
/** Anyone can invent ids, so the refusals of an entity that does not exist last only for twice the longest timeout of a call. */
const absentEntityTtlMs = 10 * 60_000
/** An expired key waits this long for later ones, so that one write erases them together. */
const maxErasureDelayMs = 60 * 60_000
/** With 66 bits, one new key in 10^15 is mistaken for a duplicate by an entity that is full. */
const hashLength = 11
const maxCodeLength = 200

/** `result` is the JSON of the command's `Result`. A reply may be dropped to make room. */
const UsedKey = struct({ key: t.string, fingerprint: t.string, expiresAtMs: t.number }, { result: t.string })
type UsedKey = t.TypeOf<typeof UsedKey>

/** Each list has the oldest entry first. The times are in Unix ms. */
export const UsedKeys = struct({
  applied: t.readonlyArray(UsedKey),
  refused: t.readonlyArray(UsedKey),
  /** The keys that no longer fit into `applied`. The hashes that expire in the same second are joined into one string. */
  hashed: t.readonlyArray(struct({ expiresAtMs: t.number, hashes: t.string })),
})
export type UsedKeys = t.TypeOf<typeof UsedKeys>

export const noKeys: UsedKeys = { applied: [], refused: [], hashed: [] }

/** The JSON of the `Result` for a call whose key has been used before, or `undefined` if the key is new. */
export const resultOfDuplicate = (keys: UsedKeys, { key, fingerprint }: Idempotency): string | undefined => {
  const used = [...keys.applied, ...keys.refused].find((one) => one.key === key)
  if (used !== undefined) return used.fingerprint === fingerprint ? (used.result ?? replyDropped) : keyReused
  if (keys.hashed.length === 0) return undefined
  const hash = hashOf(key)
  return keys.hashed.some(({ hashes }) => hashes.includes(hash)) ? replyDropped : undefined
}

const keyReused = JSON.stringify({
  code: 'KEY_REUSED',
  cause: 'its idempotency key was used before with another command or input; it was not applied',
} satisfies FailureDetails)

const replyDropped = JSON.stringify({
  code: 'REPLY_DROPPED',
  cause: 'an earlier call with this idempotency key was committed, but the entity had no room to keep its reply',
} satisfies FailureDetails)

/** Adds the key of an applied command. Returns `undefined` if there is no room, because no key may be forgotten early. */
export const addReply = (keys: UsedKeys, call: Idempotency, result: string, nowMs: number): UsedKeys | undefined => {
  const evicted = keys.applied.at(-maxKeys)
  const hashed = unexpired(evicted === undefined ? keys.hashed : addHash(keys.hashed, evicted), nowMs)
  if (lengthOfHashes({ hashed }) > maxHashedKeys * hashLength) return undefined
  const added = { key: call.key, fingerprint: call.fingerprint, expiresAtMs: nowMs + keyTtlMs, result }
  return { applied: append(keys.applied, added, withoutReply), refused: keys.refused, hashed }
}

export const addRefusal = (
  keys: UsedKeys,
  { key, fingerprint }: Idempotency,
  result: string,
  { nowMs, entityExists }: { readonly nowMs: number; readonly entityExists: boolean },
): UsedKeys => {
  const expiresAtMs = nowMs + (entityExists ? keyTtlMs : absentEntityTtlMs)
  return { ...keys, refused: append(keys.refused, { key, fingerprint, expiresAtMs, result }, withCodeOnly) }
}

/** Too many keys evict the oldest one. Too many bytes only shorten results, because the key alone still prevents a second outcome. */
const append = (list: readonly UsedKey[], added: UsedKey, shorten: (used: UsedKey) => UsedKey): readonly UsedKey[] => {
  const all = [...list, bytesOf(added) <= maxResultsBytes ? added : shorten(added)].slice(-maxKeys)
  let bytes = all.reduce((sum, used) => sum + bytesOf(used), 0)
  return all.map((used) => {
    if (bytes <= maxResultsBytes || used.result === undefined) return used
    const shortened = shorten(used)
    bytes -= bytesOf(used) - bytesOf(shortened)
    return shortened
  })
}

const bytesOf = ({ result = '' }: UsedKey): number => Buffer.byteLength(result)

const withoutReply = (used: UsedKey): UsedKey => ({ ...used, result: undefined })

/** `REPLY_DROPPED` would tell the caller that its command was applied. */
const withCodeOnly = (used: UsedKey): UsedKey => {
  const { refusal } = JSON.parse(used.result as string) as { refusal: { code: unknown } }
  return { ...used, result: JSON.stringify({ refusal: { code: String(refusal.code).slice(0, maxCodeLength) } }) }
}

const addHash = (hashed: UsedKeys['hashed'], used: UsedKey): UsedKeys['hashed'] => {
  const usedAtMs = used.expiresAtMs - keyTtlMs
  const expiresAtMs = Math.ceil((usedAtMs + hashedKeyTtlMs) / 1000) * 1000
  const hash = hashOf(used.key)
  const last = hashed.at(-1)
  return last?.expiresAtMs === expiresAtMs
    ? hashed.with(-1, { expiresAtMs, hashes: last.hashes + hash })
    : [...hashed, { expiresAtMs, hashes: hash }]
}

const hashOf = (key: string): string => createHash('sha256').update(key).digest('base64url').slice(0, hashLength)

/** Returns the same object if nothing has to go. The hashes go together, or else a read would cause a write each second. */
export const withoutExpiredKeys = (keys: UsedKeys, nowMs: number): UsedKeys => {
  const kept = {
    applied: unexpired(keys.applied, nowMs),
    refused: unexpired(keys.refused, nowMs),
    hashed: unexpired(keys.hashed, nowMs).length > 0 ? keys.hashed : [],
  }
  if (countOf(kept) === 0) return noKeys
  return countOf(kept) === countOf(keys) ? keys : kept
}

const unexpired = <T extends { readonly expiresAtMs: number }>(list: readonly T[], nowMs: number): readonly T[] =>
  list.filter(({ expiresAtMs }) => expiresAtMs > nowMs)

const countOf = ({ applied, refused, hashed }: UsedKeys): number => applied.length + refused.length + hashed.length

/** When an idle entity needs a write that erases expired keys, in Unix ms, or `Infinity` without keys. */
export const keyErasureMs = (keys: UsedKeys): number => {
  if (countOf(keys) === 0) return Infinity
  const expiriesMs = [...keys.applied, ...keys.refused].map(({ expiresAtMs }) => expiresAtMs)
  const lastExpiryMs = Math.max(...expiriesMs, ...keys.hashed.map(({ expiresAtMs }) => expiresAtMs))
  return Math.min(lastExpiryMs, Math.min(...expiriesMs) + maxErasureDelayMs)
}

/** Leaves out the hashes, which cost little for each command. */
export const lengthOfKeys = ({ applied, refused }: UsedKeys): number => lengthOf(applied) + lengthOf(refused)

const lengthOf = (list: readonly UsedKey[]): number =>
  list.reduce((sum, { key, fingerprint, result = '' }) => sum + key.length + fingerprint.length + result.length, 0)

export const lengthOfHashes = ({ hashed }: Pick<UsedKeys, 'hashed'>): number =>
  hashed.reduce((sum, { hashes }) => sum + hashes.length, 0)
