import { generationStartMs } from '../../core/generation.js'
import { formatAddress } from '../../core/lib/address.js'
import { formatDuration } from '../../core/lib/clock.js'
import type { Gossip, Peer } from '../../index.js'
import type { Command } from '../command.js'
import { clusterFlags, clusterFlagsHelp, readFlags } from './flags.js'
import { observe } from './observe.js'
import { columns, keyText, valueText } from './text.js'

const help = `Usage: grapevine-rx members --cluster NAME --seed HOST:PORT

Prints the members of a running cluster as the seed sees them. The command
does not join the cluster: no application sees it.

      --values           print the values of each member, too
${clusterFlagsHelp}

Example
  grapevine-rx members -c orders -s 10.0.0.1:9000 --json | jq -r '.[].address'
`

export const members: Command = async (argv, { stdout, signal }) => {
  const { values: flags } = readFlags(argv, { ...clusterFlags, values: { type: 'boolean', default: false } }, 0)
  if (flags.help) return void stdout.write(help)
  await observe(flags, signal, (gossip) => {
    const list = membersOf(gossip, Date.now())
    const lines = flags.json ? [JSON.stringify(list, null, 2)] : memberTable(list, { address: true, ...flags })
    stdout.write(`${lines.join('\n')}\n`)
  })
}

export type Member = ReturnType<typeof membersOf>[number]

/** The members as the commands print them. */
export const membersOf = (gossip: Gossip, nowMs: number) =>
  [...gossip.members.values()].map(({ name, address, status, since, generation }) => ({
    name,
    address: formatAddress(address),
    status,
    /** Until now, or until the member failed or left. */
    uptimeMs: (status === 'alive' ? nowMs : since) - generationStartMs(generation),
    values: Object.fromEntries(gossip.entries(name)),
  }))

/** A heading, then one line for each member. */
export const memberTable = (list: readonly Member[], shown: { address: boolean; values: boolean }): string[] => {
  const rows = list.map(({ name, address, status, uptimeMs, values }) => {
    const pairs = Object.entries(values).map(([key, value]) => `${keyText(key)}=${valueText(value)}`)
    return [name, address, status, formatDuration(uptimeMs), pairs.sort().join(' ')]
  })
  const isShown = [true, shown.address, true, true, shown.values]
  const table = [['NAME', 'ADDRESS', 'STATUS', 'UPTIME', 'VALUES'], ...rows]
  return columns(table.map((row) => row.filter((_, i) => isShown[i])))
}

/** Throws an error that names some members if none has this name. */
export const findMember = ({ members }: Gossip, name: string): Peer => {
  const member = members.get(name)
  if (member !== undefined) return member
  const some = [...members.keys()].slice(0, 5)
  const more = members.size > some.length ? ` and ${members.size - some.length} more` : ''
  throw new Error(`there is no member "${name}"; there are ${some.join(', ')}${more}`)
}
