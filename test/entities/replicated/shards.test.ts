import { of } from 'rxjs'
import { done, fullBatchLength, inDoubt, refused } from '../../../src/entities/cluster/rpcs.js'
import { ReplicaBuilder } from '../../../src/entities/replicated/shards/replica-builder.js'
import { ShardReplica } from '../../../src/entities/replicated/shards/shard-replica.js'
import { sweepOf } from '../../../src/entities/replicated/shards/sweep.js'
import { encodeCall } from '../../../src/entities/runtime/commands.js'
import { a, b, c, d, ShardNetwork, valuesOf } from './shard-network.js'

const write = (replica: ShardReplica, state: string | null, nowMs: number, id = 'x'): void =>
  replica.apply({ written: [{ id, state }] }, nowMs)

describe('an acceptor', () => {
  const acceptor = (process: string) => {
    const shard = ShardNetwork.serving().shard(process)
    const { epoch, branch } = shard.head!
    const prepare = (offset: number) => shard.prepare({ shard: 0, epoch: epoch + offset, replicaSet: [] })
    const configAt = (offset: number) => ({ ...shard.config!, epoch: epoch + offset })
    return { shard, epoch, branch, prepare, configAt }
  }

  test('promises only a higher epoch, and then stops serving', () => {
    const { shard, epoch, prepare } = acceptor(a)
    expect(prepare(0)).toMatchObject({ response: { kind: 'preempted', epoch } })
    expect(shard.owner).toBeDefined()
    expect(prepare(1)).toMatchObject({ response: { vote: { config: { epoch }, head: { epoch, version: 1 } } } })
    expect(shard.owner).toBeUndefined()
  })

  test.each([0, 2])('refuses each RPC of an epoch that it has not promised last: +%i', (offset) => {
    const { shard, branch, prepare, configAt } = acceptor(b)
    prepare(1)
    const config = configAt(offset)
    expect(shard.append({ ...config, version: 2, change: {} })).toBe(refused)
    expect(valuesOf(shard.install$({ config, branch, sources: [] }))).toEqual([refused])
    expect([shard.accept(config), shard.serve(config)]).toEqual([refused, refused])
    expect(() => shard.page(config, 'd')).toThrow('another failover')
  })

  test('refuses a change that is repeated, follows a gap, or has a patch that does not fit', () => {
    const { shard, epoch } = acceptor(b)
    const append = (version: number, change = {}) => shard.append({ shard: 0, epoch, version, change })
    const written = [{ id: 'x', state: { parts: ['2'], digest: 'wrong' } }]
    expect([append(1), append(3), append(2, { written }), append(2)]).toEqual([refused, refused, refused, done])
  })

  test('learns no older configuration, and none that would drop the replica of another branch', () => {
    const { shard, branch, configAt } = acceptor(b)
    const learn = (offset: number, other: number) => shard.learn({ config: configAt(offset), branch: other })
    expect([learn(-1, branch), learn(1, -1), learn(1, branch), learn(0, branch)]).toEqual([
      refused,
      refused,
      done,
      refused,
    ])
  })

  test('takes part in no failover after it has closed', () => {
    const { shard, branch, prepare, configAt } = acceptor(a)
    const config = configAt(0)
    shard.close()
    expect([
      prepare(1),
      shard.serve(config),
      shard.hold(shard.replica!, { config, branch, sources: [] }),
      shard.owner,
    ]).toEqual([refused, refused, refused, undefined])
  })

  test('begins with the first page for each reader and epoch', () => {
    const { shard, prepare, configAt } = acceptor(b)
    const read = (offset: number, reader: string): number => shard.page(configAt(offset), reader).entities.length
    expect([read(0, 'd'), read(0, 'd'), read(0, 'e')]).toEqual([1, 0, 1])
    prepare(1)
    expect(read(1, 'd')).toBe(1)
  })

  test('without a configuration names the voters of its earlier promises', () => {
    const shard = new ShardNetwork().shard(a)
    shard.prepare({ shard: 0, epoch: 1, replicaSet: [d] })
    expect(shard.prepare({ shard: 0, epoch: 2, replicaSet: [c] })).toMatchObject({
      response: { vote: { mayKnowMore: ['d'] } },
    })
  })

  test.each([
    [{}, false],
    [{ branch: undefined }, false],
    [{ branch: -1 }, true],
    [{ epoch: 2 ** 50 }, true],
  ])('that serves resigns for the catch-up request %o: %s', (request, resigns) => {
    const { shard, epoch, branch } = acceptor(a)
    const answer = shard.catchUp({ shard: 0, epoch, branch, ...request })
    expect([answer === refused, shard.owner === undefined, shard.mustAskAll]).toEqual([resigns, resigns, resigns])
  })
})

