import * as t from 'io-ts'

const Shards = t.record(t.string, t.type({ owned: t.number, backedUp: t.number, withoutBackup: t.number }))

/** For each type of entity: the shards that a member owns, those that it backs up, and those of its own that have no backup. */
export type Shards = t.TypeOf<typeof Shards>

/** The dashboard imports `Shards`, and is compiled without the types of Node that `Gossip` needs. */
interface NodeLike {
  namespace(name: string): { value(member: string, key: string): unknown }
}

/** What `grapevine-rx/entities` publishes on a member. */
export const shardsOf = (gossip: NodeLike, member: string): Shards => {
  const shards = gossip.namespace('entities').value(member, 'shards')
  return Shards.is(shards) ? shards : {}
}
