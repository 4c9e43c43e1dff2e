import { ConfigError } from '../index.js'
import type { Command, CommandEnvironment } from './command.js'
import { leave, set } from './inspect/admin.js'
import { agent } from './inspect/agent.js'
import { get } from './inspect/get.js'
import { members } from './inspect/members.js'
import { top } from './inspect/top.js'
import { watch } from './inspect/watch.js'
import { why } from './inspect/why.js'
import { keyCommand } from './key.js'
import { simulateCommand } from './simulate/index.js'
import { Interrupted } from './simulate/time-driver.js'
import { progressBar } from './simulate/progress-bar.js'
import { UsageError } from './simulate/usage-error.js'

const commands: ReadonlyMap<string, Command> = new Map([
  ['members', members],
  ['watch', watch],
  ['get', get],
  ['why', why],
  ['top', top],
  ['set', set],
  ['leave', leave],
  ['agent', agent],
  ['key', keyCommand],
  ['simulate', simulateCommand],
])

const overview = `grapevine-rx: gossip between Node processes, as RxJS streams

Look into a running cluster, from any machine that reaches a node
  grapevine-rx members     print the members
  grapevine-rx watch       print updates and membership changes as they happen
  grapevine-rx get         print the values of a member
  grapevine-rx why         explain the last failure of a peer
  grapevine-rx top         a live view of the cluster

Change a cluster
  grapevine-rx set         let a node publish a value, through its inspector
  grapevine-rx leave       let a node leave, through its inspector
  grapevine-rx agent       run a standalone node

Prepare a cluster
  grapevine-rx key         print a new key that encrypts the messages of a cluster
  grapevine-rx simulate    try a configuration on a simulated cluster

  grapevine-rx <command> --help    all flags
  grapevine-rx --version           the version of the package
`

const helpWords = ['help', '--help', '-h']

/** Runs the command line `grapevine-rx ...`. Returns the exit status: 0 done, 1 failed, 2 wrong usage, 130 interrupted. */
export const runCommand = async (argv: readonly string[], environment: CommandEnvironment): Promise<number> => {
  const { stdout, stderr, version } = environment
  const [name, ...rest] = argv
  if (name === undefined) {
    stderr.write(overview)
    return 2
  }
  if (name === '--version' || helpWords.includes(name)) {
    stdout.write(name === '--version' ? `${version}\n` : overview)
    return 0
  }
  const progress = progressBar(stderr)
  try {
    const command = commands.get(name)
    if (command === undefined) throw new UsageError(`there is no command "${name}"; see grapevine-rx --help`)
    await command(rest, { ...environment, progress })
    return 0
  } catch (cause) {
    progress.clear()
    if (cause instanceof Interrupted) return 130
    stderr.write(`grapevine-rx: ${cause instanceof Error ? cause.message : String(cause)}\n`)
    return cause instanceof UsageError || cause instanceof ConfigError ? 2 : 1
  }
}
