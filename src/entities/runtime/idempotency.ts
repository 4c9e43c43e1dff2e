/**
 * The idempotency keys that an entity remembers. A key is committed atomically with the outcome of its command, so every later owner
 * recognizes a duplicate. Each write of a row carries all its keys, which is why their age, number and size are bounded.
 */
import * as t from 'io-ts'
import type { FailureDetails, Idempotency } from './commands.js'

const keyTtlMs = 24 * 60 * 60 * 1000
export const maxKeys = 100
/** For the results of all keys of one entity together, in UTF-8. */
export const maxResultsBytes = 64 * 1024

export const usedKey = t.type({
  key: t.string,
  fingerprint: t.string,
  /** In Unix ms. */
  expiresAtMs: t.number,
  /** The JSON of the command's `Result`. It is `undefined` if it was dropped to make room. */
  result: t.union([t.string, t.undefined]),
})
export type UsedKey = Readonly<t.TypeOf<typeof usedKey>>

/** The removals apply first. A written key then replaces an existing one in place, or is appended. */
export const keysDiff = t.type({ removed: t.readonlyArray(t.string), written: t.readonlyArray(usedKey) })
export type KeysDiff = t.TypeOf<typeof keysDiff>

export const diffKeys = (before: readonly UsedKey[], after: readonly UsedKey[]): KeysDiff => {
  const unchanged = new Set(before)
  const remaining = byKey(after)
  // A key that has expired and was used again is both removed and written, which moves it to the end.
  const removed = before.filter(({ key, expiresAtMs }) => remaining.get(key)?.expiresAtMs !== expiresAtMs)
  return { removed: removed.map(({ key }) => key), written: after.filter((used) => !unchanged.has(used)) }
}

export const applyKeysDiff = (before: readonly UsedKey[], { removed, written }: KeysDiff): readonly UsedKey[] => {
  const keys = byKey(before)
  for (const key of removed) keys.delete(key)
  for (const used of written) keys.set(used.key, used)
  return [...keys.values()]
}

const byKey = (keys: readonly UsedKey[]): Map<string, UsedKey> => new Map(keys.map((used) => [used.key, used]))

/** Adds a key. Too many keys evict the oldest one. Too many bytes evict only results, because the key alone still prevents a duplicate. */
export const addKey = (
  keys: readonly UsedKey[],
  { key, fingerprint }: Idempotency,
  result: string,
  nowMs: number,
): KeysDiff => {
  const evicted = keys.slice(0, Math.max(0, keys.length + 1 - maxKeys))
  const kept = keys.slice(evicted.length)
  const fits = Buffer.byteLength(result) <= maxResultsBytes
  const added = { key, fingerprint, expiresAtMs: Math.ceil(nowMs) + keyTtlMs, result: fits ? result : undefined }
  let bytes = kept.reduce((sum, used) => sum + bytesOf(used), bytesOf(added))
  const stripped: UsedKey[] = []
  for (const used of kept) {
    if (bytes <= maxResultsBytes) break
    bytes -= bytesOf(used)
    if (used.result !== undefined) stripped.push({ ...used, result: undefined })
  }
  return { removed: evicted.map((used) => used.key), written: [...stripped, added] }
}

const bytesOf = ({ result = '' }: UsedKey): number => Buffer.byteLength(result)

/** The JSON of the `Result` for a call whose key has been used before, or `undefined` if the key is new. */
export const resultOfDuplicate = (keys: readonly UsedKey[], { key, fingerprint }: Idempotency): string | undefined => {
  const used = keys.find((one) => one.key === key)
  if (used === undefined) return undefined
  return used.fingerprint === fingerprint ? (used.result ?? JSON.stringify(replyDropped)) : JSON.stringify(keyReused)
}

const keyReused: FailureDetails = {
  code: 'KEY_REUSED',
  cause: 'its idempotency key was used before with another command or input; it was not applied',
}

const replyDropped: FailureDetails = {
  code: 'REPLY_DROPPED',
  cause: 'an earlier call with this idempotency key was committed, but the entity had no room to keep its reply',
}

/** When all keys have expired, in Unix ms, or `Infinity` without keys. One write then removes them all from an idle entity. */
export const lastExpiryMs = (keys: readonly UsedKey[]): number =>
  keys.length === 0 ? Infinity : Math.max(...keys.map(({ expiresAtMs }) => expiresAtMs))

export const lengthOfKeys = (keys: readonly UsedKey[]): number =>
  keys.reduce((sum, { key, fingerprint, result = '' }) => sum + key.length + fingerprint.length + result.length, 0)
