import type { PositionalReply, WholeListDigest } from '../../protocol/message.js'
import type { Sizes } from '../../protocol/sizes.js'
import { HeartbeatChecksum } from './checksums.js'

/** How many digits there are: the printable characters of ASCII without the space, `!`, `"` and `\`. So JSON needs no escapes. */
export const base = 91

/** The character for a position without a number. */
export const gapCode = 0x21 // !

const firstCode = 0x23 // #
const backslashCode = 0x5c

/** The character code of a digit. */
export const codeOf = (digit: number): number => {
  const code = firstCode + digit
  return code < backslashCode ? code : code + 1
}

/** The digit at an index of a text; negative for a position without a number. */
export const digitAt = (text: string, index: number): number => {
  const code = text.charCodeAt(index)
  return code < backslashCode ? code - firstCode : code - firstCode - 1
}

/** A buffer for `length` characters. It is not cleared, so write all of them. */
export const codesFor = (length: number): Buffer => Buffer.allocUnsafe(length)

/** The text of character codes. */
export const textOf = (codes: Buffer): string => codes.toString('latin1')

/** The modulus for truncated heartbeats of two digits. */
const wideBase = base * base

/** Two heartbeats may differ by this much for one of them to be restored from the other and its last digit. */
export const truncationWindow = (base - 1) / 2

/** The `truncationWindow` for heartbeats of two digits. */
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

/**
 * Encodes heartbeats with one or two digits each, and adds their checksum. 0 means no heartbeat. See line 3 of the
 * example in positional-digest.ts.
 */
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
 * Restores heartbeats from those that this node knows at the same positions. 0 means no heartbeat. Returns `undefined`
 * if the checksum does not match. See line 5 of the example in positional-digest.ts.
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

/** The largest increment of one digit. Larger increments are capped, so the receiver learns an older but valid heartbeat. */
export const maxIncrement = base - 1

/** The largest increment of two digits. */
export const maxWideIncrement = base * base - 1

/** A reply has second digits if more than this share of the increments needs one. Otherwise it caps the large increments. */
const wideShare = 1 / 6

/**
 * How far this node's heartbeats are ahead of those in a digest, by position. See line 6 of the example in
 * positional-digest.ts.
 */
export class HeartbeatIncrements {
  /** The largest increment that can be sent. */
  readonly max: number
  readonly #increments: number[] = []
  /** How many increments need two digits. */
  #wideCount = 0
  /** The position after the last increment that needs two digits. */
  #wideEnd = 0

  /**
   * @param maxPositions How many positions fit.
   * @param mayBeWide Whether there may be second digits.
   */
  constructor(
    private readonly maxPositions: number,
    mayBeWide: boolean,
  ) {
    this.max = mayBeWide ? maxWideIncrement : maxIncrement
  }

  /** How many characters the text takes, with the space before the second digits. */
  get length(): number {
    return this.#increments.length + (this.#isWide ? 1 + this.#wideEnd : 0)
  }

  /** Sets the increment at a position. Positions must ascend; those that are left out get 0. */
  set(position: number, increment: number): void {
    if (position >= this.maxPositions) return
    while (this.#increments.length < position) this.#increments.push(0)
    const sent = Math.min(this.max, increment)
    this.#increments.push(sent)
    if (sent < base) return
    this.#wideCount += 1
    this.#wideEnd = this.#increments.length
  }

  get texts(): Pick<PositionalReply, 'heartbeatIncrements' | 'upperDigits'> {
    const increments = this.#increments
    const lower = codesFor(increments.length)
    if (!this.#isWide) {
      for (const [i, increment] of increments.entries()) lower[i] = codeOf(Math.min(maxIncrement, increment))
      return { heartbeatIncrements: textOf(lower) }
    }
    const upper = codesFor(this.#wideEnd)
    for (const [i, increment] of increments.entries()) {
      lower[i] = codeOf(increment % base)
      if (i < upper.length) upper[i] = codeOf(Math.floor(increment / base))
    }
    return { heartbeatIncrements: textOf(lower), upperDigits: textOf(upper) }
  }

  get #isWide(): boolean {
    return this.#wideCount > wideShare * this.#increments.length
  }
}

/** The increment at a position; 0 after the end. */
export const incrementAt = (
  { heartbeatIncrements, upperDigits = '' }: Pick<PositionalReply, 'heartbeatIncrements' | 'upperDigits'>,
  position: number,
): number => digitOrZero(heartbeatIncrements, position) + base * digitOrZero(upperDigits, position)

const digitOrZero = (text: string, index: number): number =>
  index < text.length ? Math.max(0, digitAt(text, index)) : 0
