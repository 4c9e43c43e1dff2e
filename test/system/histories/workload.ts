import type { Diagnostic, GossipOptions, SeedRegistry } from 'grapevine-rx'
import type { SchedulerLike } from 'rxjs'
import type { History, Process } from './history.js'
import type { Platform } from './platform.js'

/** An application that runs on each process of a history, and the promises that the library makes to it. */
export interface Workload {
  /** The value of `--workload`. */
  readonly name: string
  /** The mean time between two calls of `act` on one process. */
  readonly actEveryMs: number
  /** The time between the last call of `act` and the call of `check`. No fault lasts into it. */
  readonly settleMs: number
  /** An `afterDeploy` that takes longer is stuck. Default: three minutes. */
  readonly afterDeployWithinMs?: number
  /** The kinds of warnings that the workload causes on purpose. */
  readonly expectedWarnings?: readonly Diagnostic['kind'][]
  /** Called once for each history, before the first process starts. */
  readonly begin: (history: History) => Run
}

/** A workload in one history. It uses only the public API, and reports with `history.violate`, at any time. */
export interface Run {
  /** The seeds of a process, in place of the DNS name. `time` returns its scheduler once it has started. */
  readonly seedsOf?: (host: string, time: () => SchedulerLike) => SeedRegistry
  /** The options of the node of the next process on a host. */
  readonly optionsOf?: (host: string) => Partial<GossipOptions>
  /** The main function of a process. The node starts after it has returned. */
  readonly start: (process: Process) => Application
  /** Adds a fault of the workload's own, after the deploy and the fault of the plan. */
  readonly afterDeploy?: (platform: Platform) => Promise<void>
  /** Compares what the processes have recorded. It observes, and repairs nothing. */
  readonly check: () => void | Promise<void>
}

/** A workload in one process. */
export interface Application {
  /** The deploy goes on when this has resolved. It may reject if the process ends before. */
  readonly ready: Promise<unknown>
  /** Called at random times from then on, often also at the beginning of a leave, but not while it is paused. */
  readonly act: () => void
}

/**
 * Runs several workloads in the same processes. That costs less than running each alone, and shows whether they disturb each other.
 * They must be `combinable`, because it skips `afterDeploy`, `seedsOf` and `optionsOf`.
 */
export const together = (workloads: readonly Workload[]): Workload => {
  const actsPerMs = workloads.reduce((sum, { actEveryMs }) => sum + 1 / actEveryMs, 0)
  return {
    name: `${workloads.map(({ name }) => name).join(' ')} --together`,
    actEveryMs: Math.round(1 / actsPerMs),
    settleMs: Math.max(...workloads.map(({ settleMs }) => settleMs)),
    begin: (history) => {
      const runs = workloads.map(({ begin }) => begin(history))
      return {
        start: (process) => {
          const applications = runs.map((run) => run.start(process))
          const actsNow = (i: number): boolean => history.dice.chance(1 / workloads[i]!.actEveryMs / actsPerMs)
          return {
            ready: Promise.all(applications.map(({ ready }) => ready)),
            act: () => applications.forEach(({ act }, i) => actsNow(i) && act()),
          }
        },
        // A check may advance the time, so all of them must begin before any continues.
        check: async () => {
          await Promise.all(runs.map(async (run) => run.check()))
        },
      }
    },
  }
}
