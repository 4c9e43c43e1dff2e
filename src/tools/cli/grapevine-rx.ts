#!/usr/bin/env node
import manifest from '../../../package.json' with { type: 'json' }
import { runProgram } from './program.js'

const interruption = new AbortController()

// Treat a closed stdout as an interrupt, so an agent still leaves gracefully.
process.stdout.on('error', ({ code, message }: NodeJS.ErrnoException) => {
  if (interruption.signal.aborted) return
  process.stderr.write(`grapevine-rx: ${code === 'EPIPE' ? 'the output pipe was closed' : message}\n`)
  process.exitCode = 1
  interruption.abort()
})
process.stderr.on('error', () => undefined) // there's nowhere left to report the error

// The first signal triggers a graceful shutdown. Sending it again kills the process.
const signals = ['SIGINT', 'SIGTERM'] as const
const interrupt = (): void => interruption.abort()
for (const signal of signals) process.once(signal, interrupt)

void runProgram(process.argv.slice(2), {
  version: manifest.version,
  stdin: process.stdin,
  stdout: process.stdout,
  stderr: process.stderr,
  signal: interruption.signal,
  releaseSignals: () => signals.forEach((signal) => process.off(signal, interrupt)),
}).then((status) => {
  process.exitCode ??= status
})
