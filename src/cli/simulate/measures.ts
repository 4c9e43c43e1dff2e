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

/** A time in milliseconds; `undefined` if it exceeded the time limit. */
export type Sample = number | undefined

/** The results of one or more runs. */
export type Measures = ReturnType<typeof noMeasures>

export const noMeasures = () => ({
  ...(Object.fromEntries(sampledMeasures.map((name) => [name, [] as Sample[]])) as Record<SampledMeasure, Sample[]>),
  /** The bytes of all rumors about the writes, and the writes times the nodes. */
  rumorBytes: 0,
  rumorNodeWrites: 0,
  /** How often a running, reachable node was declared failed after the cluster had formed, and in how many node-hours. */
  falseFailures: 0,
  nodeHours: 0,
  /** The idle traffic, and the node-seconds in which it was counted. */
  idleBytes: 0,
  idleMessages: 0,
  idleNodeSeconds: 0,
  /** The simulated CPU time in that period. */
  idleBusyMs: 0,
  /** The real CPU time in that period, the simulator included. It is the only measure that the seed does not determine. */
  idleCpuMs: 0,
  idleLargestBytes: 0,
  /** The largest message of the whole run, which is usually one of the start. */
  largestBytes: 0,
})

/** A quantile of the samples. Timeouts count as the largest samples. */
export const quantile = (samples: readonly Sample[], share: number): Sample => {
  const sorted = samples.map((sample) => sample ?? Infinity).sort((a, b) => a - b)
  const found = sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)]
  return found === Infinity ? undefined : found
}

export const median = (samples: readonly Sample[]): Sample => quantile(samples, 0.5)

/** The idle utilization of the shared core, from 0 to 1. */
export const coreShare = ({ nodes }: SimulationSetup, { idleBusyMs, idleNodeSeconds }: Measures): number =>
  idleBusyMs / ((1000 * idleNodeSeconds) / nodes)
