// What happens to real databases and their clients: failovers, resent saves, restored backups, outages and wrong connection strings.
import { memoryStore } from 'grapevine-rx/testing'
import { timer } from 'rxjs'
import { versionAfter } from '../../../../src/features/storage/versions.js'
import { commands, type Game } from '../games.js'
import { StoredGames } from './stored-games.js'

describe('a row that is visible, but not yet on the standby,', () => {
  test('is saved again before a retry gets its reply', async () => {
    const games = new StoredGames({}, ['a'])
    games.failNextSave('not durable')
    expect(await games.settle(games.note('a', 'x', 'once'))).toBe(1)
    games.database.failOver()
    expect(games.storedLogOf('x')).toEqual(['once'])
  })

  test('is saved again, once, before a command that changes nothing gets its reply', async () => {
    const note = (game: Game, line: string) => ({ state: { ...game, log: [line] }, reply: 1 })
    const games = new StoredGames({ commands: { ...commands, note }, timeoutMs: 200 }, ['a'])
    games.fateOf = () => 'not durable'
    expect(await games.settle(games.note('a', 'x', 'paid'))).toBe('OUTCOME_UNKNOWN')
    await games.cluster.advanceByAsync(100)
    games.fateOf = () => undefined
    const savesBefore = games.saves.length
    for (let i = 0; i < 2; i++) expect(await games.settle(games.note('a', 'x', 'paid'))).toBe(1)
    games.database.failOver()
    expect([games.storedLogOf('x'), games.saves.length - savesBefore]).toEqual([['paid'], 1])
  })

  test('does not overwrite the commit that replaces it after a failover', async () => {
    const games = new StoredGames({}, ['a'])
    const write = (line: string, draw: number): void => {
      const version = versionAfter(2 ** 51, { random: () => draw })
      games.database.edit('game', 'x', { version, state: JSON.stringify({ log: [line], endsAtMs: null }) })
    }
    write('dropped', 0.5)
    games.fateOf = ({ method }) => {
      if (method === 'save' && games.saves.length === 1) write('committed', 0.5 + 2 ** -50)
      return undefined
    }
    await games.settle(games.note('a', 'x', 'next'))
    expect(games.storedLogOf('x')).toEqual(['committed', 'next'])
  })

  test('starts no event handler', async () => {
    const news = jest.fn()
    const games = new StoredGames({ onEvent: { news }, timeoutMs: 200 }, ['a'])
    games.fateOf = () => 'not durable'
    await games.settle(games.latest.dispatch('x', 'announce', ['won']))
    await games.cluster.advanceByAsync(7000)
    expect([games.database.rowOf('game', 'x')?.meta.includes('won'), news.mock.calls]).toEqual([true, []])
  })
})

describe('a command whose save the client has resent is applied once', () => {
  test.each([
    { outageMs: 100, outcome: 1 },
    { outageMs: 2000, outcome: 'OUTCOME_UNKNOWN' },
  ])('if the store then fails for $outageMs ms', async ({ outageMs, outcome }) => {
    const games = new StoredGames({ timeoutMs: 1000 }, ['a'])
    games.fateOf = () => (games.storedLogOf('x') === undefined ? 'resent' : 'refused')
    const reply = games.note('a', 'x', 'once')
    await games.cluster.advanceByAsync(outageMs)
    games.fateOf = () => undefined
    expect([await games.settle(reply), games.storedLogOf('x')]).toEqual([outcome, ['once']])
  })

  test('if a process with a fast clock drops its deduplication record before the next load', async () => {
    const games = new StoredGames({}, ['a'])
    const meta = JSON.stringify({ format: 1, watermark: 2 ** 52 })
    games.fateOf = ({ method }) => {
      if (games.storedLogOf('x') === undefined) return 'resent'
      if (method === 'load') games.database.edit('game', 'x', { meta })
      return undefined
    }
    expect([await games.settle(games.note('a', 'x', 'once')), games.storedLogOf('x')]).toEqual([
      'OUTCOME_UNKNOWN',
      ['once'],
    ])
  })
})

