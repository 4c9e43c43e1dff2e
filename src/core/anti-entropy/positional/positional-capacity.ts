import type { Context } from '../../step.js'

/** How many peers a positional digest covers. */
export interface PositionalCapacity {
  readonly maxPeers: number
  /** Whether each heartbeat has two digits. */
  readonly isWide: boolean
}

/**
 * If digests cover less than this share of the peers, heartbeats have two digits.
 *
 * The fewer peers a digest covers, the further apart are the heartbeats that two nodes know, and one heartbeat outside of the window makes
 * the whole digest unreadable. With digests of a tenth of 10,000 peers, nearly all would be unreadable; with a fifth, one in a hundred;
 * with a quarter, hardly any.
 */
const wideBelowShare = 1 / 4

/**
 * How many of `size` peers fit into `budget` bytes with their heartbeats alone. If `isAtRest`, the digest covers at most `maxDigestPeers`.
 * The number of digits always follows from a digest at rest, because heartbeats drift apart between such digests.
 */
export const positionalCapacity = (
  { sizes, settings }: Context,
  size: number,
  budget: number,
  isAtRest: boolean,
): PositionalCapacity => {
  const fitting = (digits: number): number =>
    Math.max(0, Math.floor((budget - sizes.positional) / (digits * sizes.digit)))
  const isWide = Math.min(settings.maxDigestPeers, fitting(1)) < wideBelowShare * size
  const maxPeers = fitting(isWide ? 2 : 1)
  return { maxPeers: isAtRest ? Math.min(settings.maxDigestPeers, maxPeers) : maxPeers, isWide }
}
