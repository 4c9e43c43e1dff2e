import { fuzz } from './fuzz-run.js'
import { describeFailure, describeResult, replayCommand } from './describe.js'
import { parseFlags } from './flags.js'

/** Runs with at least this many seeds must hit every kind of fault. Shorter runs can't be expected to. */
const seedsForAllKinds = 200

const { seeds, from, failures, encrypted, batching, roles, leases, tiny } = parseFlags(process.argv.slice(2))

const showProgress = (text: string): void => {
  if (process.stderr.isTTY) process.stderr.write(`${text.padEnd(60)}\r`)
}

const result = await fuzz({
  from,
  seeds,
  encrypted,
  batching,
  roles,
  generator: tiny ? 'tiny' : leases ? 'leases' : 'faults',
  mostFailures: failures,
  progress: (done, failed) => showProgress(`${done}/${seeds} seeds, ${failed} failed (seed ${from + done - 1})`),
})
showProgress('')
console.log(describeResult(result))
// Print all the replay commands first, because shrinking a large simulation can take longer than the run itself.
for (const failure of result.failed) console.log(`fails: ${replayCommand(failure)}`)
for (const failure of result.failed) console.log(`\n${describeFailure(failure)}`)

const isIncomplete = seeds >= seedsForAllKinds && result.missing.length > 0
if (result.failed.length > 0 || isIncomplete) process.exitCode = 1