describe('with two clusters that share a store, an event whose handler takes 10 s', () => {
  const announceOn = async (host: string, handlerTimeoutMs: number) => {
    const games = new StoredGames({ handlerTimeoutMs }, [])
    const store = memoryStore()
    const news = jest.fn(() => timer(10_000, games.cluster.scheduler))
    games.start('owner', { store, onEvent: { news } }, { seeds: [], options: { cluster: 'production' } })
    const shared = { ...store, shareWith: 'production' }
    games.start('guest', { store: shared, onEvent: { news } }, { seeds: [], options: { cluster: 'batch' } })
    await games.cluster.advanceByAsync(1000)
    await games.settle(games.on(host).dispatch('x', 'announce', ['won']))
    await games.cluster.advanceByAsync(10)
    return { cluster: games.cluster, news }
  }

  test.each(['owner', 'guest'])('runs once if the %s has claimed it', async (host) => {
    const { cluster, news } = await announceOn(host, 20_000)
    cluster.advanceBy(12_000)
    expect(news).toHaveBeenCalledTimes(1)
  })

  test('passes to the other cluster after 30 handler timeouts if its own cluster is lost', async () => {
    const { cluster, news } = await announceOn('guest', 400)
    cluster.crash('guest')
    expect(cluster.runUntil(() => news.mock.calls.length > 1, 25_000, 500)).toBeGreaterThan(12_000)
    expect(news).toHaveBeenCalledTimes(2)
  })
})

test('a row that goes back behind a committed version is reported', async () => {
  const games = new StoredGames({}, ['a'])
  await games.settle(games.note('a', 'x', 'one'))
  const backup = games.database.rowOf('game', 'x')!
  await games.settle(games.note('a', 'x', 'two'))
  games.database.edit('game', 'x', backup)
  expect(await games.settle(games.note('a', 'x', 'three'))).toBe(2)
  expect(games.messagesOf('entities-lost')).toEqual([expect.stringContaining('a committed version of the row "x"')])
})

test.each(['a command', 'an import'])(
  'a repeating timer that %s has set gives its events the same keys after a restore',
  async (origin) => {
    const keys: string[] = []
    const finish = (game: Game) => ({
      state: { log: [...game.log, 'finished'], endsAtMs: game.log.length === 0 ? game.endsAtMs! + 100 : null },
      ...commands.announce(game, ['charge', 'mail']),
    })
    const games = new StoredGames(
      { commands: { ...commands, finish: finish as never }, onEvent: { news: (_, { key }) => void keys.push(key) } },
      ['a'],
    )
    if (origin === 'a command') await games.settle(games.latest.dispatch('x', 'start', 100))
    else games.database.edit('game', 'x', { state: '{"log":[],"endsAtMs":1}', dueMs: 1 })
    const backup = games.database.rowOf('game', 'x')!
    await games.cluster.advanceByAsync(2000)
    const firstKeys = keys.splice(0)
    games.replaceAll()
    games.database.edit('game', 'x', backup)
    await games.cluster.runUntilAsync(() => keys.length === 4, 20_000)
    expect([keys, new Set(keys).size]).toEqual([firstKeys, 4])
  },
)

test('an idle row loses its replies within half an hour, and a row without a reply gets no save for that', async () => {
  const games = new StoredGames({}, ['a'])
  await games.settle(games.latest.dispatch('silent', 'finish'))
  for (const id of ['x', 'x', 'y']) await games.settle(games.note('a', id, 'line'))
  const [silent, first, second, other] = games.saves.map(({ writes }) => writes[0]?.dueMs)
  expect([silent, second]).toEqual([null, first])
  expect(other).not.toBe(first)
  expect(games.database.rowOf('game', 'x')?.meta).toContain('reply')
  games.cluster.time('a').step(29 * 60_000)
  await games.cluster.advanceByAsync(2000)
  expect(games.database.rowOf('game', 'x')).toMatchObject({
    meta: expect.not.stringContaining('reply') as string,
    dueMs: null,
  })
})

