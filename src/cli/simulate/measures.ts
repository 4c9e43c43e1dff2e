import type { SimulationSetup } from './setup.js'

/** The times that a simulation measures, with their labels. A writer has its write at once. A pair has one node on each side of the split. */
export const timeLabels = {
  allKnowAllMs: 'start of all nodes -> all know all',
  writeHalfMs: 'write -> half have it',
  write99Ms: 'write -> 99 % have it',
  writeAllMs: 'write -> all have it',
  newPeerHalfMs: 'new node -> half know it',
  newPeerAllMs: 'new node -> all know it',
  splitHalfMs: 'split -> half of the pairs see it',
  splitAllMs: 'split -> all pairs see it',
  healHalfMs: 'end of split -> half see each other again',
  healAllMs: 'end of split -> all see each other again',
  crashFirstMs: 'crash -> the first sees it',
  crashHalfMs: 'crash -> half see it',
  crashAllMs: 'crash -> all see it',
}

/** The measures that have samples. */
export type SampledMeasure = keyof typeof timeLabels

export const sampledMeasures = Object.keys(timeLabels) as readonly SampledMeasure[]

/** The results of one or more runs. A sample is `undefined` if it exceeded the time limit. */
export interface Measures extends Readonly<Record<SampledMeasure, readonly Sample[]>> {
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

/** The resolution of the times that are polled: those of the start and of a split. */
export const stepMs = 25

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
  of(nodeSeconds: number, work: () => void): void {
    const before = process.cpuUsage()
    work()
    const { user, system } = process.cpuUsage(before)
    this.#ms += (user + system) / 1000
    this.#nodeSeconds += nodeSeconds
  }
}
