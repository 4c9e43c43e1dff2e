import { generateKey } from '../network/security/key.js'
import type { Command } from './command.js'
import { UsageError } from './simulate/usage-error.js'

const keyHelp = `Usage: grapevine-rx key

Prints a new key for the option "encryptionKeys" of createGossip: 32 random bytes in base64. Give the same key to all nodes of a cluster, as a
secret of your platform, and to nobody else. docs/security.md shows how to introduce and rotate keys in a running cluster.

Example
  GOSSIP_KEY=$(npx grapevine-rx key)
`

/** What `grapevine-rx key` prints. */
export const keyCommand: Command = (argv, { stdout }) => {
  const [argument] = argv
  if (argument === '--help' || argument === '-h') return void stdout.write(keyHelp)
  if (argument !== undefined) throw new UsageError(`"key" takes no argument, but was given "${argument}"`)
  stdout.write(`${generateKey()}\n`)
}
