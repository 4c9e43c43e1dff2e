import { createInterface } from 'node:readline'
import { merge, takeUntil } from 'rxjs'
import { DiagnosticPrinter } from '../../../gossip/node/runtime/diagnostic-printer.js'
import { toolRole } from '../../../gossip/node/values/members.js'
import { formatAddress } from '../../../lib/pure/address.js'
import { createGossip, type Gossip } from '../../../gossip/index.js'
import { printable } from '../../../lib/printable.js'
import { clusterCommand, type ClusterFlags, nodeOptions } from '../cluster.js'
import {
  type AddCommand,
  collect,
  integerIn,
  type Output,
  parsePipedAssignment,
  parseTypedAssignment,
  textOf,
  whenAborted,
} from '../command.js'
import { lineOf, valueText } from '../text.js'

interface AgentFlags extends ClusterFlags {
  readonly name?: string
  readonly host?: string
  readonly port?: number
  readonly advertise?: string
  readonly set?: readonly string[]
  readonly stdin?: boolean
}

export const agent: AddCommand = (program, { stdin, stdout, stderr, signal }) =>
  clusterCommand(program, 'agent')
    .summary('run a standalone node')
    .description(
      'Runs a node until Ctrl-C or SIGTERM, then leaves the cluster. It prints updates and membership changes, and is never chosen as a key owner. ' +
        'Use --stdin and --json to control it from a program in any language.',
    )
    .option('--name <name>', 'name of the node (default: its address)')
    .option('--host <address>', 'address to listen on (default: 127.0.0.1)')
    .option('--port <port>', 'port to listen on (default: a free one)', integerIn(0, 65_535))
    .option('--advertise <host>', 'address that peers use to reach this node')
    .option('--set <key=value>', 'publish a value, as JSON or text (repeatable)', collect)
    .option('--stdin', 'publish KEY=VALUE lines from stdin, and leave when stdin closes')
    .option('--json', 'print one JSON object per line')
    .action(async ({ name, host, advertise, port = 0, ...flags }: AgentFlags) => {
      const gossip = createGossip({ ...nodeOptions(flags), name, host, advertise, port, roles: [toolRole] })
      const printer = new DiagnosticPrinter(gossip.namespace('agent').clock, {
        write: ({ severity, message }) => void stderr.write(`${severity}: ${message}\n`),
      })
      gossip.diagnostics$.subscribe((diagnostic) => printer.print(diagnostic))
      for (const { key, value } of flags.set?.map(parseTypedAssignment) ?? []) gossip.set(key, value)
      const events = merge(gossip.updates$, gossip.membership$)
        .pipe(takeUntil(whenAborted(signal)))
        .forEach((event) => void stdout.write(`${flags.json ? valueText(event) : lineOf(event)}\n`))
      await gossip.start()
      if (!flags.json) stdout.write(`${gossip.name} listens on ${formatAddress(gossip.address)}\n`)
      if (flags.stdin && stdin !== undefined) publishLines(gossip, stdin, stderr)
      await events
      if (flags.stdin) stdin?.destroy()
      await gossip.leave()
      if (gossip.statusDetails.reason !== undefined) throw gossip.statusDetails.reason
    })

/**
 * Publishes each input line, and leaves the cluster when the input closes. A pipe from the parent process closes when
 * the parent exits, so the agent doesn't outlive it.
 */
const publishLines = (gossip: Gossip, input: NodeJS.ReadableStream, stderr: Output): void => {
  // Latin-1 keeps the bytes as they are, so that we can decode each line strictly.
  const lines = createInterface({ input: input.setEncoding('latin1') })
  lines.on('close', () => void gossip.leave())
  lines.on('line', (bytes) => {
    try {
      const line = textOf('a line of the input', Buffer.from(bytes, 'latin1'))
      if (line.trim() === '') return
      const { key, value } = parsePipedAssignment(line)
      gossip.set(key, value)
    } catch (cause) {
      stderr.write(`error: ${printable((cause as Error).message)}\n`)
    }
  })
}
