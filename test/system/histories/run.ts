import { setTimeout as afterTimers } from 'node:timers/promises'
import { config } from 'rxjs'
import { History } from './history.js'
import { runOverload } from './overload.js'
import { drawPlan } from './plan.js'
import { Platform } from './platform.js'
import { runScenario } from './scenario.js'
import type { Workload } from './workload.js'

/**
 * The timeout for the deploy and for `afterDeploy`. The longest fault lasts 40 s, so a phase that takes this long is
 * stuck.
 */
const phaseWithinMs = 180_000

/** Runs the history for a seed. The same seed and workload always produce the same history. */
export const runHistory = async (workload: Workload, seed: number, draw = drawPlan): Promise<History> => {
  const history = new History(draw(seed))
  const { onUnhandledError } = config
  const thrown = (cause: unknown): void => history.violate('nothing throws', (cause as Error).stack ?? String(cause))
  config.onUnhandledError = thrown
  await runWorkload(history, workload).catch(thrown)
  await afterTimers() // RxJS reports unhandled errors asynchronously, from a timer
  config.onUnhandledError = onUnhandledError
  return history
}

/** How many histories `findHistory` tries. */
const maxVariants = 24

/**
 * Runs a seed's plan with different random timing until a history is wanted, and returns that one or the last. The plan
 * fixes the deploy and the fault, but whether they meet a race depends on every random draw in the protocol.
 */
export const findHistory = async (
  workload: Workload,
  seed: number,
  isWanted: (history: History) => boolean,
): Promise<History> => {
  for (let variant = 0; ; variant++) {
    const history = await runHistory(workload, seed + variant, (other) => ({ ...drawPlan(seed), seed: other }))
    if (isWanted(history) || variant + 1 === maxVariants) return history
  }
}

const runWorkload = async (history: History, workload: Workload): Promise<void> => {
  const { begin, actEveryMs, settleMs, afterDeployWithinMs = phaseWithinMs } = workload
  const { cluster } = history
  const run = begin(history)
  const platform = new Platform(history, run, actEveryMs)
  let hasDeployed = false
  const scenario = (history.plan.fault.kind === 'overload' ? runOverload : runScenario)(history, platform)
    .then(() => {
      hasDeployed = true
      return run.afterDeploy?.(platform)
    })
    .finally(() => {
      history.quietMs = history.nowMs
    })
  const isQuiet = (): boolean => history.quietMs !== Infinity
  if ((await cluster.runUntilAsync(() => hasDeployed || isQuiet(), phaseWithinMs, 1000)) === undefined) {
    const waiting = history.running.filter(({ readyMs }) => readyMs === Infinity).map(({ id }) => id)
    history.violate('the deploy ends', `not ready: ${waiting.join(', ')}`)
    return
  }
  if ((await cluster.runUntilAsync(isQuiet, afterDeployWithinMs, 1000)) === undefined) {
    history.violate('the fault after the deploy ends', `afterDeploy still runs after ${afterDeployWithinMs} ms`)
    return
  }
  await scenario
  history.note('the applications stop acting')
  await cluster.advanceByAsync(settleMs)
  await run.check()
  checkDiagnostics(history, workload)
}

const checkDiagnostics = (history: History, { expectedWarnings = [] }: Workload): void => {
  for (const { id, diagnostics } of history.processes) {
    for (const { kind, severity, message } of diagnostics) {
      if (kind === 'internal-error') history.violate('nothing throws', `${id}: ${message}`)
      if (history.fault === undefined && severity !== 'info' && !expectedWarnings.includes(kind))
        history.violate('a calm deploy causes no warning', `${id} reports ${kind}: ${message}`)
    }
  }
}
