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
    .summary("print a member's values")
    .description("Prints one or all of a member's values as JSON.")
    .option('--json', 'print JSON (the default)')
    .action((member: string, key: string | undefined, flags: InspectFlags) =>
      observe(flags, environment, ({ gossip }) => {
        const values = gossip.entries(findMember(gossip, member).name)
        if (key !== undefined && !values.has(key)) throw new Error(`${member} has no value for "${key}"`)
        return jsonText(key === undefined ? Object.fromEntries(values) : values.get(key))
      }),
    )

const findMember = ({ members }: Gossip, name: string, advice = ''): Peer => {
  const member = members.get(name)
  if (member !== undefined) return member
  const some = [...members.keys()].slice(0, 5)
  const more = members.size > some.length ? ` and ${members.size - some.length} more` : ''
  throw new Error(`there is no member "${name}"; known members: ${some.join(', ')}${more}${advice}`)
}

const whyUnknown =
  '. If the peer left, the seed may have forgotten it. If the peer failed long before the seed started, try a --seed that has been running longer'

export const why: AddCommand = (program, environment) =>
  clusterCommand(program, 'why <peer>')
    .summary("explain a peer's last failure")
    .description(
      'Explains why a peer was last declared failed: how long it was silent, its phi, and which nodes probed it and confirmed ' +
        'the failure. The seed reports its own evidence, even after the peer has recovered or restarted.',
    )
    .option('--json', 'print JSON')
    .action((peer: string, flags: InspectFlags) =>
      observe({ ...flags, why: peer }, environment, ({ gossip, sourceName: source, explanation = null }) => {
        const { status, since } = findMember(gossip, peer, whyUnknown)
        if (flags.json) return jsonText({ peer, status, source, explanation })
        const left = `left gracefully ${formatDuration(Date.now() - since)} ago`
        const state = { alive: 'is alive', failed: 'has failed', left }[status]
        const unexplained =
          source === peer || status === 'failed'
            ? 'Try another --seed: only a peer that was running at the time of a failure can explain it.'
            : `${source} has not seen it fail.`
        return `${peer} ${state}, according to ${source}.\n${explanation?.replaceAll('. ', '.\n') ?? unexplained}`
      }),
    )

export const sharedMap: AddCommand = (program, environment) =>
  clusterCommand(program, 'map <name> [key]')
    .summary("print a shared map's values")
    .description(
      'Prints one or all of the values in a shared map as JSON, including any that fail validation in your ' +
        'application. To change a value, use "set --map" or "delete --map".',
    )
    .option('--json', 'print JSON (the default)')
    .addHelpText('after', '\nExample:\n  grapevine-rx map flags beta -c orders -s 10.0.0.1:7820')
    .action((name: string, key: string | undefined, flags: InspectFlags) =>
      observe(flags, environment, (observer) => {
        const otherFormat = observer.explainOtherFormat(name)
        if (otherFormat !== undefined) throw new Error(otherFormat)
        if (observer.replicasOf(name).length === 0)
          throw new Error(`no live member has a shared map named "${name}"; use the name passed to createSharedMap`)
        const unsent = `did not receive shared map "${name}" from any member; try again, or use a --seed whose map is ready`
        return observer.map$(name).pipe(
          throwIfEmpty(() => new Error(unsent)),
          map((values) => {
            if (key !== undefined && !values.has(key)) throw new Error(`shared map "${name}" has no key "${key}"`)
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
    .option('--role <role>', 'only consider members with this role')
    .option('--json', 'print JSON, including the successors in failover order')
    .addHelpText('after', '\nExample:\n  grapevine-rx owner cart:17 --role worker -c orders -s 10.0.0.1:7820')
    .action((key: string, { role, json, ...flags }: InspectFlags) =>
      observe(flags, environment, ({ gossip, sourceName }) => {
        const [owner, ...successors] = gossip.owners(key, { role })
        if (owner === undefined) throw new Error(`no member owns "${key}": ${whyNobody(gossip, role)}`)
        return json ? jsonText({ key, role: role ?? null, owner, successors, source: sourceName }) : owner
      }),
    )

const whyNobody = ({ members }: Gossip, role: string | undefined): string => {
  if (role === undefined)
    return `every live member is starting, draining or standing down, or has the role "${toolRole}"`
  const roles = new Set([...members.values()].flatMap(({ roles }) => roles))
  if (roles.has(role))
    return `every member with the role "${role}" is starting, draining or standing down, or has failed or left`
  const known = roles.size === 0 ? 'no member has roles' : `the roles are ${[...roles].sort().map(keyText).join(', ')}`
  return `no member has the role "${role}"; ${known}`
}
