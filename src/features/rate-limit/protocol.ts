/** The wire protocol for rate limits. See docs/internals/protocol.md#rate-limits. */
import { hash } from 'node:crypto'
import * as t from 'io-ts'
import { fnv, mixed } from '../../lib/pure/hash.js'
import { Format } from '../../gossip/for-features.js'
import { listOf } from '../common/guards.js'
import type { Counter, HitGroup } from './counter.js'
import { checkValue, where } from '../../lib/arguments.js'

export const rateLimitFormat = new Format('rate-limit', 1)

/** As in Redis Cluster, keys hash into a fixed number of slots, and a slot moves as a whole. */
export const slotCount = 256

export const slotIndexOf = (key: string): number => mixed(fnv(key)) % slotCount

/**
 * Hashes a client's name to a short counter key. At 72 bits, forging a collision with another client is impractical.
 */
export const keyOf = (client: string): string => hash('sha256', client, 'base64').slice(0, 12)

/** Represents `Infinity` in JSON. It's over 100,000 years in milliseconds, yet small enough for exact addition. */
export const infinite = 2 ** 52

/** Clamps a setting to between 0 and `infinite`. */
export const finite = (value: number): number => (value > 0 ? Math.min(value, infinite) : 0)

/** Converts a framework's setting to a window. Throws for one like `'1m'`, which as 0 ms would turn the limit off. */
export const windowMsOf = (option: string, value: number): number => {
  checkValue(`the rate limit's "${option}"`, value, aWindow)
  return Math.ceil(finite(value))
}

/** Allows a number in a string, as NestJS's `ConfigService` returns it. */
const aWindow = where('a number of milliseconds', (value) => value !== '' && !Number.isNaN(Number(value)))

/** Encodes times as offsets from `originMs`. A message uses the current time as its origin, so clocks need not agree. */
export const encodeGroups = (groups: readonly HitGroup[], originMs: number): number[] => {
  const numbers: number[] = []
  for (const { atMs, hits } of groups) numbers.push(atMs - originMs, hits)
  return numbers
}

export const decodeGroups = (numbers: readonly number[], originMs: number, start = 0): HitGroup[] => {
  const groups: HitGroup[] = []
  for (let i = start + 1; i < numbers.length; i += 2)
    groups.push({ atMs: originMs + (numbers[i - 1] as number), hits: numbers[i] as number })
  return groups
}

/** The fields that precede the groups in an encoded share. */
type ShareHead = [number, number, number, number, number, number]

export const encode = (counter: Counter, originMs: number): string => {
  const shares = counter.map(({ writerId, version, expiresMs, sinceMs, block, groups }) => {
    const blockMs = block.hits === 0 ? 0 : block.atMs - originMs
    const head: ShareHead = [writerId, version, expiresMs - originMs, sinceMs - originMs, blockMs, block.hits]
    return [...head, ...encodeGroups(groups, originMs)].join()
  })
  return shares.join(';')
}

export const decode = (text: string, originMs: number): Counter =>
  (text === '' ? [] : text.split(';')).map((share) => {
    const numbers = JSON.parse(`[${share}]`) as ShareHead
    const [writerId, version, expiresMs, sinceMs, blockMs, hits] = numbers
    const block = { atMs: originMs + blockMs, hits }
    const groups = decodeGroups(numbers, originMs, 6)
    return { writerId, version, expiresMs: originMs + expiresMs, sinceMs: originMs + sinceMs, block, groups }
  })

const integer = /-?(?:0|[1-9]\d{0,15})/.source
const share = `${integer}(?:,${integer}){5,}`
const counterPattern = new RegExp(`^(?:${share}(?:;${share})*)?$`)
const counter = t.refinement(t.string, (text) => counterPattern.test(text))
const wholeNumber = t.refinement(t.number, Number.isSafeInteger)

/**
 * The registration that each process publishes through gossip. The `id` distinguishes the process from an earlier one
 * with the same name, whose counters are gone.
 */
export const registration = t.type({ format: t.literal(rateLimitFormat.version), id: t.number, isClosing: t.boolean })

/**
 * An update sent to a key's owner. The owner first adds the hits that the sender `admitted` locally, then applies the
 * command.
 */
const update = t.type({
  key: t.string,
  admitted: t.array(wholeNumber),
  command: t.type({
    kind: t.keyof({ increment: null, decrement: null, read: null, reset: null }),
    windowMs: wholeNumber,
    limit: t.number,
    blockMs: wholeNumber,
  }),
})
/**
 * The owner's reply. `later` means retry, and `full` means there's no room for a new key. Neither changes the counter.
 */
const answer = t.union([t.type({ addedHits: t.number, counter }), t.keyof({ later: null, full: null })])
/**
 * A replicated counter. Its times are offsets from a moment `ageMs` in the past. This lets us send the stored text
 * without re-encoding it.
 */
const copy = t.type({ key: t.string, counter, ageMs: wholeNumber })

export type Update = t.TypeOf<typeof update>
export type Answer = t.TypeOf<typeof answer>
export type Copy = t.TypeOf<typeof copy>

const released = t.type({ copies: listOf(copy), claimants: t.array(t.string) })
export type Released = t.TypeOf<typeof released>

export const schema = {
  update: { request: listOf(update), response: listOf(answer) },
  replicate: { request: listOf(copy), response: t.type({ isLeaving: t.boolean }) },
  catchUp: { request: t.null, response: t.unknown },
  release: { request: t.array(t.number), response: released },
  fetch: { request: listOf(t.string), response: released },
}
