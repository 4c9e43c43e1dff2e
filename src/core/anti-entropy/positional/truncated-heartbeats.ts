import type { WholeListDigest } from '../../protocol/message.js'
import type { Sizes } from '../../protocol/sizes.js'
import { base, codeOf, codesFor, digitAt, gapCode, textOf } from './base91.js'
import { HeartbeatChecksum } from './checksums.js'

/** The modulus for truncated heartbeats of two digits. */
const wideBase = base * base

/** Two heartbeats may differ by this much for one of them to be restored from the other and its last digit. */
export const truncationWindow = (base - 1) / 2

/** The same for two digits. */
export const wideWindow = (wideBase - 1) / 2

/**
 * The last digit of a heartbeat in base 91, or the last two. The receiver knows a similar heartbeat and restores the rest.
 *
 * @example truncate(93) // 2
 */
export const truncate = (heartbeat: number, isWide = false): number => heartbeat % (isWide ? wideBase : base)

/**
 * The heartbeat nearest to `known` that has these last digits (serial number arithmetic, RFC 1982). ROHC restores counters in the same
 * way (RFC 5795). The result is correct if the heartbeat is within the window around `known`; a checksum has to show that.
 *
 * @example restore(2, 90) // 93
 */
export const restore = (truncated: number, known: number, isWide = false): number => {
  const modulus = isWide ? wideBase : base
  const difference = truncated - (known % modulus)
  if (2 * difference > modulus) return known + difference - modulus
  return 2 * difference < -modulus ? known + difference + modulus : known + difference
}

type Truncated = Pick<WholeListDigest, 'truncatedHeartbeats' | 'upperDigits' | 'checksum'>

/** Encodes heartbeats as text, with one or two digits each, and their checksum; 0 stands for none. */
export const truncateHeartbeats = (heartbeats: readonly number[], isWide = false): Truncated => {
  const lower = codesFor(heartbeats.length)
  const upper = isWide ? codesFor(heartbeats.length) : undefined
  const checksum = new HeartbeatChecksum()
  for (const [i, heartbeat] of heartbeats.entries()) {
    const truncated = truncate(heartbeat, true)
    lower[i] = heartbeat === 0 ? gapCode : codeOf(truncated % base)
    if (upper !== undefined) upper[i] = heartbeat === 0 ? gapCode : codeOf(Math.floor(truncated / base))
    if (heartbeat !== 0) checksum.add(heartbeat)
  }
  return { truncatedHeartbeats: textOf(lower), upperDigits: upper && textOf(upper), checksum: checksum.value }
}

/**
 * Restores heartbeats with the help of those that this node knows at the same positions; 0 stands for none. `undefined` if the checksum
 * does not match: then none of them can be used.
 */
export const restoreHeartbeats = (
  { truncatedHeartbeats, upperDigits, checksum }: Truncated,
  known: readonly number[],
): readonly number[] | undefined => {
  const heartbeats = new Array<number>(truncatedHeartbeats.length)
  const restoredChecksum = new HeartbeatChecksum()
  for (let i = 0; i < truncatedHeartbeats.length; i++) {
    const digit = digitAt(truncatedHeartbeats, i)
    const truncated = upperDigits === undefined || digit < 0 ? digit : digit + base * digitAt(upperDigits, i)
    const heartbeat = truncated < 0 ? 0 : restore(truncated, known[i] as number, upperDigits !== undefined)
    if (heartbeat < 0 || heartbeat > Number.MAX_SAFE_INTEGER) return undefined
    heartbeats[i] = heartbeat
    if (heartbeat !== 0) restoredChecksum.add(heartbeat)
  }
  return restoredChecksum.value === checksum ? heartbeats : undefined
}

/** A column of heartbeats that will be truncated: it counts one or two bytes for each. */
export class TruncatedHeartbeats {
  readonly heartbeats: number[] = []
  readonly #bytesEach: number

  constructor(sizes: Pick<Sizes, 'digit'>, isWide: boolean) {
    this.#bytesEach = isWide ? 2 * sizes.digit : sizes.digit
  }

  get bytes(): number {
    return this.heartbeats.length * this.#bytesEach
  }

  bytesWith(): number {
    return this.bytes + this.#bytesEach
  }

  push(heartbeat: number): void {
    this.heartbeats.push(heartbeat)
  }
}
