import type { EntityError } from '../errors.js'

/** `OK`, `REFUSED` for a `Refusal`, or the `code` of an `EntityError`. Only the last are failures. */
export type CommandResult = 'OK' | 'REFUSED' | EntityError['code']

/** The calls of `dispatch` for one command that have ended on this node. */
export interface CommandTotals {
  readonly results: Record<CommandResult, number>
  /** The sum of the times from the call to its result. */
  durationMs: number
}

/** Replaces each unknown command name. Such names may come from clients, and would give a metric unbounded cardinality. */
const unknownName = '(unknown)'

/** Counts and times the commands that one node dispatches for one type of entities. */
export class CommandCounter {
  readonly byName = new Map<string, CommandTotals>([[unknownName, noTotals()]])

  /** Starts the counters at zero. A rate over a time series misses the first event if the series begins with it. */
  expect(names: Iterable<string>): void {
    for (const name of names) if (!this.byName.has(name)) this.byName.set(name, noTotals())
  }

  count(name: string, result: CommandResult, durationMs: number): void {
    const totals = (this.byName.get(name) ?? this.byName.get(unknownName)) as CommandTotals
    totals.results[result] += 1
    totals.durationMs += durationMs
  }
}

const noTotals = (): CommandTotals => ({
  results: {
    OK: 0,
    REFUSED: 0,
    ABORTED: 0,
    INVALID_INPUT: 0,
    NO_HANDLER: 0,
    HANDLER_FAILED: 0,
    MIGRATION_FAILED: 0,
    OVERLOADED: 0,
    UNAVAILABLE: 0,
    STORE_FAILED: 0,
    OUTCOME_UNKNOWN: 0,
    KEY_REUSED: 0,
    REPLY_DROPPED: 0,
    CLOSED: 0,
  },
  durationMs: 0,
})
