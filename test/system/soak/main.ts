// npm run soak:processes. See docs/internals/how-the-library-is-tested.md.
import { writeFileSync } from 'node:fs'
import { currentOrigin, writeMeasurement } from '../../../bench/measurements/page.js'
import { buildServer } from '../chaos/example.js'
import { parseFlags } from './flags.js'
import { soakProcesses } from './processes.js'
import { problemsOf, reportOf } from './result.js'

// The pods are stopped by an `exit` listener, which wouldn't run if a signal killed this process.
process.on('SIGINT', () => process.exit(130))
process.on('SIGTERM', () => process.exit(143))

const { minutes, write, log, build } = parseFlags(process.argv.slice(2))
const origin = write ? currentOrigin() : undefined

if (build) buildServer()
if (log !== undefined) writeFileSync(log, '')
const result = await soakProcesses(minutes, log)
const problems = problemsOf(result)
const report = reportOf(result)
console.log(`\n${report}\n`)
console.log(problems.length === 0 ? 'This run has passed.' : `This run has failed:\n${problems.join('\n')}`)
if (problems.length > 0) process.exitCode = 1
else if (origin !== undefined)
  writeMeasurement({
    name: 'soak-processes',
    report,
    command: `npm run soak:processes -- --minutes ${minutes}`,
    origin,
  })
