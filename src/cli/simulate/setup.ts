import type { GossipOptions } from '../../api/options/options.js'
import type { LinkRule } from '../../testing/link.js'

/** The options that apply to all nodes alike. The simulator chooses names, addresses and seeds itself. */
export const simulatedOptions = ['pauseToleranceMs', 'limits', 'tuning'] as const

/** The cluster, the network and the experiments of a simulation. */
export type SimulationSetup = Readonly<typeof defaultSetup>

export const defaultSetup = {
  nodes: 100,
  /** Seeds all random numbers. */
  seed: 1,
  link: { latencyMs: 2, jitterMs: 2 } as Partial<LinkRule>,
  /** The CPU time of each message and timer, on one shared core. */
  inputCostMs: 0,
  /** The configuration of every node. */
  options: {} as Pick<GossipOptions, (typeof simulatedOptions)[number]>,
  /** For how long traffic and false failures are counted while nothing else happens. */
  idleMs: 60_000,
  /** Whole runs, each with the next seed. */
  repeats: 1,
  /** Writes, one after the other, in each run. */
  writes: 5,
  /** Nodes that join, one after the other, in each run. */
  newcomers: 5,
  /** For how long the network is split in two in each run, after the newcomers; 0 for never. */
  splitMs: 0,
  /** The share of the nodes on one side of the split. Each side has at least one node. */
  splitShare: 0.5,
  /** Nodes that are killed in each run; never more than a fifth of all. */
  crashes: 5,
  /** The time limit of each measurement. */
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
