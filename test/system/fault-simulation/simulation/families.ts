import type { FlatOptions } from '../../../../src/gossip/node/options/config.js'
import type { Dice } from './dice.js'
import {
  deletes,
  type Draw,
  expiring,
  farClocks,
  lifeFaults,
  moves,
  namesakes,
  networkFaults,
  writeFaults,
  writes,
} from './draw-faults.js'

/** The options and faults of one kind of simulation. */
export interface Family {
  readonly name: string
  /** A multiplier for the number of nodes. */
  readonly crowd: number
  readonly stableNames: (dice: Dice) => boolean
  /** The options that this family overrides. */
  readonly options: (dice: Dice, nodes: number) => FlatOptions
  /** The faults to draw from. */
  readonly faults: (dice: Dice, stableNames: boolean) => readonly Draw[]
  /** How many nodes write continuously. */
  readonly busy: (dice: Dice, nodes: number) => number
  readonly writeEveryMs: readonly number[]
  readonly steadyDraws: readonly (readonly Draw[])[]
}

/**
 * Picks the faults for a simulation. Most simulations favor just a few kinds, because an even mix seldom reaches rare
 * states.
 */
const favourites = (dice: Dice, special: readonly Draw[]): readonly Draw[] => {
  const all = [...special, ...lifeFaults, ...networkFaults, ...writeFaults, ...writeFaults]
  return dice.chance(0.4) ? all : [...writeFaults, ...special, ...dice.some(all, dice.between(2, 6))]
}

const general: Family = {
  name: 'general',
  crowd: 1,
  stableNames: (dice) => dice.chance(0.5),
  options: () => ({}),
  faults: (dice, stableNames) => favourites(dice, stableNames ? moves : []),
  busy: (dice) => dice.one([0, 1, 2, 4]),
  writeEveryMs: [100, 300, 1000],
  steadyDraws: [[writes, deletes], [writes, deletes, expiring], [writes, deletes, deletes, expiring], [expiring]],
}

/** Runs two processes with the same name, so one of them must stop. */
const conflicts: Family = {
  ...general,
  name: 'name conflicts',
  stableNames: () => true,
  faults: (dice) => favourites(dice, [...namesakes, ...moves]),
}

/** Sets wall clocks more than a year off, either at startup or with a jump. */
const clocks: Family = {
  ...general,
  name: 'far clocks',
  faults: (dice) => favourites(dice, farClocks),
}

/** Sets limits on peers, keys and state that are low enough to be reached. */
const caps: Family = {
  ...general,
  name: 'caps',
  options: (dice, nodes) => ({
    ...(dice.chance(0.5) ? { maxPeers: dice.between(1, Math.max(1, nodes - 2)) } : {}),
    ...(dice.chance(0.6) ? { maxKeysPerPeer: dice.between(2, 12) } : {}),
    ...(dice.chance(0.5) ? { maxStateBytes: dice.between(1024, 6000) } : {}),
  }),
  busy: (dice) => dice.one([1, 2, 4]),
}

/** Writes more than fits in a message, so that nodes have to pull the rest. */
const pressure: Family = {
  ...general,
  name: 'write pressure',
  options: (dice) => ({
    ...smallMessages(dice.one([1024, 1280, 1536])),
    rumorFanout: dice.one([0, 3]),
  }),
  busy: (dice, nodes) => dice.between(2, nodes),
  writeEveryMs: [50, 100],
  steadyDraws: [[writes], [writes, writes, deletes], [writes, expiring, deletes]],
}

/** Runs so many nodes that their names don't all fit in a digest. */
const crowds: Family = {
  ...general,
  name: 'crowds',
  crowd: 3,
  options: (dice) => smallMessages(dice.one([1280, 1536, 2048])),
  faults: (dice, stableNames) => favourites(dice, [...lifeFaults, ...(stableNames ? moves : [])]),
  busy: (dice) => dice.one([0, 1]),
}

/** Limits idle digests to some of the peers, so that heartbeats arrive infrequently. */
const suspicions: Family = {
  ...crowds,
  name: 'suspicions',
  crowd: 2,
  options: (dice) => ({ maxDigestBytes: dice.one([400, 600, 1000]) }),
}

/** Returns options that limit a message to a few entries, so that deltas get truncated. */
export const smallMessages = (
  maxMessageBytes: number,
): Required<Pick<FlatOptions, 'maxMessageBytes' | 'maxEntryBytes'>> => ({
  maxMessageBytes,
  maxEntryBytes: Math.min(1024, Math.floor(maxMessageBytes / 4)),
})

/** The families to draw from. Listing one several times makes it more likely. */
export const families: readonly Family[] = [
  general,
  general,
  general,
  general,
  conflicts,
  clocks,
  caps,
  pressure,
  crowds,
  suspicions,
]
