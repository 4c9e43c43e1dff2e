import { ConfigError, LifecycleError } from 'grapevine-rx'
import { createEntities, Refusal } from 'grapevine-rx/entities'
import { memoryStore, SimulatedCluster, withCluster } from 'grapevine-rx/testing'
import { z } from 'zod'
import { CounterFleet, ids } from './counter-fleet.js'

test('the commands of one node keep their order, and all nodes continue the same state', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  expect(await fleet.settle([1, 10, 100].map((by) => fleet.on('a').dispatch('x', 'add', by)))).toEqual([1, 11, 111])
  expect(await fleet.settle([fleet.on('c').dispatch('x', 'add', 1000)])).toEqual([1111])
  expect(fleet.problems).toEqual([])
})

test('a lone node commits alone', async () => {
  const fleet = new CounterFleet(['a'])
  expect([await fleet.addToAll('a'), fleet.problems]).toEqual([[1], []])
})

test('a command without an answer fails exactly at its timeout, and says that its outcome is unknown', async () => {
  const fleet = new CounterFleet(['a', 'b'], { timeoutMs: 70 })
  const { scheduler } = fleet.cluster
  const id = ids.find((one) => fleet.on('a').owner(one) === 'b:7000')!
  fleet.cluster.pause('b')
  const failure = fleet
    .on('a')
    .dispatch(id, 'add', 1)
    .catch((error: unknown) => [error, scheduler.now()])
  const expected = [{ code: 'OUTCOME_UNKNOWN', id }, scheduler.now() + 70]
  expect(await fleet.cluster.settle(failure)).toMatchObject(expected)
})

test('a command that no process can take names the role, and says that it was not applied', async () => {
  const fleet = new CounterFleet(['a'], { role: 'absent', timeoutMs: 70 })
  await expect(fleet.cluster.settle(fleet.on('a').dispatch('x', 'add', 1))).rejects.toMatchObject({
    code: 'UNAVAILABLE',
    message: expect.stringMatching(/role .absent.*not applied/) as unknown,
  })
})

test('owner names the node that runs the commands', async () => {
  const cluster = new SimulatedCluster()
  const store = memoryStore()
  const types = cluster.startMany(['a', 'b', 'c']).map((gossip) =>
    createEntities(gossip, 'x', {
      store,
      initial: 0,
      commands: { add: () => ({ reply: gossip.name }) },
    }),
  )
  const [entities] = types as [(typeof types)[number]]
  const some = ids.slice(0, 20)
  cluster.advanceBy(2000)
  const runners = await cluster.settle(Promise.all(some.map((id) => entities.dispatch(id, 'add'))))
  expect([some.map((id) => entities.owner(id)), new Set(runners).size]).toEqual([runners, 3])
})

test('a node without the role holds nothing, and can dispatch', async () => {
  const fleet = new CounterFleet([], { role: 'store' })
  fleet.start('a', undefined, { options: { roles: ['store'] } })
  fleet.start('gateway')
  expect(await fleet.addToAll('gateway')).toEqual([1])
  fleet.cluster.advanceBy(3000)
  expect(new Set(ids.map((id) => fleet.on('gateway').owner(id)))).toEqual(new Set(['a:7000']))
})

