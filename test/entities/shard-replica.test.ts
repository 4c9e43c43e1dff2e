import { ShardReplica } from '../../src/entities/replicated/shards/shard-replica.js'

const write = (copy: ShardReplica, text: string, nowMs: number): void =>
  copy.apply({ written: [{ id: 'x', state: text }] }, nowMs)

/** Combines copies as a takeover does. */
const merged = (...sources: ShardReplica[]) => {
  const copy = new ShardReplica()
  const conflicts = sources.flatMap((source) => [...source.pages(100)].flatMap((page) => copy.merge(page, 100)))
  return { copy, outcome: { text: copy.entities.get('x')?.state, conflicts } }
}

/** Two sides of a partition with the same state. The second has begun a branch. */
const sides = (): { old: ShardReplica; branch: ShardReplica } => {
  const old = new ShardReplica()
  old.beginEpoch(1, 11)
  for (const nowMs of [1, 2, 3]) write(old, 'common', nowMs)
  const branch = merged(old).copy
  branch.beginEpoch(2, 22)
  return { old, branch }
}

const expectInBothOrders = ({ old, branch }: ReturnType<typeof sides>, outcome: object): void =>
  expect([merged(old, branch).outcome, merged(branch, old).outcome]).toEqual([outcome, outcome])

test.each(['old', 'branch'] as const)('a merge keeps the change that only the side "%s" has made', (side) => {
  const copies = sides()
  write(copies[side], 'changed', 10)
  expectInBothOrders(copies, { text: 'changed', conflicts: [] })
})

test('a merge keeps the later change of an entity that both sides have changed, and names the entity', () => {
  const copies = sides()
  for (const nowMs of [10, 11]) write(copies.branch, 'more often', nowMs)
  write(copies.old, 'later', 20)
  expectInBothOrders(copies, { text: 'later', conflicts: ['x'] })
})

test('a merge keeps an entity that one side has evicted and created again', () => {
  const copies = sides()
  copies.old.apply({ evicted: ['x'] }, 10)
  write(copies.old, 'new', 20)
  expectInBothOrders(copies, { text: 'new', conflicts: [] })
})

test.each(['old', 'branch'] as const)(
  'an idle side does not bring back an entity that the side "%s" has deleted',
  (side) => {
    const copies = sides()
    copies[side].apply({ written: [{ id: 'x', state: null }] }, 10)
    expectInBothOrders(copies, { text: null, conflicts: [] })
  },
)
