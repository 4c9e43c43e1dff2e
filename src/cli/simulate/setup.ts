import type { GossipOptions } from '../../api/options/options.js'
import type { LinkRule } from '../../testing/link.js'

/** The options that apply to all nodes alike. The simulator chooses names, addresses and seeds itself. */
export const simulatedOptions = ['pauseToleranceMs', 'limits', 'tuning'] as const

/** The cluster, the network and the experiments of a simulation. */
export interface SimulationSetup {
  readonly nodes: number
  /** Seeds all random numbers. Each repeat uses the next seed. */
  readonly seed: number
  readonly link: Partial<LinkRule>
  /** The CPU time of each message and timer, on one shared core. */
  readonly inputCostMs: number
  /** The configuration of every node. */
  readonly options: Pick<GossipOptions, (typeof simulatedOptions)[number]>
  /** For how long traffic and false failures are counted while nothing else happens. */
  readonly idleMs: number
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
  readonly crashes: number
  /** The time limit of each measurement. */
  readonly withinMs: number
}

export const defaultSetup: SimulationSetup = {
  nodes: 100,
  seed: 1,
  link: { latencyMs: 2, jitterMs: 2 },
  inputCostMs: 0,
  options: {},
  idleMs: 60_000,
  repeats: 1,
  writes: 5,
  newcomers: 5,
  splitMs: 0,
  splitShare: 0.5,
  crashes: 5,
  withinMs: 60_000,
}

/** Describes the setup in one line. Default options are left out. */
export const describeSetup = (setup: SimulationSetup): string => {
  const { nodes, link, inputCostMs, options, seed, repeats, splitMs, splitShare } = setup
  const { latencyMs = 1, jitterMs = 0, loss = 0, bytesPerSecond } = link
  const sides = splitShare === defaultSetup.splitShare ? '' : ` into ${percent(splitShare)} and the rest`
  const parts = [
    `${nodes} nodes`,
    `${latencyMs} ms latency`,
    jitterMs > 0 && `${jitterMs} ms jitter`,
    `${percent(loss)} loss`,
    bytesPerSecond !== undefined && `${bytesPerSecond} bytes/s`,
    inputCostMs > 0 && `${inputCostMs} ms per input`,
    ...Object.entries(options).map(([name, value]) => `${name} ${JSON.stringify(value)}`),
    repeats === 1 ? `seed ${seed}` : `seeds ${seed} to ${seed + repeats - 1}`,
    splitMs > 0 && `split for ${splitMs / 1000} s${sides}`,
  ]
  return parts.filter((part) => part !== false).join(', ')
}

const percent = (share: number): string => `${Number((share * 100).toPrecision(3))} %`
