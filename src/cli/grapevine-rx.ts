#!/usr/bin/env node
import manifest from '../../package.json' with { type: 'json' }
import { runCommand } from './run-command.js'
import { missingFlags, respawn } from './simulate/index.js'

const interruption = new AbortController()

// A closed output interrupts the command, so that an agent still leaves its cluster.
process.stdout.on('error', ({ code, message }: NodeJS.ErrnoException) => {
  if (interruption.signal.aborted) return
  process.stderr.write(`grapevine-rx: ${code === 'EPIPE' ? 'the reader closed the output' : message}\n`)
  process.exitCode = 1
  interruption.abort()
})
process.stderr.on('error', () => undefined) // there is no other place to report it

/** The first signal lets the command end cleanly: an agent leaves its cluster. A second one does not wait for it. */
const run = (argv: readonly string[]): Promise<number> => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => interruption.abort())
  const { stdin, stdout, stderr } = process
  return runCommand(argv, { version: manifest.version, stdin, stdout, stderr, signal: interruption.signal })
}

const argv = process.argv.slice(2)
const flags = missingFlags(argv)
void (flags.length === 0 ? run(argv) : respawn(flags)).then((status) => {
  process.exitCode ??= status
})