test('the rows that have met an outage soon share their calls again', async () => {
  const games = new StoredGames({}, ['a'])
  games.failNextSave('refused')
  await games.settle(Promise.all(Array.from({ length: 100 }, (_, i) => games.note('a', `game-${i}`, 'line'))))
  expect(games.saves.length).toBeLessThan(60)
})

test.each(['in the same batch', 'later'])(
  'the replies of a deleted entity are erased if its id is reused %s',
  async (when) => {
    const note = (game: Game, line: string) => ({ state: { ...game, log: [] }, reply: line as never })
    const games = new StoredGames({ commands: { ...commands, note }, timeoutMs: 500 }, ['a', 'b'])
    await games.settle(games.note('a', 'x', 'a secret'))
    const removed = games.on('b').dispatch('x', 'remove')
    if (when === 'later') await games.settle(removed)
    await games.settle(games.note('b', 'x', 'new'))
    expect(games.database.rowOf('game', 'x')?.meta).toContain('a secret')
    await games.cluster.advanceByAsync(1500)
    expect(games.database.rowOf('game', 'x')?.meta).not.toContain('a secret')
  },
)

test('a state with NUL or a lone surrogate is refused, because it would break queries of the table', async () => {
  const games = new StoredGames({}, ['a'])
  const lines = ['\0', '🍇'.slice(0, 1), '\\\udc00', '🍇', '\\u0000', '\u0001']
  const outcomes = await games.settle(Promise.all(lines.map((line) => games.note('a', 'x', line))))
  expect(outcomes).toEqual(['HANDLER_FAILED', 'HANDLER_FAILED', 'HANDLER_FAILED', 1, 2, 3])
  expect(games.messagesOf('entities-bug')).toEqual([expect.stringContaining('lone surrogate')])
})

describe('a new process', () => {
  const refusal = (part: string) => ({ code: 'CONFIG', message: expect.stringContaining(part) as string })

  test('of another cluster is refused, and leaves the due timers of the store alone', async () => {
    const games = new StoredGames({}, ['a'])
    await games.settle(games.latest.dispatch('x', 'start', 500))
    games.cluster.crash('a')
    games.start('b', {}, { seeds: [], options: { cluster: 'staging' } })
    expect(await games.settle(games.latest.ready())).toMatchObject(refusal('the cluster "staging" does not use it'))
    await games.cluster.advanceByAsync(2000)
    expect(games.storedLogOf('x')).toEqual([])
  })

  test('with another store is refused, and its peer goes on', async () => {
    const games = new StoredGames({}, ['a'])
    games.start('b', { store: memoryStore() })
    const early = games.note('b', 'x', 'test')
    expect(await games.settle(games.latest.ready())).toMatchObject(refusal('a:7000 uses another store'))
    expect([await early, await games.settle(games.note('a', 'x', 'real'))]).toEqual(['CLOSED', 1])
  })

  test('with another store that meets its peer only later reports that, and exchanges no command [slow]', async () => {
    const games = new StoredGames({ timeoutMs: 1000 }, ['a'])
    games.cluster.network.partition(['a'], ['b'])
    games.start('b', { store: memoryStore() }, { seeds: ['b', 'a'] })
    await games.settle(games.latest.ready())
    games.cluster.network.heal()
    await games.cluster.runUntilAsync(() => games.messagesOf('store-mismatch').length === 2, 30_000)
    expect(await games.settle(games.note('b', 'x', 'test'))).toBe('UNAVAILABLE')
  })

  test('names the outage of its store in each error, and becomes ready when the store returns', async () => {
    const games = new StoredGames({ timeoutMs: 500 }, ['a'])
    games.fateOf = () => 'refused'
    games.start('b')
    const failed = { code: 'STORE_FAILED', message: expect.stringContaining('the database refuses') as string }
    expect(await games.settle(games.latest.dispatch('x', 'note', 'early'))).toMatchObject(failed)
    expect(await games.settle(games.latest.read('x'))).toMatchObject(failed)
    games.fateOf = () => undefined
    await games.settle(games.latest.ready())
    expect(await games.settle(games.note('b', 'x', 'late'))).toBe(1)
  })
})
