import { toolRole } from '../../api/members.js'
import type { Gossip } from '../../index.js'
import { clusterCommand, type ClusterFlags, observe } from '../cluster.js'
import type { AddCommand } from '../command.js'
import { keyText } from '../text.js'

interface OwnerFlags extends ClusterFlags {
  readonly role?: string
  readonly json?: boolean
}

export const owner: AddCommand = (program, { stdout, signal }) =>
  clusterCommand(program, 'owner <key>')
    .summary('print the member that is responsible for a key')
    .description('Prints the name that gossip.owner(key, { role }) returns on the seed.')
    .option('--role <role>', 'the role that the application asks for')
    .option('--json', 'print JSON, with the members that would take over, in their order')
    .addHelpText('after', '\nExample:\n  grapevine-rx owner cart:17 --role worker -c orders -s 10.0.0.1:9000')
    .action(async (key: string, { role, json, ...flags }: OwnerFlags) => {
      await observe(flags, signal, (gossip, source) => {
        const [owner, ...successors] = gossip.owners(key, { role })
        if (owner === undefined) throw new Error(`no member owns "${key}": ${whyNobody(gossip, role)}`)
        const answer = { key, role: role ?? null, owner, successors, source: source.name }
        stdout.write(`${json ? JSON.stringify(answer, null, 2) : owner}\n`)
      })
    })

const whyNobody = ({ members }: Gossip, role: string | undefined): string => {
  if (role === undefined) return `each live member drains, or has the role "${toolRole}"`
  const roles = new Set([...members.values()].flatMap(({ roles }) => roles))
  if (roles.has(role)) return `each member with the role "${role}" drains, has failed or has left`
  const known = roles.size === 0 ? 'no member has roles' : `the roles are ${[...roles].sort().map(keyText).join(', ')}`
  return `none has the role "${role}"; ${known}`
}
