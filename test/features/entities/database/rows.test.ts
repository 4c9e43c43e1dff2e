import { createEntities, Refusal } from 'grapevine-rx/entities'
import { memoryStore, SimulatedCluster } from 'grapevine-rx/testing'
import { firstValueFrom, timer } from 'rxjs'
import { commands, type Game, type GameOptions, Games, initial } from '../games.js'
import { StoredGames } from './stored-games.js'

const ids = Array.from({ length: 12 }, (_, i) => `game-${i}`)

test('a command is in the database when it is committed, also while its entity stays in use', async () => {
  const games = new StoredGames()
  games.latest.state$('x').subscribe()
  for (const count of [1, 2, 3]) {
    const stored = await games.settle(games.note('a', 'x', 'line').then(() => games.storedLogOf('x')))
    expect(stored).toHaveLength(count)
  }
})

test('reads, refusals and commands that change nothing write no row', async () => {
  const note = (game: Game, line: string) => {
    if (line === 'refuse') throw new Refusal('NO')
    return line === 'same' ? { state: { ...game, log: [...game.log] }, reply: 0 } : commands.note(game, line)
  }
  const games = new StoredGames({ commands: { ...commands, note }, idleMs: 1000 })
  await games.settle(games.note('a', 'known', 'one'))
  for (const id of ['known', 'unknown']) {
    await games.logOf(id)
    await games.settle(firstValueFrom(games.latest.state$(id)))
    expect(await games.settle(games.note('a', id, 'refuse'))).toBe('NO')
  }
  await games.settle(games.note('a', 'known', 'same'))
  await games.settle(games.latest.dispatch('unknown', 'remove'))
  await games.cluster.advanceByAsync(3000)
  expect(games.saves.map((save) => save.ids)).toEqual([['known']])
})

test('the commands of all callers and entities that arrive together share one save', async () => {
  const games = new StoredGames({}, ['a'])
  await games.settle(Promise.all([...ids, ...ids].map((id) => games.note('a', id, 'line'))))
  expect(games.saves.map((save) => save.ids)).toEqual([ids])
})

test('idleMs only frees memory: the next command loads the row again', async () => {
  const games = new StoredGames({ idleMs: 1000 }, ['a'])
  const loads = (): number => games.calls.filter(({ method }) => method === 'load').length
  for (const line of ['one', 'two']) await games.settle(games.note('a', 'x', line))
  expect(loads()).toBe(1)
  await games.cluster.advanceByAsync(3000)
  expect([await games.settle(games.note('a', 'x', 'three')), loads()]).toEqual([3, 2])
})

test('a read leaves no row in memory', async () => {
  const games = new StoredGames({}, ['a'])
  games.database.edit('game', 'x', { state: JSON.stringify(initial) })
  await games.logOf('x')
  await games.cluster.advanceByAsync(100)
  await games.settle(games.note('a', 'x', 'line'))
  expect(games.calls.filter((call) => call.ids.length > 0).map(({ method }) => method)).toEqual([
    'load',
    'load',
    'save',
  ])
})

test('a save has a bounded size [slow]', async () => {
  const games = new StoredGames({}, ['a'])
  for (const id of ids)
    games.database.edit('game', id, { state: JSON.stringify({ ...initial, log: ['x'.repeat(900_000)] }) })
  const replies = await games.cluster.settle(Promise.all(ids.map((id) => games.note('a', id, 'line'))))
  expect([new Set(replies), games.saves.map((save) => save.ids.length)]).toEqual([new Set([2]), [5, 5, 2]])
})

test('a row keeps a bounded part of large replies, and each command is applied once', async () => {
  const note = (game: Game, line: string) => ({ ...commands.note(game, line), reply: 'x'.repeat(50_000) as never })
  const games = new StoredGames({ commands: { ...commands, note } }, ['a'])
  await games.settle(Promise.all(ids.map((line) => games.note('a', 'x', line))))
  expect(games.storedLogOf('x')).toEqual(ids)
  expect(Math.max(...games.saves.map(({ writes }) => writes[0]!.meta.length))).toBeLessThan(110_000)
})

test('after a restart, 1,200 overdue timers fire within a second [slow]', async () => {
  const games = new StoredGames()
  const many = Array.from({ length: 1200 }, (_, i) => `game-${i}`)
  for (const id of many) games.database.edit('game', id, { state: '{"log":[],"endsAtMs":1}', dueMs: 1 })
  await games.cluster.advanceByAsync(1100)
  expect(new Set(many.map((id) => games.storedLogOf(id)?.join()))).toEqual(new Set(['finished']))
})

