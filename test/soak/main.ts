// npm run soak: see docs/internals/soak.md.
import { writeFileSync } from 'node:fs'
import { Command, InvalidArgumentError } from 'commander'
import { buildServer } from '../drill/example.js'
import { soakProcesses } from './processes.js'
import { problemsOf, reportOf, type Result } from './result.js'
import { soakSimulated } from './simulated.js'

// The pods end in a listener of `exit`, which a signal alone would skip.
process.on('SIGINT', () => process.exit(130))
process.on('SIGTERM', () => process.exit(143))

const duration = (text: string): number => {
  if (!(Number(text) >= 0) || text.trim() === '') throw new InvalidArgumentError('It must be a number from 0 on.')
  return Number(text)
}

const { days, minutes, log, build } = new Command('npm run soak --')
  .description('Replaces a pod every 20 s, and checks that heap, handles and traffic level off.')
  .option('--days <number>', 'the length of the simulated run; 0 leaves it out', duration, 7)
  .option('--minutes <number>', 'the length of the run with real processes; 0 leaves it out', duration, 120)
  .option('--log <file>', 'write the output of all processes to this file')
  .option('--no-build', 'use the example as it was built last')
  .parse()
  .opts<{ days: number; minutes: number; log?: string; build: boolean }>()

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