describe('a command that is refused changes nothing, and the commands around it succeed', () => {
  const actions: Record<string, (list: unknown[]) => unknown> = {
    add: (list) => ({ state: [...list, 1], reply: list.length + 1 }),
    throw: (list) => {
      list.push('half done')
      throw Object.assign(new Error('the room is full'), { code: 'FULL', data: { seats: 2 } })
    },
    refuse: (list) => {
      list.push('half done')
      throw new Refusal('FULL', 'the room is full', { seats: 2 })
    },
    number: () => ({ delete: 1 }),
    laterReply: () => ({ reply: Promise.reject(new Error('too late')) }),
    both: () => ({ state: [], delete: true }),
    event: (list) => ({ state: [...list, 1], events: [{ name: 'no kind' }] }),
    rejection: () => Promise.reject(new Error('too late')),
    large: () => ({ state: ['x'.repeat(1024 * 1024)] }),
    map: () => ({ state: [new Map()] }),
    bare: (list) => [...list, 1],
    promise: (list) => Promise.resolve({ state: [...list, 1] }),
  }

  test.each<[unknown, object]>([
    [
      'throw',
      { code: 'HANDLER_FAILED', id: 'x', cause: { message: 'the room is full', code: 'FULL', data: { seats: 2 } } },
    ],
    ['refuse', { name: 'Refusal', code: 'FULL', message: 'the room is full', data: { seats: 2 } }],
    ['number', { code: 'HANDLER_FAILED' }],
    ['laterReply', { code: 'HANDLER_FAILED' }],
    ['both', { code: 'HANDLER_FAILED' }],
    ['event', { code: 'HANDLER_FAILED' }],
    ['rejection', { code: 'HANDLER_FAILED' }],
    ['large', { code: 'HANDLER_FAILED' }],
    ['map', { code: 'HANDLER_FAILED' }],
    ['bare', { code: 'HANDLER_FAILED' }],
    ['promise', { code: 'HANDLER_FAILED' }],
    [7, { code: 'INVALID_INPUT' }],
  ])('%s', async (command, expected) => {
    const fleet = new CounterFleet(['a'])
    const lists = createEntities(fleet.cluster.gossip('a'), 'list', {
      store: memoryStore(),
      initial: [] as unknown[],
      commands: { act: (list, action: string) => actions[action]!(list) as object },
      schema: { act: z.string() },
    })
    const commands = ['add', command, 'add'].map((one) =>
      lists.dispatch('x', 'act', one as string).catch((error: unknown) => error),
    )
    expect(await fleet.settle(commands)).toMatchObject([1, expected, 2])
  })
})

test('commands that exceed the size of a batch keep their order [slow]', async () => {
  const fleet = new CounterFleet(['a', 'b'])
  const add = (text: string, more: number) => ({ state: text + 'x'.repeat(more), reply: text.length + more })
  const store = memoryStore()
  const [texts] = ['a', 'b'].map((host) =>
    createEntities(fleet.cluster.gossip(host), 'text', { store, initial: '', commands: { add } }),
  )
  const lengths = await fleet.settle(Array.from({ length: 8 }, () => texts!.dispatch('x', 'add', 100_000)))
  expect(lengths).toEqual(Array.from({ length: 8 }, (_, i) => (i + 1) * 100_000))
})

test('state$ works in a marble test, and continues when the entity moves', () => {
  const fleet = new CounterFleet(['a', 'b', 'c'])
  const { cluster } = fleet
  const add = () => void fleet.on('c').dispatch('x', 'add', 1)
  withCluster({ cluster, columnMs: 1000 }, ({ timeline, expectStream }) => {
    timeline('-+a+b+', { '+': add, a: () => cluster.leave('a'), b: () => cluster.leave('b') })
    expectStream(fleet.on('c').state$('x')).toBe('01-2-3', { 0: undefined, 1: 1, 2: 2, 3: 3 })
  })
})

test('createEntities refuses invalid options and a second creation, and close makes room for another', async () => {
  const gossip = new SimulatedCluster().start('a')
  const options = { store: memoryStore(), initial: 0, commands: { add: () => ({}) } }
  const mistakes = [
    { commands: undefined },
    { commands: { add: 1 } },
    { timers: { end: () => null } },
    { schema: { end: z.string() } },
    { onEvent: { won: 1 } },
    { initial: new Map() },
    { idleMs: 0 },
    { timeoutMs: 1e6 },
    { idle: 1 },
  ]
  for (const mistake of mistakes)
    expect(() => createEntities(gossip, 'x', { ...options, ...mistake } as never)).toThrow(ConfigError)
  expect(() => createEntities(gossip, 'a/b', options)).toThrow(ConfigError)
  const fleet = new CounterFleet(['a'])
  expect(() => createEntities(fleet.cluster.gossip('a'), 'counter', options)).toThrow(LifecycleError)
  await fleet.settle([fleet.on('a').close()])
  expect(await fleet.addToAll('a')).toEqual(['CLOSED'])
  expect(() => createEntities(fleet.cluster.gossip('a'), 'counter', options)).not.toThrow()
})
