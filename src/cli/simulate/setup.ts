import type { Limits, Tuning } from '../../api/options/options.js'
import type { LinkRule } from '../../testing/link.js'

/** The cluster, the network and the experiments of a simulation. */
export interface SimulationSetup {
  readonly nodes: number
  /** Seeds all random numbers. Each repeat uses the next seed. */
  readonly seed: number
  readonly link: Partial<LinkRule>
  /** The CPU time of each message and timer, on one shared core. */
  readonly inputCostMs: number
  /** The configuration of every node. */
  readonly options: Limits & Tuning
  /** Skips the join phase. */
  readonly settled: boolean
  /** For how long traffic and false failures are counted while nothing else happens. */
  readonly restMs: number
  /** Whole runs, each with the next seed. */
  readonly repeats: number
  /** Writes, one after the other, in each run. */
  readonly writes: number
  /** Nodes that join, one after the other, in each run. */
  readonly newcomers: number
  /** For how long the network is split in two in each run, after the newcomers; 0 for never. */
  readonly splitMs: number
  /** The share of the nodes on one side of the split. Each side has at least one node. */
  readonly splitShare: number
  /** Nodes that are killed in each run; never more than a fifth of all. */
  readonly victims: number
  /** The time limit of each measurement. */
  readonly withinMs: number
}

export const defaultSetup: SimulationSetup = {
  nodes: 100,
  seed: 1,
  link: { latencyMs: 2, jitterMs: 2 },
  inputCostMs: 0,
  options: {},
  settled: false,
  restMs: 60_000,
  repeats: 1,
  writes: 5,
  newcomers: 5,
  splitMs: 0,
  splitShare: 0.5,
  victims: 5,
  withinMs: 60_000,
}
