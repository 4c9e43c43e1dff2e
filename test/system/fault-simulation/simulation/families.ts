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
  /** Multiplies the number of nodes. */
  readonly crowd: number
  readonly stableNames: (dice: Dice) => boolean
  /** The options that this family overrides. */
  readonly options: (dice: Dice, nodes: number) => FlatOptions
  /** The faults to draw from. */
  readonly faults: (dice: Dice, stableNames: boolean) => readonly Draw[]
  /** How many nodes write all the time. */
  readonly busy: (dice: Dice, nodes: number) => number
  readonly writeEveryMs: readonly number[]
  readonly steadyDraws: readonly (readonly Draw[])[]
}

/** Each simulation favours a few faults, because an even mix rarely reaches rare states. */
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

/** Two processes with one name. One of them must stop. */
const conflicts: Family = {
  ...general,
  name: 'name conflicts',
  stableNames: () => true,
  faults: (dice) => favourites(dice, [...namesakes, ...moves]),
}

/** Wall clocks that are off by more than a year, at a start or by a step. */
const clocks: Family = {
  ...general,
  name: 'far clocks',
  faults: (dice) => favourites(dice, farClocks),
}

/** Caps on peers, keys and state, each of them small enough to be hit. */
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

/** More writes than fit into a message, so that nodes pull the rest. */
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

/** So many nodes that their names do not fit into a digest. */
const crowds: Family = {
  ...general,
  name: 'crowds',
  crowd: 3,
  options: (dice) => smallMessages(dice.one([1280, 1536, 2048])),
  faults: (dice, stableNames) => favourites(dice, [...lifeFaults, ...(stableNames ? moves : [])]),
  busy: (dice) => dice.one([0, 1]),
}

/** Digests cover only some peers at rest, so heartbeats arrive rarely. */
const suspicions: Family = {
  ...crowds,
  name: 'suspicions',
  crowd: 2,
  options: (dice) => ({ maxDigestBytes: dice.one([400, 600, 1000]) }),
}

/** Budgets of a few entries, so that deltas are cut. */
export const smallMessages = (
  maxMessageBytes: number,
): Required<Pick<FlatOptions, 'maxMessageBytes' | 'maxEntryBytes'>> => ({
  maxMessageBytes,
  maxEntryBytes: Math.min(1024, Math.floor(maxMessageBytes / 4)),
})

/** The families and their frequencies. */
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
