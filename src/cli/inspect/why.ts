import { formatDuration } from '../../core/lib/clock.js'
import type { Command } from '../command.js'
import { UsageError } from '../simulate/usage-error.js'
import { clusterFlags, clusterFlagsHelp, readFlags } from './flags.js'
import { findMember } from './members.js'
import { observe } from './observe.js'

const help = `Usage: grapevine-rx why PEER --cluster NAME --seed HOST:PORT

Explains the last failure of a peer: how long it was silent, its phi, and
which nodes probed it and confirmed the failure. The seed answers with what
it saw itself, also after the peer has recovered or restarted.

${clusterFlagsHelp}
`

export const why: Command = async (argv, { stdout, signal }) => {
  const { values: flags, positionals } = readFlags(argv, clusterFlags, 1)
  if (flags.help) return void stdout.write(help)
  const [peer] = positionals
  if (peer === undefined) throw new UsageError('name a peer: grapevine-rx why PEER; see --help')
  await observe({ ...flags, why: peer }, signal, (gossip, { name: source, explanation = null }) => {
    const { status, since } = findMember(gossip, peer)
    if (flags.json) return void stdout.write(`${JSON.stringify({ peer, status, source, explanation }, null, 2)}\n`)
    const state = {
      alive: 'is alive',
      failed: 'has failed',
      left: `left ${formatDuration(Date.now() - since)} ago, which is no failure`,
    }[status]
    const unexplained =
      source === peer || status === 'failed'
        ? 'Name another --seed: only a peer that was running at the time of a failure can explain it.'
        : `${source} has seen no failure of it.`
    stdout.write(`${peer} ${state}, says ${source}.\n${explanation?.replaceAll('. ', '.\n') ?? unexplained}\n`)
  })
}
