import type { Command } from '../command.js'
import { UsageError } from '../simulate/usage-error.js'
import { clusterFlags, clusterFlagsHelp, readFlags } from './flags.js'
import { findMember } from './members.js'
import { observe } from './observe.js'

const help = `Usage: grapevine-rx get MEMBER [KEY] --cluster NAME --seed HOST:PORT

Prints one value of a member, or all its values, as JSON.

${clusterFlagsHelp}
`

export const get: Command = async (argv, { stdout, signal }) => {
  const { values: flags, positionals } = readFlags(argv, clusterFlags, 2)
  if (flags.help) return void stdout.write(help)
  const [member, key] = positionals
  if (member === undefined) throw new UsageError('name a member: grapevine-rx get MEMBER [KEY]; see --help')
  await observe(flags, signal, (gossip) => {
    const values = gossip.entries(findMember(gossip, member).name)
    if (key !== undefined && !values.has(key)) throw new Error(`${member} has published no "${key}"`)
    const found = key === undefined ? Object.fromEntries(values) : values.get(key)
    stdout.write(`${JSON.stringify(found, null, 2)}\n`)
  })
}
