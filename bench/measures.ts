import type { BusyWriterMeasures, BusyWriterPlan } from './busy-writer.js'
import type { HeapPerNode } from './memory.js'
import type { SystemName } from './systems/system.js'

/** One cluster of one system. */
export interface Plan {
  readonly system: SystemName
  readonly nodes: number
  /** The number of nodes that start together. The next batch starts when all nodes know each other. */
  readonly atOnce: number
  readonly writes: number
  /** How long the cluster settles before the measurement at rest. */
  readonly settleMs: number
  readonly restMs: number
  /** The time before a second measurement at rest; 0 skips it. */
  readonly ageMs: number
  /** The number of nodes to kill, one after the other. */
  readonly deaths: number
  readonly deathPatienceMs: number
}

/** The cost at rest: without writes or membership changes. */
export interface Rest {
  /** The number of cores that the whole process uses. */
  readonly cores: number
  /** Reports during this measurement that a live node has failed. */
  readonly falseFailures: number
  readonly cpuMsPerNodeSecond: number
  readonly bytesPerNodeSecond: number
  /** The growth since before the first node started. */
  readonly heap: HeapPerNode
  readonly rssBytesPerNode: number
  readonly sockets: number
}

/** The time until the first, the median and the last report of a crash; `Infinity` if a report is missing. */
export interface Death {
  readonly firstMs: number
  readonly medianMs: number
  readonly lastMs: number
}

/** What one run found. */
export interface Measures {
  readonly joinMs: number
  readonly writeMs: number
  readonly young: Rest
  readonly old: Rest | undefined
  /** Medians over all crashes. */
  readonly death: Death
  readonly falseFailures: number
}

/** The measurements that run in a child process, with their parameters and results. */
export interface Scenes {
  readonly cluster: { readonly plan: Plan; readonly measures: Measures }
  readonly busyWriter: { readonly plan: BusyWriterPlan; readonly measures: BusyWriterMeasures }
}

/** What the parent sends to the child. */
export interface Order<S extends keyof Scenes> {
  readonly scene: S
  readonly plan: Scenes[S]['plan']
}

/** What the child sends to the parent. */
export type Report<S extends keyof Scenes> =
  | { readonly kind: 'progress'; readonly text: string }
  | { readonly kind: 'done'; readonly measures: Scenes[S]['measures'] }
