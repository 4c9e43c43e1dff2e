// The work that entities cause for their owners and for the database.
import { createEntities } from 'grapevine-rx/entities'
import { memoryStore, SimulatedCluster } from 'grapevine-rx/testing'
import { StoredGames } from './stored-games.js'

const loadsOf = (games: StoredGames) => games.calls.filter(({ method }) => method === 'load')

test('entities spread evenly over their owners', () => {
  const games = new StoredGames({}, ['a', 'b'])
  const ids = Array.from({ length: 200 }, (_, i) => `game-${i}`)
  const share = ids.filter((id) => games.hostOfOwner(id) === 'a').length / ids.length
  expect(Math.abs(share - 0.5)).toBeLessThan(0.1)
})

describe('a read on another process than the owner', () => {
  const setUp = async () => {
    const games = new StoredGames({}, ['a', 'b'])
    const [host] = games.othersOf('x')
    await games.settle(games.note(host, 'x', 'first'))
    games.calls.length = 0
    const logOf = async (id: string) => (await games.on(host).read(id))?.log
    return { games, host, logOf }
  }

  test('shares a local load with the reads of its tick, but never joins a load that has begun', async () => {
    const { games, host, logOf } = await setUp()
    games.fateOf = ({ method }) => (method === 'load' ? { requestMs: 1, replyMs: 200 } : undefined)
    const early = ['x', 'x', 'y'].map(logOf)
    await games.settle(games.note(host, 'x', 'second'))
    const logs = await games.settle(Promise.all([...early, logOf('x')]))
    expect(logs).toEqual([['first'], ['first'], undefined, ['first', 'second']])
    expect(loadsOf(games)).toMatchObject([
      { host, ids: ['x', 'y'] },
      { host, ids: ['x'] },
    ])
  })

  test.each([
    ['is due', { dueMs: 0, meta: '{"format":1,"timers":{"finish":0}}' }],
    ['is missing from the due time of its row', { meta: '{"format":1,"timers":{"finish":0}}' }],
    ['is new in this release', {}],
  ])('lets the owner fire a timer that %s', async (_, fields) => {
    const { games, host, logOf } = await setUp()
    games.fateOf = ({ method }) => (method === 'due' ? 'hangs' : undefined)
    games.database.edit('game', 'x', { state: '{"log":[],"endsAtMs":0}', ...fields })
    expect(await games.settle(logOf('x'))).toEqual(['finished'])
    expect(games.saves.map((save) => save.host)).not.toContain(host)
  })

  test('goes to the owner if the local load fails, and so does the next read', async () => {
    const { games, host, logOf } = await setUp()
    games.fateOf = (call) => (call.host === host ? 'refused' : undefined)
    for (let i = 0; i < 2; i++) expect(await games.settle(logOf('x'))).toEqual(['first'])
    expect(loadsOf(games).filter((load) => load.host === host)).toHaveLength(1)
  })
})

test('an idle cluster polls twice a second for all types, and loads no watched state again', () => {
  const cluster = new SimulatedCluster()
  const store = memoryStore()
  const [entities] = ['a', 'b', 'c']
    .map((host) => cluster.start(host))
    .flatMap((gossip) =>
      ['one', 'two'].map((type) =>
        createEntities(gossip, type, { store, initial: 0, commands: { add: (n) => ({ state: n + 1 }) } }),
      ),
    )
  void entities!.dispatch('x', 'add')
  entities!.state$('x').subscribe()
  cluster.advanceBy(2500)
  const due = jest.spyOn(store, 'due')
  const load = jest.spyOn(store, 'load')
  cluster.advanceBy(1000)
  expect(due).toHaveBeenCalledTimes(2)
  expect(load.mock.results).toMatchObject([{ value: [{ id: 'x', isUnchanged: true }] }])
})
