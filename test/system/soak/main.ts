// npm run soak: see docs/internals/soak.md.
import { writeFileSync } from 'node:fs'
import { buildServer } from '../chaos/example.js'
import { parseFlags } from './flags.js'
import { soakProcesses } from './processes.js'
import { problemsOf, reportOf, type Result } from './result.js'
import { soakSimulated } from './simulated.js'

// The pods end in a listener of `exit`, which a signal alone would skip.
process.on('SIGINT', () => process.exit(130))
process.on('SIGTERM', () => process.exit(143))

const { days, minutes, log, build } = parseFlags(process.argv.slice(2))

const report = (result: Result): void => {
  const problems = problemsOf(result)
  console.log(`\n${reportOf(result)}\n`)
  console.log(problems.length === 0 ? 'This run has passed.' : `This run has failed:\n${problems.join('\n')}`)
  if (problems.length > 0) process.exitCode = 1
}

if (days > 0) report(await soakSimulated(days))
if (minutes > 0) {
  if (build) buildServer()
  if (log !== undefined) writeFileSync(log, '')
  report(await soakProcesses(minutes, log))
}
