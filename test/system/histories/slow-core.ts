import { interval, type Subscription } from 'rxjs'
import type { Fault, History } from './history.js'
import { seconds } from './report.js'

/** The core counts as overloaded while work waits longer than this. Shorter waits excuse no failure. */
const overloadedFromMs = 500

/** When work is late, the library must do less. So an overload ends within this time after the deploy and the peak. */
const recoveryWithinMs = 30_000

/** The core has recovered if it has not been overloaded for this long. */
const calmForMs = 5000

const measuringMs = 4000

/** So small that no work waits noticeably, while the core still counts it. */
const measuringCostMs = 0.001

/**
 * The one CPU core of all processes, in the faults that make it slow. Its speed follows from the normal load of the workload, so that
 * each workload fits on it, and only the deploy, a peak or the library's own retries can overload it.
 */
export class SlowCore {
  #inputsPerMs = NaN
  #watching: Subscription | undefined

  constructor(private readonly history: History) {}

  /** Counts the messages and timers of the running applications. */
  async measureNormalLoad(): Promise<void> {
    const { core } = this.history.cluster
    core.costMs = measuringCostMs
    await this.history.sleep(measuringMs)
    this.#inputsPerMs = core.busyMs / measuringCostMs / measuringMs
    core.costMs = 0
  }

  /** Lets the normal load take a quarter to a half of the core, and extends the fault for as long as the core is overloaded. */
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

  /** Waits until the slow core keeps up with the normal load, and then makes it fast again. */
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

/** The checkers derive bounds from the longest wait. Samples would miss it, so each message and timer records its own. */
export const recordWaits = (history: History): void => {
  const { core } = history.cluster
  const run = core.run.bind(core)
  core.run = (work) => {
    history.longestCpuWaitMs = Math.max(history.longestCpuWaitMs, core.lateMs)
    run(work)
  }
}
