import { debounceTime, filter, merge, type Observable, startWith, takeUntil } from 'rxjs'
import { generationStartMs } from '../../core/state/generation.js'
import { formatAddress } from '../../core/lib/address.js'
import { formatDuration } from '../../core/lib/clock.js'
import type { Gossip, MembershipEvent, Peer, UnknownValues, Update } from '../../index.js'
import { stateOf } from '../../lib/words.js'
import { clusterCommand, type ClusterFlags, observe, replyTimeoutMs } from '../cluster.js'
import { type AddCommand, whenAborted } from '../command.js'
import {
  type FilterFlags,
  matching,
  type MemberFilter,
  memberFilter,
  withFilters,
  withIdentityFilters,
} from '../filters.js'
import { keyText, lineOf, type Table, tableOf, valueText } from '../text.js'

type Flags = ClusterFlags & { readonly json?: boolean }

export const members: AddCommand = (program, { stdout, signal }) =>
  withFilters(clusterCommand(program, 'members'))
    .summary('print the members')
    .description(
      'Prints the members of a running cluster as the seed sees them. The command does not join the cluster: no application sees it.',
    )
    .option('--values', 'print the values of each member, too')
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      `\nExample:\n  grapevine-rx members -c orders -s 10.0.0.1:9000 --role worker --status alive --json | jq -r '.[].address'`,
    )
    .action(async ({ values = false, ...flags }: Flags & FilterFlags & { readonly values?: boolean }) => {
      const isSelected = memberFilter(flags)
      await observe(flags, signal, (gossip) => {
        const list = membersOf(gossip, isSelected, Date.now())
        const lines = flags.json
          ? [JSON.stringify(list, null, 2)]
          : tableOf(list, { ...memberColumns, ...(values && valuesColumn) })
        stdout.write(`${lines.join('\n')}\n`)
      })
    })

export const watch: AddCommand = (program, { stdout, stderr, signal }) =>
  withIdentityFilters(clusterCommand(program, 'watch [keys...]'))
    .summary('print updates and membership changes as they happen')
    .description(
      'Prints updates and membership changes of a running cluster until Ctrl-C. It asks once a second. With keys, it prints ' +
        'only their updates; * stands for any text.',
    )
    .option('--json', 'print one JSON object per line')
    .addHelpText('after', `\nExample:\n  grapevine-rx watch load 'queue:*' --role worker -c orders -s 10.0.0.1:9000`)
    .action(async (keys: readonly string[], flags: Flags & FilterFlags) => {
      const isSelected = memberFilter(flags)
      const keyTests = keys.map(matching)
      await observe(flags, signal, async (gossip, source) => {
        const events$ = selectedEvents(gossip, isSelected).pipe(
          filter((event) => keys.length === 0 || ('key' in event && keyTests.some((test) => test(event.key)))),
        )
        const { length } = membersOf(gossip, isSelected, Date.now())
        stderr.write(`watching ${length} member${length === 1 ? '' : 's'} through ${source.name}\n`)
        source.replies$
          .pipe(startWith(undefined), debounceTime(replyTimeoutMs), takeUntil(whenAborted(signal)))
          .subscribe(() => void stderr.write('no node answers; still trying\n'))
        await events$.pipe(takeUntil(whenAborted(signal))).forEach((event) => {
          // An observer has no evidence of its own for a failure: `why` asks for it.
          const json = { ...event, phi: undefined, silentForMs: undefined, evidence: undefined }
          stdout.write(`${flags.json ? JSON.stringify(json) : lineOf(event, new Date())}\n`)
        })
      })
    })

/** The updates and membership changes of the selected members. */
function selectedEvents(gossip: Gossip, isSelected: MemberFilter): Observable<Update<UnknownValues> | MembershipEvent> {
  // It keeps a member until its event `forgotten` has passed; `gossip.members` drops it before.
  const members = new Map(gossip.members)
  return merge(gossip.updates$, gossip.membership$).pipe(
    filter((event) => {
      if (!('key' in event)) for (const [name, member] of gossip.members) members.set(name, member)
      const member = members.get(event.peer)
      if (event.kind === 'forgotten') members.delete(event.peer)
      return member !== undefined && isSelected(member, gossip)
    }),
  )
}

export const get: AddCommand = (program, { stdout, signal }) =>
  clusterCommand(program, 'get <member> [key]')
    .summary('print the values of a member')
    .description('Prints one value of a member, or all its values, as JSON.')
    .option('--json', 'print JSON, which is the default')
    .action(async (member: string, key: string | undefined, flags: Flags) => {
      await observe(flags, signal, (gossip) => {
        const values = gossip.entries(findMember(gossip, member).name)
        if (key !== undefined && !values.has(key)) throw new Error(`${member} has published no "${key}"`)
        const found = key === undefined ? Object.fromEntries(values) : values.get(key)
        stdout.write(`${JSON.stringify(found, null, 2)}\n`)
      })
    })

const whyUnknown =
  '. A node soon forgets a peer that left, and knows none that failed long before its own start: name an older --seed'

export const why: AddCommand = (program, { stdout, signal }) =>
  clusterCommand(program, 'why <peer>')
    .summary('explain the last failure of a peer')
    .description(
      'Explains the last failure of a peer: how long it was silent, its phi, and which nodes probed it and confirmed ' +
        'the failure. The seed answers with its own evidence, also after the peer has recovered or restarted.',
    )
    .option('--json', 'print JSON')
    .action(async (peer: string, flags: Flags) => {
      await observe({ ...flags, why: peer }, signal, (gossip, { name: source, explanation = null }) => {
        const { status, since } = findMember(gossip, peer, whyUnknown)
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
    })

export type Member = ReturnType<typeof membersOf>[number]

/** The selected members as the commands print them. */
export const membersOf = (gossip: Gossip, isSelected: MemberFilter, nowMs: number) =>
  [...gossip.members.values()]
    .filter((member) => isSelected(member, gossip))
    .map(({ name, address, status, isReady, isDraining, roles, since, generation }) => ({
      name,
      address: formatAddress(address),
      status,
      isReady,
      isDraining,
      roles,
      /** Until now, or until the member failed or left. */
      uptimeMs: Math.max(0, (status === 'alive' ? nowMs : since) - generationStartMs(generation)),
      values: Object.fromEntries(gossip.entries(name)),
    }))

export const memberColumns = {
  NAME: ({ name }) => name,
  ADDRESS: ({ address }) => address,
  STATUS: stateOf,
  ROLES: ({ roles }) => roles.map(keyText).join(','),
  UPTIME: ({ uptimeMs }) => formatDuration(uptimeMs),
} satisfies Table<Member>

export const valuesColumn: Table<Member> = {
  VALUES: ({ values }) =>
    Object.entries(values)
      .map(([key, value]) => `${keyText(key)}=${valueText(value)}`)
      .sort()
      .join(' '),
}

/** Throws an error that names some members if none has this name. */
const findMember = ({ members }: Gossip, name: string, advice = ''): Peer => {
  const member = members.get(name)
  if (member !== undefined) return member
  const some = [...members.keys()].slice(0, 5)
  const more = members.size > some.length ? ` and ${members.size - some.length} more` : ''
  throw new Error(`there is no member "${name}"; there are ${some.join(', ')}${more}${advice}`)
}
