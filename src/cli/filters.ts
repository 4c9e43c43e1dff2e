import { type Command, Option } from 'commander'
import { type Json, jsonEqual } from '../core/lib/json.js'
import type { Gossip, Peer } from '../index.js'
import { memberStates, stateOf } from '../lib/words.js'
import { collect, parseAssignment } from './command.js'

/** The flags that select members. A member must fit all of them. */
export interface FilterFlags {
  readonly name?: string
  readonly role?: string
  readonly status?: string
  readonly where?: readonly string[]
}

/** Adds the filters for what stays the same while a member runs. */
export const withIdentityFilters = (command: Command): Command =>
  command
    .option('--name <pattern>', 'only members with this name; * stands for any text')
    .option('--role <role>', 'only members with this role')

/** Adds all `FilterFlags`. */
export const withFilters = (command: Command): Command =>
  withIdentityFilters(command)
    .addOption(new Option('--status <status>', 'only members with this status').choices(['alive', ...memberStates]))
    .option('--where <key=value>', 'only members with this value, as JSON or text; repeat it for several', collect)

/** Returns a test for texts. In the pattern, `*` stands for any text. */
export const matching = (pattern: string): ((text: string) => boolean) => {
  const parts = pattern.split('*').map((part) => part.replace(/\W/g, '\\$&'))
  const expression = new RegExp(`^${parts.join('.*')}$`, 's')
  return (text) => expression.test(text)
}

/** Whether the flags select a member of this node. */
export type MemberFilter = (member: Peer, gossip: Pick<Gossip, 'value'>) => boolean

/** Throws a `UsageError` for an invalid flag, so call it before the command connects. `alive` is starting, ready or draining. */
export const memberFilter = ({ name = '*', role, status, where = [] }: FilterFlags): MemberFilter => {
  const hasName = matching(name)
  const wanted = where.map(parseAssignment)
  return (member, gossip) =>
    hasName(member.name) &&
    (role === undefined || member.roles.includes(role)) &&
    (status === undefined || status === member.status || status === stateOf(member)) &&
    wanted.every(([key, value]) => {
      const actual = gossip.value(member.name, key)
      return actual !== undefined && jsonEqual(actual as Json, value)
    })
}
