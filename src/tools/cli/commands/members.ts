import { type Command, Option } from 'commander'
import { filter, map, merge, type Observable } from 'rxjs'
import { formatAddress, parseAddress } from '../../../lib/pure/address.js'
import { formatDuration } from '../../../lib/pure/clock.js'
import { type Json, jsonEqual } from '../../../lib/pure/json.js'
import { type Emit, handle } from '../../../lib/pure/operators.js'
import { generationStartMs } from '../../../gossip/core/state/generation.js'
import type { Gossip, MembershipEvent, Peer, UnknownValues, Update } from '../../../gossip/index.js'
import { describeState, memberStates, stateOf } from '../../../features/common/words.js'
import { clusterCommand, type ClusterFlags, observe, warnOfSilence } from '../cluster.js'
import { type AddCommand, collect, parseTypedAssignment } from '../command.js'
import { jsonText, keyText, lineOf, type TextTable, tableOf, valueText } from '../text.js'

type MembersFlags = ClusterFlags & FilterFlags

export const members: AddCommand = (program, environment) =>
  withFilters(clusterCommand(program, 'members'))
    .summary('print the members')
    .description(
      'Prints the members of a running cluster as the seed sees them. The command does not join the cluster, so applications never see it.',
    )
    .option('--values', "include each member's values")
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      `\nExample:\n  grapevine-rx members -c orders -s 10.0.0.1:7820 --role worker --status alive --json | jq -r '.[].address'`,
    )
    .action((flags: MembersFlags & { readonly values?: boolean }) => {
      const isSelected = memberFilter(flags)
      return observe(flags, environment, ({ gossip }) => {
        const list = membersOf(gossip, isSelected)
        if (flags.json) return jsonText(list)
        return tableOf(list, { ...memberColumns, ...(flags.values && valuesColumn) }).join('\n')
      })
    })

export const watch: AddCommand = (program, environment) =>
  withIdentityFilters(clusterCommand(program, 'watch [keys...]'))
    .summary('print updates and membership changes as they happen')
    .description(
      'Prints updates and membership changes until Ctrl-C, polling once per second. Pass keys to see ' +
        'only their updates; * is a wildcard.',
    )
    .option('--json', 'print one JSON object per line')
    .addHelpText('after', `\nExample:\n  grapevine-rx watch load 'queue:*' --role worker -c orders -s 10.0.0.1:7820`)
    .action((keys: readonly string[], flags: MembersFlags) => {
      const isSelected = memberFilter(flags)
      const keyTests = keys.map(matching)
      return observe(flags, environment, (observer) => {
        const { gossip, sourceName } = observer
        const { length } = membersOf(gossip, isSelected)
        environment.stderr.write(`watching ${length} member${length === 1 ? '' : 's'} through ${sourceName}\n`)
        warnOfSilence(observer, environment)
        return selectedEvents$(gossip, isSelected).pipe(
          filter((event) => keys.length === 0 || ('key' in event && keyTests.some((test) => test(event.key)))),
          map((event) => (flags.json ? valueText({ ...event, ...noEvidence }) : lineOf(event))),
        )
      })
    })

/** Omits the failure evidence, which observers don't collect. The `why` command fetches it from a member instead. */
const noEvidence = { phi: undefined, silentForMs: undefined, evidence: undefined }

type WatchedEvent = Update<UnknownValues> | MembershipEvent

function selectedEvents$(gossip: Gossip, isSelected: MemberFilter): Observable<WatchedEvent> {
  // Keep our own member list. We need a member's details to filter its `forgotten` event, but `gossip.members` has
  // already dropped the member by then.
  const members = new Map(gossip.members)
  const changes$ = gossip.updates$.pipe(filter(({ isInitial }) => !isInitial))
  return merge(changes$, gossip.membership$).pipe(
    handle((event, emit: Emit<WatchedEvent>) => {
      if (!('key' in event)) for (const [name, member] of gossip.members) members.set(name, member)
      const member = members.get(event.peer)
      if (event.kind === 'forgotten') members.delete(event.peer)
      if (member !== undefined && isSelected(member, gossip)) emit(event)
    }),
  )
}

/** Flags for filtering members. A member must match all of them. */
export interface FilterFlags {
  readonly name?: string
  readonly role?: string
  readonly status?: string
  readonly where?: readonly string[]
}

const withIdentityFilters = (command: Command): Command =>
  command
    .option('--name <pattern>', 'only members with this name; * is a wildcard')
    .option('--role <role>', 'only members with this role')

export const withFilters = (command: Command): Command =>
  withIdentityFilters(command)
    .addOption(new Option('--status <status>', 'only members with this status').choices(['alive', ...memberStates]))
    .option('--where <key=value>', 'only members with this value, as JSON or text (repeatable)', collect)

/** Compiles a pattern with `*` wildcards into a predicate. */
const matching = (pattern: string): ((text: string) => boolean) => {
  const parts = pattern.split('*').map((part) => RegExp.escape(part))
  const expression = new RegExp(`^${parts.join('.*')}$`, 's')
  return (text) => expression.test(text)
}

type MemberFilter = (member: Peer, gossip: Pick<Gossip, 'value'>) => boolean

/**
 * Builds a filter from the flags. Call it before connecting, since it can throw a `UsageError`. The `alive` status
 * matches every live member, whether or not it's ready.
 */
export const memberFilter = ({ name = '*', role, status, where = [] }: FilterFlags): MemberFilter => {
  const hasName = matching(name)
  const wanted = where.map(parseTypedAssignment)
  return (member, gossip) =>
    hasName(member.name) &&
    (role === undefined || member.roles.includes(role)) &&
    (status === undefined || status === member.status || status === stateOf(member)) &&
    wanted.every(({ key, value }) => {
      const actual = gossip.value(member.name, key)
      return actual !== undefined && jsonEqual(actual as Json, value)
    })
}

/** A member as printed by the CLI. Derived from `Peer`, so the compiler complains if we overlook a new field. */
export interface Member extends Omit<
  Required<Peer>,
  'address' | 'generation' | 'since' | 'isAlsoStarting' | 'standDowns' | 'lastFailure'
> {
  readonly standDowns?: Peer['standDowns']
  /** `host:port` */
  readonly address: string
  /** Stops counting when the member fails or leaves. */
  readonly uptimeMs: number
  readonly values: UnknownValues
}

export const membersOf = (gossip: Gossip, isSelected: MemberFilter): Member[] =>
  [...gossip.members.values()]
    .filter((member) => isSelected(member, gossip))
    .map(({ name, address, zone, status, isReady, isDraining, standDowns, roles, since, generation }) => ({
      name,
      address: formatAddress(address),
      zone,
      status,
      isReady,
      isDraining,
      standDowns,
      roles,
      uptimeMs: Math.max(0, (status === 'alive' ? Date.now() : since) - generationStartMs(generation)),
      values: Object.fromEntries(gossip.entries(name)),
    }))

export const memberColumns = {
  NAME: ({ name }) => name,
  ADDRESS: ({ address }) => address,
  /** Blank for the default zone, because that would only repeat the address. */
  ZONE: ({ address, zone }) => (parseAddress(address)?.host === zone ? undefined : keyText(zone)),
  STATUS: describeState,
  ROLES: ({ roles }) => roles.map(keyText).join(','),
  UPTIME: ({ uptimeMs }) => formatDuration(uptimeMs),
} satisfies TextTable<Member>

export const valuesColumn: TextTable<Member> = {
  VALUES: ({ values }) =>
    Object.entries(values)
      .map(([key, value]) => `${keyText(key)}=${valueText(value)}`)
      .sort()
      .join(' '),
}
