import { map, throwIfEmpty } from 'rxjs'
import { toolRole } from '../../../gossip/node/values/members.js'
import { formatDuration } from '../../../lib/pure/clock.js'
import type { Gossip, Peer } from '../../../gossip/index.js'
import { clusterCommand, type ClusterFlags, observe } from '../cluster.js'
import type { AddCommand } from '../command.js'
import { jsonText, keyText } from '../text.js'

type InspectFlags = ClusterFlags & { readonly role?: string }

export const get: AddCommand = (program, environment) =>
  clusterCommand(program, 'get <member> [key]')
    .summary('print the values of a member')
    .description('Prints one value of a member, or all its values, as JSON.')
    .option('--json', 'print JSON, which is the default')
    .action((member: string, key: string | undefined, flags: InspectFlags) =>
      observe(flags, environment, ({ gossip }) => {
        const values = gossip.entries(findMember(gossip, member).name)
        if (key !== undefined && !values.has(key)) throw new Error(`${member} has published no "${key}"`)
        return jsonText(key === undefined ? Object.fromEntries(values) : values.get(key))
      }),
    )

const findMember = ({ members }: Gossip, name: string, advice = ''): Peer => {
  const member = members.get(name)
  if (member !== undefined) return member
  const some = [...members.keys()].slice(0, 5)
  const more = members.size > some.length ? ` and ${members.size - some.length} more` : ''
  throw new Error(`there is no member "${name}"; there are ${some.join(', ')}${more}${advice}`)
}

const whyUnknown =
  '. A node soon forgets a peer that left, and knows none that failed long before its own start: name an older --seed'

export const why: AddCommand = (program, environment) =>
  clusterCommand(program, 'why <peer>')
    .summary('explain the last failure of a peer')
    .description(
      'Explains the last failure of a peer: how long it was silent, its phi, and which nodes probed it and confirmed ' +
        'the failure. The seed answers with its own evidence, also after the peer has recovered or restarted.',
    )
    .option('--json', 'print JSON')
    .action((peer: string, flags: InspectFlags) =>
      observe({ ...flags, why: peer }, environment, ({ gossip, sourceName: source, explanation = null }) => {
        const { status, since } = findMember(gossip, peer, whyUnknown)
        if (flags.json) return jsonText({ peer, status, source, explanation })
        const left = `left ${formatDuration(Date.now() - since)} ago, which is no failure`
        const state = { alive: 'is alive', failed: 'has failed', left }[status]
        const unexplained =
          source === peer || status === 'failed'
            ? 'Name another --seed: only a peer that was running at the time of a failure can explain it.'
            : `${source} has seen no failure of it.`
        return `${peer} ${state}, says ${source}.\n${explanation?.replaceAll('. ', '.\n') ?? unexplained}`
      }),
    )

export const sharedMap: AddCommand = (program, environment) =>
  clusterCommand(program, 'map <name> [key]')
    .summary('print the values of a shared map')
    .description(
      'Prints one value of a shared map, or all its values, as JSON. It also prints values that the schema of the ' +
        'application hides. To change a value, use "set --map" or "delete --map".',
    )
    .option('--json', 'print JSON, which is the default')
    .addHelpText('after', '\nExample:\n  grapevine-rx map flags beta -c orders -s 10.0.0.1:7820')
    .action((name: string, key: string | undefined, flags: InspectFlags) =>
      observe(flags, environment, (observer) => {
        const otherFormat = observer.explainOtherFormat(name)
        if (otherFormat !== undefined) throw new Error(otherFormat)
        if (observer.replicasOf(name).length === 0)
          throw new Error(`no live member has a shared map "${name}"; use the name that createSharedMap gets`)
        const unsent = `no member has sent the shared map "${name}"; try again, or name a --seed whose map is ready`
        return observer.map$(name).pipe(
          throwIfEmpty(() => new Error(unsent)),
          map((values) => {
            if (key !== undefined && !values.has(key)) throw new Error(`the shared map "${name}" has no "${key}"`)
            const sorted = [...values].sort(([one], [other]) => (one < other ? -1 : 1))
            return jsonText(key === undefined ? Object.fromEntries(sorted) : values.get(key))
          }),
        )
      }),
    )

export const owner: AddCommand = (program, environment) =>
  clusterCommand(program, 'owner <key>')
    .summary('print the member that is responsible for a key')
    .description('Prints the name that gossip.owner(key, { role }) returns on the seed.')
    .option('--role <role>', 'the role that the application asks for')
    .option('--json', 'print JSON, with the members that would take over, in their order')
    .addHelpText('after', '\nExample:\n  grapevine-rx owner cart:17 --role worker -c orders -s 10.0.0.1:7820')
    .action((key: string, { role, json, ...flags }: InspectFlags) =>
      observe(flags, environment, ({ gossip, sourceName }) => {
        const [owner, ...successors] = gossip.owners(key, { role })
        if (owner === undefined) throw new Error(`no member owns "${key}": ${whyNobody(gossip, role)}`)
        return json ? jsonText({ key, role: role ?? null, owner, successors, source: sourceName }) : owner
      }),
    )

const whyNobody = ({ members }: Gossip, role: string | undefined): string => {
  if (role === undefined) return `each live member drains, or has the role "${toolRole}"`
  const roles = new Set([...members.values()].flatMap(({ roles }) => roles))
  if (roles.has(role)) return `each member with the role "${role}" drains, has failed or has left`
  const known = roles.size === 0 ? 'no member has roles' : `the roles are ${[...roles].sort().map(keyText).join(', ')}`
  return `none has the role "${role}"; ${known}`
}
