import type { Diagnostic, GossipOptions, SeedRegistry } from 'grapevine-rx'
import type { SchedulerLike } from 'rxjs'
import type { History, Process } from './history.js'
import type { Platform } from './platform.js'

/** An application that runs on every process in a history, plus checks for the guarantees that it relies on. */
export interface Workload {
  /** The name to pass to `--workload`. */
  readonly name: string
  /** The mean interval between `act` calls on each process. */
  readonly actEveryMs: number
  /** How long to wait between the last `act` and `check`. No fault is active during this time. */
  readonly settleMs: number
  /** The timeout for `afterDeploy`. Defaults to three minutes. */
  readonly afterDeployWithinMs?: number
  /** The kinds of warning that the workload triggers on purpose. */
  readonly expectedWarnings?: readonly Diagnostic['kind'][]
  /** Called once per history, before the first process starts. */
  readonly begin: (history: History) => Run
}

/** A workload's state for one history. It uses only the public API, and can call `history.violate` at any time. */
export interface Run {
  /**
   * Returns the seeds that a process should use instead of the DNS name. Once the process has started, `time` returns
   * its scheduler.
   */
  readonly seedsOf?: (host: string, time: () => SchedulerLike) => SeedRegistry
  /** Returns the node options for the next process on a host. */
  readonly optionsOf?: (host: string) => Partial<GossipOptions>
  /** A process's main function. The node starts after it returns. */
  readonly start: (process: Process) => Application
  /** Injects a workload-specific fault once the deploy and the planned fault are over. */
  readonly afterDeploy?: (platform: Platform) => Promise<void>
  /** Checks what the processes recorded. It must only observe, and not repair anything. */
  readonly check: () => void | Promise<void>
}

/** The part of a workload that runs in one process. */
export interface Application {
  /** The deploy waits for this to resolve. It may reject if the process exits first. */
  readonly ready: Promise<unknown>
  /**
   * Called at random intervals once the application is ready, and often briefly after it starts to leave. It isn't
   * called while the process is paused.
   */
  readonly act: () => void
}

/**
 * Combines several workloads to run in the same processes, which is cheaper than running them separately and shows
 * whether they interfere. They must be `combinable`, because `afterDeploy`, `seedsOf` and `optionsOf` are ignored.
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
        // A check may advance the clock, so start them all before awaiting any.
        check: async () => {
          await Promise.all(runs.map(async (run) => run.check()))
        },
      }
    },
  }
}
