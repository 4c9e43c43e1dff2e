import { Command, CommanderError } from 'commander'
import { ConfigError } from '../../gossip/index.js'
import { printable } from '../../lib/printable.js'
import { generateKey } from '../../gossip/network/security/keyring.js'
import { type AddCommand, type CliEnvironment, UsageError } from './command.js'
import { leave, remove, set } from './commands/admin.js'
import { agent } from './commands/agent.js'
import { get, owner, sharedMap, why } from './commands/inspect.js'
import { members, watch } from './commands/members.js'
import { marbles, recordCluster } from './commands/record.js'
import { simulate } from './commands/simulate.js'
import { top } from './commands/top.js'

const key: AddCommand = (program, { stdout }) =>
  program
    .command('key')
    .summary('print a new encryption key')
    .description(
      'Prints a new key for the "encryptionKeys" option of createGossip: 32 random bytes in base64. Give the same key ' +
        'to every node in the cluster, and store it as a secret. docs/guides/security.md shows how to rotate keys.',
    )
    .addHelpText('after', '\nExample:\n  GOSSIP_KEY=$(npx grapevine-rx key)')
    .action(() => void stdout.write(`${generateKey()}\n`))

const readingCommands = [members, watch, get, sharedMap, owner, why, top]
const commandGroups = {
  'Inspect a running cluster from any machine that can reach a node:': readingCommands,
  'Turn an incident into a test:': [recordCluster, marbles],
  'Change a cluster:': [set, remove, leave, agent],
  'Prepare a cluster:': [key, simulate],
}

/** Builds the CLI with all its commands. */
export const createProgram = (environment: CliEnvironment): Command => {
  const { stdout, stderr, version } = environment
  const program = new Command('grapevine-rx')
    .description('Gossip between Node processes, as RxJS streams.')
    .version(version)
    .addHelpText('afterAll', '\nExit status: 0 success, 1 error, 2 usage error, 130 interrupted simulation.')
    .exitOverride()
    .configureHelp({ subcommandTerm: (command) => command.name() })
    .configureOutput({
      writeOut: (text) => stdout.write(text),
      writeErr: (text) => stderr.write(text),
      outputError: (text, write) => write(text.replace(/^error:/, 'grapevine-rx:')),
    })
  for (const [heading, commands] of Object.entries(commandGroups)) {
    for (const add of commands) add(program, environment).helpGroup(heading)
  }
  return program.commandsGroup('Get help:').helpCommand('help [command]', 'show help for a command')
}

/** Runs the command line `grapevine-rx ...`, and returns the exit status. */
export const runProgram = async (argv: readonly string[], environment: CliEnvironment): Promise<number> => {
  try {
    await createProgram(environment).parseAsync(argv, { from: 'user' })
    return 0
  } catch (cause) {
    if (cause instanceof CommanderError) return cause.exitCode === 0 ? 0 : 2 // commander already printed a message
    environment.stderr.write(`grapevine-rx: ${printable(cause instanceof Error ? cause.message : String(cause))}\n`)
    return cause instanceof UsageError || cause instanceof ConfigError ? 2 : 1
  }
}
