import { interval, type Subscription } from 'rxjs'
import type { Fault, History } from './history.js'
import { seconds } from './report.js'

/** The core counts as overloaded while work waits longer than this. Shorter waits don't excuse failures. */
const overloadedFromMs = 500

/**
 * The deadline for an overload to clear after the deploy and the peak. The library must back off when work runs late,
 * so it can't keep an overload going.
 */
const recoveryWithinMs = 30_000

/** The core counts as recovered after this long without being overloaded. */
const calmForMs = 5000

const measuringMs = 4000

/**
 * The CPU time per input while measuring. It's enough for the core to count inputs, but too small to delay them
 * noticeably.
 */
const measuringCostMs = 0.001

/**
 * The single CPU core that all processes share during CPU faults. Its speed is calibrated to the workload's normal
 * load, so only the deploy, a peak or the library's own retries can overload it.
 */
export class SlowCore {
  #inputsPerMs = NaN
  #watching: Subscription | undefined

  constructor(private readonly history: History) {}

  /** Measures how many messages and timers the running applications handle per millisecond. */
  async measureNormalLoad(): Promise<void> {
    const { core } = this.history.cluster
    core.costMs = measuringCostMs
    await this.history.sleep(measuringMs)
    this.#inputsPerMs = core.busyMs / measuringCostMs / measuringMs
    core.costMs = 0
  }

  /**
   * Slows the core until the normal load uses 25–50% of it, and keeps extending the fault while the core is overloaded.
   */
  slowDown(fault: Fault): void {
    const { history } = this
    const { core, scheduler } = history.cluster
    const percent = history.dice.between(25, 50)
    core.costMs = percent / 100 / this.#inputsPerMs
    history.note(`each message and timer takes ${core.costMs.toFixed(1)} ms, so the normal load takes ${percent} %`)
    recordWaits(history)
    this.#watching = interval(100, scheduler).subscribe(() => {
      if (core.lateMs > overloadedFromMs) fault.untilMs = history.nowMs
    })
  }

  /** Waits for the slow core to catch up with the normal load, then restores its speed. */
  async expectRecovery(): Promise<void> {
    const { history } = this
    const fault = history.fault!
    const deadlineMs = history.nowMs + recoveryWithinMs
    while (history.nowMs < fault.untilMs + calmForMs && fault.untilMs <= deadlineMs) await history.sleep(1000)
    const { core } = history.cluster
    if (fault.untilMs > deadlineMs) history.violate('an overload ends', `work still waits for ${seconds(core.lateMs)}`)
    if (fault.untilMs > fault.fromMs) history.count(`overloads with the fault ${fault.kind}`)
    history.note(`the core is fast again; work has waited for up to ${seconds(history.longestCpuWaitMs)}`)
    this.#watching?.unsubscribe()
    core.costMs = 0
    await history.sleep(core.lateMs)
  }
}

/**
 * Tracks the longest wait for the core, which the checkers use to derive their bounds. Sampling could miss the maximum,
 * so this measures every message and timer.
 */
export const recordWaits = (history: History): void => {
  const { core } = history.cluster
  const run = core.run.bind(core)
  core.run = (work) => {
    history.longestCpuWaitMs = Math.max(history.longestCpuWaitMs, core.lateMs)
    const second = Math.floor(history.nowMs / 1000)
    if (core.costMs > 0) history.cpuWaitsMs[second] = Math.max(history.cpuWaitsMs[second] ?? 0, core.lateMs)
    run(work)
  }
}
