import type { SimulationSetup } from './setup.js'

/** The samples of one or more runs. A sample is `undefined` if it exceeded the time limit. */
export interface Measures {
  /** From the start of all nodes at once until each knows all. */
  readonly allKnowAllMs: readonly Sample[]
  /** From a write until half, 99 % and all of the nodes have it; its writer has it at once. */
  readonly writeHalfMs: readonly Sample[]
  readonly write99Ms: readonly Sample[]
  readonly writeAllMs: readonly Sample[]
  /** From the start of a new node until half and all of the others know it. */
  readonly newPeerHalfMs: readonly Sample[]
  readonly newPeerAllMs: readonly Sample[]
  /** From a split until half and all of the pairs across it have declared each other failed. */
  readonly splitHalfMs: readonly Sample[]
  readonly splitAllMs: readonly Sample[]
  /** From the end of the split until half and all of these pairs have recovered. */
  readonly healHalfMs: readonly Sample[]
  readonly healAllMs: readonly Sample[]
  /** From a crash until the first, half and all of the others have called the peer failed. */
  readonly crashFirstMs: readonly Sample[]
  readonly crashHalfMs: readonly Sample[]
  readonly crashAllMs: readonly Sample[]
  /** The bytes of all rumors about these writes. */
  readonly rumorBytes: number
  /** Writes times nodes. */
  readonly rumorNodeWrites: number
  /** How often a running, reachable node was declared failed after the cluster had formed. */
  readonly falseFailures: number
  /** The node-hours in which false failures were counted. */
  readonly nodeHours: number
  /** The idle traffic, and the node-seconds in which it was counted. */
  readonly idleBytes: number
  readonly idleMessages: number
  readonly idleNodeSeconds: number
  /** The simulated CPU time in that period. */
  readonly idleBusyMs: number
  readonly idleLargestBytes: number
  /** The largest message of the whole run, which is usually one of the start. */
  readonly largestBytes: number
}

export type Sample = number | undefined

/** The measures that have samples. */
export type SampledMeasure = {
  [K in keyof Measures]: Measures[K] extends readonly Sample[] ? K : never
}[keyof Measures]

export const sampledMeasures = [
  'allKnowAllMs',
  'writeHalfMs',
  'write99Ms',
  'writeAllMs',
  'newPeerHalfMs',
  'newPeerAllMs',
  'splitHalfMs',
  'splitAllMs',
  'healHalfMs',
  'healAllMs',
  'crashFirstMs',
  'crashHalfMs',
  'crashAllMs',
] as const satisfies readonly SampledMeasure[]

/** Combines the measures of several runs. */
export const combine = (runs: readonly Measures[]): Measures => {
  const entries = sampledMeasures.map((measure) => [measure, runs.flatMap((run) => run[measure])] as const)
  const samples = Object.fromEntries(entries) as unknown as Pick<Measures, SampledMeasure>
  const sum = (of: (run: Measures) => number): number => runs.reduce((total, run) => total + of(run), 0)
  const max = (of: (run: Measures) => number): number => Math.max(0, ...runs.map(of))
  return {
    ...samples,
    rumorBytes: sum((run) => run.rumorBytes),
    rumorNodeWrites: sum((run) => run.rumorNodeWrites),
    falseFailures: sum((run) => run.falseFailures),
    nodeHours: sum((run) => run.nodeHours),
    idleBytes: sum((run) => run.idleBytes),
    idleMessages: sum((run) => run.idleMessages),
    idleNodeSeconds: sum((run) => run.idleNodeSeconds),
    idleBusyMs: sum((run) => run.idleBusyMs),
    idleLargestBytes: max((run) => run.idleLargestBytes),
    largestBytes: max((run) => run.largestBytes),
  }
}

/** A quantile of the samples. Timeouts count as the largest samples. */
export const quantile = (samples: readonly Sample[], share: number): Sample => {
  const sorted = samples.map((sample) => sample ?? Infinity).sort((a, b) => a - b)
  const found = sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)]
  return found === Infinity ? undefined : found
}

export const median = (samples: readonly Sample[]): Sample => quantile(samples, 0.5)

/** The idle utilization of the shared core, from 0 to 1. */
export const coreShare = (
  { nodes }: Pick<SimulationSetup, 'nodes'>,
  { idleBusyMs, idleNodeSeconds }: Pick<Measures, 'idleBusyMs' | 'idleNodeSeconds'>,
): number => idleBusyMs / ((1000 * idleNodeSeconds) / nodes)

/** False failures per node-hour. `atMost` is the upper bound with 95 % confidence. */
export const falseFailureRate = ({
  falseFailures,
  nodeHours,
}: Pick<Measures, 'falseFailures' | 'nodeHours'>): { readonly perNodeHour: number; readonly atMost: number } => ({
  perNodeHour: nodeHours === 0 ? 0 : falseFailures / nodeHours,
  // the rule of three for a count of 0; otherwise the Poisson mean plus two standard deviations
  atMost:
    nodeHours === 0 ? Infinity : (falseFailures === 0 ? 3 : falseFailures + 2 * Math.sqrt(falseFailures)) / nodeHours,
})

/** The CPU time of idle nodes. It is not part of `Measures`, because it is not reproducible. */
export class CpuCost {
  #ms = 0
  #nodeSeconds = 0

  /** CPU time per node and virtual second, including the simulator. `undefined` before the first measurement. */
  get msPerNodeSecond(): number | undefined {
    return this.#nodeSeconds === 0 ? undefined : this.#ms / this.#nodeSeconds
  }

  /** Runs the work, and records its CPU time. */
  async of(nodeSeconds: number, work: () => Promise<void>): Promise<void> {
    const before = process.cpuUsage()
    await work()
    const { user, system } = process.cpuUsage(before)
    this.#ms += (user + system) / 1000
    this.#nodeSeconds += nodeSeconds
  }
}
