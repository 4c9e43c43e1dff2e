#!/usr/bin/env node
import manifest from '../../package.json' with { type: 'json' }
import { runProgram } from './program.js'
import { respawn } from './simulate/memory.js'

const interruption = new AbortController()

// A closed output interrupts the command, so that an agent still leaves its cluster.
process.stdout.on('error', ({ code, message }: NodeJS.ErrnoException) => {
  if (interruption.signal.aborted) return
  process.stderr.write(`grapevine-rx: ${code === 'EPIPE' ? 'the reader closed the output' : message}\n`)
  process.exitCode = 1
  interruption.abort()
})
process.stderr.on('error', () => undefined) // there is no other place to report it

// The first signal lets the command end cleanly: an agent leaves its cluster. A second signal ends the process at once.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => interruption.abort())

void runProgram(process.argv.slice(2), {
  version: manifest.version,
  stdin: process.stdin,
  stdout: process.stdout,
  stderr: process.stderr,
  signal: interruption.signal,
  restartWith: async (nodeFlags) => {
    process.exitCode = await respawn(nodeFlags)
  },
}).then((status) => {
  process.exitCode ??= status
})
