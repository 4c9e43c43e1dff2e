// npm run soak:processes. See docs/internals/soak.md.
import { writeFileSync } from 'node:fs'
import { buildServer } from '../chaos/example.js'
import { parseFlags } from './flags.js'
import { soakProcesses } from './processes.js'
import { problemsOf, reportOf } from './result.js'

// The pods are stopped by an `exit` listener, which wouldn't run if a signal killed this process.
process.on('SIGINT', () => process.exit(130))
process.on('SIGTERM', () => process.exit(143))

const { minutes, log, build } = parseFlags(process.argv.slice(2))

if (build) buildServer()
if (log !== undefined) writeFileSync(log, '')
const result = await soakProcesses(minutes, log)
const problems = problemsOf(result)
console.log(`\n${reportOf(result)}\n`)
console.log(problems.length === 0 ? 'This run has passed.' : `This run has failed:\n${problems.join('\n')}`)
if (problems.length > 0) process.exitCode = 1