describe('an owner', () => {
  test.each([true, false])(
    'shows a change, a read or a list only if the backup acknowledges it: %s',
    (acknowledges) => {
      const network = ShardNetwork.serving()
      const owner = network.shard(a).owner!
      const watched = valuesOf(owner.watch$('x'))
      network.delays = 'append'
      const answers = network.add(a, '2')
      const lists = [watched, valuesOf(owner.watch$('x')), valuesOf(owner.ids$('')), answers]
      expect(lists.map(({ length }) => length)).toEqual([1, 0, 0, 0])
      if (!acknowledges) network.view.live = [a]
      network.deliver()
      expect(lists.map(({ length }) => length)).toEqual(acknowledges ? [2, 1, 1, 1] : [1, 0, 0, 1])
      expect([...answers, ...network.add(a, '3')].map(({ kind }) => kind)).toEqual(
        acknowledges ? ['done', 'done'] : ['inDoubt', 'refused'],
      )
    },
  )

  test('applies neither a retry nor an older batch, also after a failover', () => {
    const network = ShardNetwork.serving()
    const answers = network.add(a, '2', { number: 2 })
    network.failOver([c, d])
    expect([network.add(c, '2', { number: 2 }), network.add(c, '1', { number: 1 }), network.stateOn(c)]).toEqual([
      answers,
      [inDoubt],
      '12',
    ])
  })

  test('without waitForBackup waits only while the backup is a full batch behind', () => {
    const network = ShardNetwork.serving({ waitForBackup: false })
    for (const id of ['large', 'also large']) {
      network.delays = 'append'
      expect([network.add(a, 'x'.repeat(fullBatchLength), { id }).length, network.add(a, '2').length]).toEqual([1, 0])
      network.deliver()
    }
  })

  test('passes on a change that only it has, instead of the older replica of the backup', () => {
    const network = ShardNetwork.serving({ waitForBackup: false })
    network.delays = 'append'
    network.add(a, '2')
    network.failOver([b, c])
    expect([network.stateOn(b), network.stateOn(c)]).toEqual(['12', '12'])
  })

  test('counts a command without a change as a use, but not a read', () => {
    const network = ShardNetwork.serving({ idleMs: 1000 })
    network.add(a, '1', { id: 'used' })
    network.cluster.advanceBy(900)
    network.add(a, '', { id: 'used' })
    network.shard(a).owner!.watch$('x').subscribe().unsubscribe()
    network.cluster.advanceBy(200)
    expect([...network.shard(b).replica!.entities.keys()]).toEqual(['used'])
  })

  test('ends a turn at the next entity when its change is full, and at any command after 1 MiB of states', () => {
    const countOf = (ids: string[]): number => {
      const calls = ids.map((id, i) =>
        encodeCall({ id, name: 'add', input: i === 0 ? 'x'.repeat(fullBatchLength) : '', mayExceedEventLimit: false }),
      )
      let results = '[]'
      ShardNetwork.serving()
        .shard(a)
        .owner!.run({ shard: 0, caller: b, number: 1, calls }, (answer) => {
          if (answer.kind === 'done') results = answer.response.results
        })
      return (JSON.parse(results) as unknown[]).length
    }
    expect([countOf(['x', 'x', 'y', 'x']), countOf(Array<string>(20).fill('x'))]).toEqual([2, 16])
  })
})

describe('a sweep', () => {
  const replica = new ShardReplica()
  const written = [
    { id: 'idle', state: '1' },
    { id: 'watched', state: '1' },
    { id: 'timed', state: '1', timers: { add: 1 } },
    { id: 'deleted', state: null },
  ]
  replica.apply({ written, deduplicationRecord: { caller: a, number: 1, results: '[]' } }, 0)
  const sweep = (nowMs: number, idleMs: number, missing: string[] = [], of = replica) =>
    sweepOf(of, (id) => id === 'watched', { idleMs, scheduler: { now: () => nowMs }, placement: { missing } } as never)

  test('evicts idle entities that have neither a subscriber nor a timer', () => {
    expect([sweep(99, 100), sweep(100, 100)]).toEqual([
      undefined,
      { evicted: ['idle', 'deleted'], used: ['watched', 'timed'], expiredCallers: [] },
    ])
  })

  test('keeps tombstones and deduplication records for ten minutes', () => {
    expect([sweep(599_999, Infinity), sweep(600_000, Infinity)]).toEqual([
      undefined,
      { evicted: ['deleted'], used: [], expiredCallers: [a] },
    ])
  })

  test('keeps tombstones while a member is missing', () => {
    expect(sweep(600_000, 100, ['b'])?.evicted).toEqual(['idle'])
  })

  test('evicts at most 200 entities at a time, the least recently used first', () => {
    const large = new ShardReplica()
    for (let i = 0; i < 202; i++) write(large, '1', 0, `${i}`)
    large.apply({ used: ['0'] }, 50)
    expect(sweep(100, 100, [], large)?.evicted).toHaveLength(200)
  })
})