test('ids gives the event loop a turn between its pages, even if the store answers at once [slow]', async () => {
  const store = memoryStore()
  const row = {
    expectedVersion: 0,
    version: 1,
    state: '{}',
    dueMs: null,
    eventKind: null,
    eventDueMs: null,
    meta: '{"format":1}',
  }
  void store.save(
    'game',
    Array.from({ length: 1200 }, (_, i) => ({ ...row, id: String(i) })),
  )
  const games = new Games({ store }, ['a'])
  const pages = games.latest.ids()[Symbol.asyncIterator]()
  let waits = 0
  for (let count = 0; count < 1200; count++) {
    const next = pages.next()
    const microtasks = async (): Promise<'waits'> => {
      for (let i = 0; i < 50; i++) await Promise.resolve()
      return 'waits'
    }
    if ((await Promise.race([next, microtasks()])) !== 'waits') continue
    waits += 1
    await games.settle(next)
  }
  expect(waits).toBe(3)
})

test('only a process with the role loads and saves rows', async () => {
  const games = new StoredGames({ role: 'worker' }, ['web'])
  games.start('worker', {}, { options: { roles: ['worker'] } })
  await games.cluster.advanceByAsync(2000)
  games.failNextSave('reply lost')
  expect(await games.settle(games.note('web', 'x', 'line'))).toBe(1)
  expect(new Set(games.calls.map(({ host }) => host))).toEqual(new Set(['worker']))
})

test.each([
  { roles: ['worker'], outcomes: [undefined] },
  { roles: [], outcomes: ['NO_HANDLER'] },
])('a command that the owner lacks is run by a caller with the role: $roles', async ({ roles, outcomes }) => {
  const { finish: _, ...old } = commands
  const games = new StoredGames({ role: 'worker' }, [])
  games.start('old', { commands: old as typeof commands, timers: {} }, { options: { roles: ['worker'] } })
  games.start('new', {}, { options: { roles } })
  await games.cluster.advanceByAsync(4000)
  const results = await games.cluster.settle(Promise.allSettled(ids.map((id) => games.latest.dispatch(id, 'finish'))))
  const codes = results.map((result) =>
    result.status === 'rejected' ? (result.reason as { code: string }).code : undefined,
  )
  expect([...new Set(codes)]).toEqual(outcomes)
})

test('a process that leaves finishes its handlers first, so a deploy repeats no event', async () => {
  const texts: string[] = []
  const news = ({ text }: { text: string }) => {
    texts.push(text)
    return timer(1500, games.cluster.scheduler)
  }
  const games: StoredGames = new StoredGames({ onEvent: { news } })
  await games.settle(Promise.all(ids.map((id) => games.latest.dispatch(id, 'announce', [id]))))
  games.cluster.leave('a')
  await games.cluster.advanceByAsync(8000)
  expect([games.cluster.names, texts.sort()]).toEqual([['b', 'c'], ids.toSorted()])
})

describe('a deploy', () => {
  test('whose processes meet only later is reported on both sides, which wait until one of them has gone', async () => {
    const games = new Games({}, ['a'])
    games.cluster.network.partition(['a'], ['b'])
    games.start('b', { store: memoryStore() }, { seeds: ['b', 'a'] })
    await games.settle(games.latest.dispatch('x', 'note', 'one'))
    games.cluster.network.heal()
    await games.cluster.advanceByAsync(30_000)
    expect(games.messagesOf('store-mismatch')).toHaveLength(2)
    expect(await games.settle(games.on('a').dispatch('x', 'note', 'two'))).toMatchObject({ code: 'UNAVAILABLE' })
    games.cluster.leave('a')
    expect(await games.logOf('x')).toEqual(['one'])
  })
})

test.each<[GameOptions, string]>([
  [{ store: undefined as never }, 'not undefined'],
  [{ store: { query: () => [] } as never }, 'option "store" must be a store such as postgresStore(pool)'],
])('createEntities refuses %j', (options, message) => {
  const gossip = new SimulatedCluster().start('a')
  expect(() =>
    createEntities(gossip, 'game', { initial, commands, store: memoryStore(), onEvent: undefined, ...options }),
  ).toThrow(message)
})
