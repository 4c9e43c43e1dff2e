import { createInterface } from 'node:readline'
import { merge, takeUntil } from 'rxjs'
import { formatAddress } from '../../core/lib/address.js'
import { createGossip, type Gossip } from '../../index.js'
import type { Command, CommandEnvironment } from '../command.js'
import { UsageError } from '../simulate/usage-error.js'
import { whenAborted } from './aborted.js'
import { clusterFlags, clusterFlagsHelp, nodeOptions, readFlags, transportOf } from './flags.js'
import { lineOf, parseAssignment } from './text.js'

const help = `Usage: grapevine-rx agent --cluster NAME [--seed HOST:PORT] [--set KEY=VALUE]

Runs a node until Ctrl-C or SIGTERM, then leaves the cluster. It prints updates
and membership changes. A program in another language starts it with --stdin
and --json.

      --name NAME        name of the node (default: its address)
      --host ADDRESS     address to listen on (default: 127.0.0.1)
      --port PORT        port to listen on (default: a free one)
      --advertise HOST   address under which other nodes reach this one
      --set KEY=VALUE    publish a value, as JSON or text; repeat it for several
      --stdin            publish each input line KEY=VALUE; leave when it ends
${clusterFlagsHelp}
`

const agentFlags = {
  ...clusterFlags,
  name: { type: 'string' },
  host: { type: 'string' },
  port: { type: 'string', default: '0' },
  advertise: { type: 'string' },
  set: { type: 'string', multiple: true },
  stdin: { type: 'boolean', default: false },
} as const

export const agent: Command = async (argv, { stdin, stdout, stderr, signal }) => {
  const { values: flags } = readFlags(argv, agentFlags, 0)
  if (flags.help) return void stdout.write(help)
  const { name, host, advertise, port } = flags
  if (!/^\d{1,5}$/.test(port)) throw new UsageError(`--port must be a number from 0 to 65535, not "${port}"`)
  const options = { ...nodeOptions(flags), name, host, advertise, port: Number(port) }
  const gossip = createGossip(options, { transport: transportOf(flags) })
  gossip.diagnostics$.subscribe(({ severity, message }) => void stderr.write(`${severity}: ${message}\n`))
  for (const assignment of flags.set ?? []) gossip.set(...parseAssignment(assignment))
  const events = merge(gossip.updates$, gossip.membership$)
    .pipe(takeUntil(whenAborted(signal)))
    .forEach((event) => void stdout.write(`${flags.json ? JSON.stringify(event) : lineOf(event, new Date())}\n`))
  await gossip.start()
  if (!flags.json) stdout.write(`${gossip.name} listens on ${formatAddress(gossip.address)}\n`)
  if (flags.stdin && stdin !== undefined) publishLines(gossip, stdin, stderr)
  await events
  if (flags.stdin) stdin?.destroy()
  await gossip.leave()
  if (gossip.status.reason !== undefined) throw gossip.status.reason
}

/** The input ends when the parent process does, so the node does not outlive it. */
const publishLines = (gossip: Gossip, input: NodeJS.ReadableStream, stderr: CommandEnvironment['stderr']): void => {
  const lines = createInterface({ input })
  lines.on('close', () => void gossip.leave())
  lines.on('line', (line) => {
    try {
      gossip.set(...parseAssignment(line))
    } catch (cause) {
      stderr.write(`error: ${(cause as Error).message}\n`)
    }
  })
}