describe('a replica', () => {
  test.each([
    [201, 1, [200, 1]],
    [3, 64 * 1024, [2, 1]],
  ])('splits %i entities of %i characters into pages', (count, length, sizes) => {
    const replica = new ShardReplica()
    for (let i = 0; i < count; i++) write(replica, 'x'.repeat(length), 0, `${i}`)
    expect([...replica.pages(0)].map(({ entities }) => entities.length)).toEqual(sizes)
  })

  test('lists each existing id once, in sorted pages', () => {
    const replica = new ShardReplica()
    for (const letter of 'dcab') write(replica, letter === 'b' ? null : '1', 0, letter.repeat(256 * 1024))
    const first = replica.idsAfter('')
    const pages = [first, replica.idsAfter(first.ids.at(-1)!)]
    expect(pages.map(({ ids, hasMore }) => `${ids.map((id) => id[0]).join()} ${hasMore}`)).toEqual([
      'a,c true',
      'd false',
    ])
  })

  test('keeps no trace of a tombstone, a timer or a caller that is gone', () => {
    const replica = new ShardReplica()
    replica.apply(
      { written: [{ id: 'x', state: null }], deduplicationRecord: { caller: a, number: 1, results: '' } },
      0,
    )
    replica.apply({ written: [{ id: 'x', state: '1', timers: { add: 1 } }] }, 0)
    expect([replica.tombstones.size, replica.scheduled.size]).toEqual([0, 1])
    replica.apply({ evicted: ['x'] }, 0)
    expect([replica.scheduled.size, replica.isEmpty]).toEqual([0, false])
    replica.apply({ expiredCallers: [a] }, 0)
    expect(replica.isEmpty).toBe(true)
  })
})

describe('a merge of equal ranks', () => {
  const merged = (...replicas: ShardReplica[]) => {
    const conflicts: string[] = []
    const context = { scheduler: { now: () => 100 }, losses: { noteConflict: (id: string) => conflicts.push(id) } }
    const sources = replicas.map((one) => ({ rank: 0, page$: (index: number) => of([...one.pages(100)][index]!) }))
    const replica = valuesOf(
      new ReplicaBuilder({ branch: 22, epoch: 2, version: 0 }, sources, context as never).build$(),
    )[0]!
    const number = replica.deduplicationRecords.get(a)?.deduplicationRecord.number
    return { replica, outcome: { state: replica.entities.get('x')?.record.state, conflicts, number } }
  }

  /** Two sides of a partition with the same state. The second has begun a branch. */
  const split = () => {
    const old = new ShardReplica()
    old.beginEpoch(1, 11)
    for (const nowMs of [1, 2, 3]) write(old, 'common', nowMs)
    return { old, branch: merged(old).replica }
  }

  const expectInBothOrders = ({ old, branch }: ReturnType<typeof split>, outcome: object): void =>
    expect([merged(old, branch).outcome, merged(branch, old).outcome]).toEqual([outcome, outcome])

  describe.each(['old', 'branch'] as const)('keeps what only the side "%s" has written', (side) => {
    test.each(['changed', null])('%s', (state) => {
      const sides = split()
      for (const one of ['first', state]) write(sides[side], one, 10)
      sides[side === 'old' ? 'branch' : 'old'].apply({ written: [{ id: 'x', timers: { add: 1 } }] }, 20)
      expectInBothOrders(sides, { state, conflicts: [] })
    })
  })

  test('keeps the later change of an entity that both sides have changed, and names the entity', () => {
    const sides = split()
    for (const nowMs of [10, 11]) write(sides.branch, 'more often', nowMs)
    write(sides.old, 'later', 20)
    expectInBothOrders(sides, { state: 'later', conflicts: ['x'] })
  })

  test('keeps an entity that one side has evicted, and created again in a later epoch', () => {
    const sides = split()
    sides.old.apply({ evicted: ['x'] }, 10)
    sides.old.beginEpoch(3, 11)
    write(sides.old, 'new', 20)
    expectInBothOrders(sides, { state: 'new', conflicts: [] })
  })

  test('keeps the later batch of each caller', () => {
    const sides = split()
    sides.old.apply({ deduplicationRecord: { caller: a, number: 2, results: '' } }, 10)
    sides.branch.apply({ deduplicationRecord: { caller: a, number: 1, results: '' } }, 20)
    expectInBothOrders(sides, { state: 'common', conflicts: [], number: 2 })
  })
})

test('reports name each shard whose branch has changed, and the first 100 conflicts, once', () => {
  const network = new ShardNetwork()
  const { losses } = network.contextOf(a)
  for (const shard of [10, 2, 3]) for (const branch of [3, shard]) losses.noteBranch(shard, branch)
  for (let i = 0; i < 102; i++) losses.noteConflict(`${i}`)
  losses.flush()
  expect(network.reports).toMatch(/^entities-lost: the shards 2, 10 may.*\nentities-conflict.*"99" and 2 more.*$/)
})
