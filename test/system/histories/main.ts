// Entry point for `npm run histories`. See docs/internals/how-the-library-is-tested.md.
// It's bundled rather than run with tsx, because tsx sets the name of every closure as it's created, which nearly
// doubles the running time.
import { parseFlags } from './flags.js'
import { drawOverloadPlan, drawPlan } from './plan.js'
import { brokenRules, describeHistory, describePlan } from './report.js'
import { runHistory } from './run.js'
import type { Workload } from './workload.js'

const flags = parseFlags(process.argv.slice(2))
const { seeds, from, verbose = false } = flags

const showProgress = (text: string): void => {
  if (process.stderr.isTTY) process.stderr.write(`\r\x1b[K${text}`)
}

const chosenSeeds = (): number[] => {
  const chosen: number[] = []
  for (let seed = from; chosen.length < seeds; seed++) {
    if (flags.fault?.includes(drawPlan(seed).fault.kind) ?? true) chosen.push(seed)
  }
  return chosen
}

/**
 * Runs a workload on the chosen seeds. Prints the first failing history in full, and one line for each later failure.
 */
const fuzz = async (workload: Workload): Promise<void> => {
  const counts = new Map<string, number>()
  let failed = 0
  for (const [done, seed] of chosenSeeds().entries()) {
    showProgress(`${workload.name}: seed ${seed}, ${done} of ${seeds} done, ${failed} failed`)
    const history = await runHistory(workload, seed, flags.overload === true ? drawOverloadPlan : drawPlan)
    showProgress('')
    const rules = brokenRules(history)
    if (verbose || (rules.length > 0 && failed === 0)) console.log(`${describeHistory(workload, history, verbose)}\n`)
    else if (rules.length > 0) console.log(`${describePlan(workload, history.plan)}; broken: ${rules.join('; ')}`)
    if (rules.length > 0) failed += 1
    for (const [what, count] of history.counts) counts.set(what, (counts.get(what) ?? 0) + count)
  }
  console.log(`${workload.name}: ${failed} of ${seeds} histories failed`)
  for (const what of [...counts.keys()].sort()) console.log(`${String(counts.get(what)).padStart(10)} ${what}`)
  if (failed > 0) process.exitCode = 1
}

for (const workload of flags.chosen) await fuzz(workload)
