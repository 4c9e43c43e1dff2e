import { ShardReplica } from '../../src/entities/replicated/shards/shard-replica.js'

const write = (replica: ShardReplica, text: string, nowMs: number): void =>
  replica.apply({ written: [{ id: 'x', state: text }] }, nowMs)

/** Combines replicas as a failover does. */
const merged = (...sources: ShardReplica[]) => {
  const replica = new ShardReplica()
  const conflicts = sources.flatMap((source) => [...source.pages(100)].flatMap((page) => replica.merge(page, 100)))
  return { replica, outcome: { text: replica.entities.get('x')?.state, conflicts } }
}

/** Two sides of a partition with the same state. The second has begun a branch. */
const sides = (): { old: ShardReplica; branch: ShardReplica } => {
  const old = new ShardReplica()
  old.beginEpoch(1, 11)
  for (const nowMs of [1, 2, 3]) write(old, 'common', nowMs)
  const branch = merged(old).replica
  branch.beginEpoch(2, 22)
  return { old, branch }
}

const expectInBothOrders = ({ old, branch }: ReturnType<typeof sides>, outcome: object): void =>
  expect([merged(old, branch).outcome, merged(branch, old).outcome]).toEqual([outcome, outcome])

test.each(['old', 'branch'] as const)('a merge keeps the change that only the side "%s" has made', (side) => {
  const replicas = sides()
  write(replicas[side], 'changed', 10)
  expectInBothOrders(replicas, { text: 'changed', conflicts: [] })
})

test('a merge keeps the later change of an entity that both sides have changed, and names the entity', () => {
  const replicas = sides()
  for (const nowMs of [10, 11]) write(replicas.branch, 'more often', nowMs)
  write(replicas.old, 'later', 20)
  expectInBothOrders(replicas, { text: 'later', conflicts: ['x'] })
})

test('a merge keeps an entity that one side has evicted and created again', () => {
  const replicas = sides()
  replicas.old.apply({ evicted: ['x'] }, 10)
  write(replicas.old, 'new', 20)
  expectInBothOrders(replicas, { text: 'new', conflicts: [] })
})

test.each(['old', 'branch'] as const)(
  'an idle side does not bring back an entity that the side "%s" has deleted',
  (side) => {
    const replicas = sides()
    replicas[side].apply({ written: [{ id: 'x', state: null }] }, 10)
    expectInBothOrders(replicas, { text: null, conflicts: [] })
  },
)
