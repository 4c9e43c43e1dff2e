import { backlogViolations } from './backlogs.js'
import { joinViolations } from './joins.js'
import { leaveViolations } from './leaves.js'
import { startViolations } from './starts.js'

const histories = {
  leaves: leaveViolations,
  starts: startViolations,
  joins: joinViolations,
  backlogs: backlogViolations,
}

export type HistoryKind = keyof typeof histories

/** Runs the histories with seeds from 1 to `seeds`, and returns each violation as "seed: property". */
export const violationsIn = (kind: HistoryKind, seeds: number): string[] =>
  Array.from({ length: seeds }, (_, i) => histories[kind](i + 1).map((property) => `${i + 1}: ${property}`)).flat()

/** Returns whether a history with a seed up to `seeds` violates the property. */
export const isViolated = (kind: HistoryKind, seeds: number, property: string): boolean =>
  Array.from({ length: seeds }, (_, i) => i + 1).some((seed) => histories[kind](seed).includes(property))
