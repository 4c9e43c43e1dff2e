import type { PositionalReply } from '../../protocol/message.js'
import { base, codeOf, codesFor, digitAt, textOf } from './base91.js'

/** The largest increment of one digit. Larger increments are capped, so the receiver learns an older but valid heartbeat. */
export const maxIncrement = base - 1

/** The largest increment of two digits. */
export const maxWideIncrement = base * base - 1

/** A reply has second digits if more than this share of the increments needs one. The others learn the rest in the next exchange. */
const wideShare = 1 / 6

/** How far the heartbeats of a digest are behind those of this node, by position. They travel as a text of digits. */
export class HeartbeatIncrements {
  /** The largest increment that can be sent. */
  readonly max: number
  readonly #increments: number[] = []
  /** How many increments need two digits. */
  #wideCount = 0
  /** The position after the last of them. */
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
