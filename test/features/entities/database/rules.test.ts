// Each test fails without the rule in its title. docs/internals/how-a-store-commits.md explains the design.
import { Refusal } from 'grapevine-rx/entities'
import { NEVER } from 'rxjs'
import { commands, type Game, initial } from '../games.js'
import { StoredGames } from './stored-games.js'

/** Two clusters of one process each. They share nothing but the database. */
const twoClusters = (): StoredGames => {
  const games = new StoredGames({}, ['a'])
  games.start('z', {}, { seeds: [] })
  games.cluster.advanceBy(4000)
  return games
}

const withNews = (handle: (text: string) => unknown) => ({
  onEvent: { news: ({ text }: { text: string }) => handle(text) },
})

test('a save expects the version that its turn has seen', async () => {
  const games = twoClusters()
  const replies: unknown[] = []
  for (const host of ['a', 'z', 'a', 'z']) replies.push(await games.settle(games.note(host, 'x', host)))
  expect([replies, games.storedLogOf('x')]).toEqual([
    [1, 2, 3, 4],
    ['a', 'z', 'a', 'z'],
  ])
})

test('a turn that writes nothing reads the row before it answers', async () => {
  const games = twoClusters()
  await games.settle(games.note('a', 'x', 'a'))
  await games.settle(games.note('z', 'x', 'z'))
  expect(await games.settle(games.on('a').read('x'))).toMatchObject({ log: ['a', 'z'] })
})

test('a row keeps the deduplication record of a batch, so its retry gets the same replies', async () => {
  const games = new StoredGames()
  games.failNextSave('reply lost')
  const replies = await games.settle(Promise.all([games.note('a', 'x', 'one'), games.note('a', 'x', 'two')]))
  expect([replies, games.storedLogOf('x')]).toEqual([
    [1, 2],
    ['one', 'two'],
  ])
})

describe('a batch whose original waits in a paused owner', () => {
  /** The caller repeats the batch elsewhere. The owner runs the original when it resumes. */
  const withPausedOwner = async (games: StoredGames) => {
    const owner = games.hostOfOwner('x')
    const [caller, other] = games.othersOf('x')
    await games.settle(games.note(caller, 'x', 'first'))
    games.cluster.pause(owner)
    const resume = async (): Promise<void> => {
      games.cluster.resume(owner)
      await games.cluster.advanceByAsync(1000)
    }
    return { caller, other, resume }
  }

  test('writes its deduplication record in the retry, even if that changes nothing', async () => {
    const note = (game: Game, line: string) => {
      if (line === 'late' && game.log.length === 1) throw new Refusal('NOT_YET')
      return commands.note(game, line)
    }
    const games = new StoredGames({ commands: { ...commands, note } })
    const { caller, other, resume } = await withPausedOwner(games)
    expect(await games.settle(games.note(caller, 'x', 'late'))).toBe('NOT_YET')
    await games.settle(games.note(other, 'x', 'second'))
    await resume()
    expect(games.storedLogOf('x')).toEqual(['first', 'second'])
  })

  test('stays below the watermark when its deduplication record has been dropped [slow]', async () => {
    const games = new StoredGames({ timeoutMs: 10_000 })
    const { caller, other, resume } = await withPausedOwner(games)
    expect(await games.settle(games.note(caller, 'x', 'once'))).toBe(2)
    await games.cluster.advanceByAsync(21_000)
    await games.settle(games.note(other, 'x', 'later'))
    await resume()
    expect(games.storedLogOf('x')).toEqual(['first', 'once', 'later'])
  })

  test('meets a tombstone after a deletion', async () => {
    const games = new StoredGames()
    const { caller, other, resume } = await withPausedOwner(games)
    await games.settle(games.note(caller, 'x', 'once'))
    await games.settle(games.on(other).dispatch('x', 'remove'))
    await resume()
    expect(games.storedLogOf('x')).toBe(undefined)
  })
})

test('one batch is in flight for each caller and entity, so a later command waits for the retries of an earlier one', async () => {
  const games = new StoredGames()
  games.fateOf = ({ writes }) =>
    writes[0]?.state?.includes('["one"') === true && games.saves.length < 8 ? 'refused' : undefined
  const first = games.note('a', 'x', 'one')
  await games.cluster.advanceByAsync(5)
  expect(await games.settle(Promise.all([first, games.note('a', 'x', 'two')]))).toEqual([1, 2])
})

test('a caller whose clock is behind the watermark takes a higher number', async () => {
  const games = new StoredGames({ timeoutMs: 1000 })
  await games.settle(games.note('a', 'x', 'a'))
  await games.cluster.advanceByAsync(3000)
  await games.settle(games.note('b', 'x', 'b'))
  games.start('alone', {}, { seeds: [], clockOffsetMs: -86_400_000 })
  await games.ready('alone')
  expect(await games.settle(games.note('alone', 'x', 'c'))).toBe(3)
})

test('a timer ends in the write that holds its effect', async () => {
  const games = new StoredGames()
  await games.settle(games.latest.dispatch('x', 'start', 500))
  games.failNextSave('reply lost')
  await games.cluster.advanceByAsync(3000)
  expect([games.storedLogOf('x'), games.database.rowOf('game', 'x')?.dueMs]).toEqual([['finished'], null])
})

test('a row keeps the time of a timer that the release of its writer lacks', async () => {
  const games = new StoredGames({}, ['a'])
  await games.settle(games.latest.dispatch('x', 'start', 10_000))
  games.replaceAll({ timers: {} })
  await games.settle(games.note('ax', 'x', 'old'))
  games.replaceAll()
  await games.cluster.advanceByAsync(12_000)
  expect(games.storedLogOf('x')).toEqual(['old', 'finished'])
})

describe('the due time of a row', () => {
  test('covers its waiting events, so they are delivered after a kill of all processes', async () => {
    const news = jest.fn()
    const games = new StoredGames(withNews(() => NEVER))
    await games.settle(games.latest.dispatch('x', 'announce', ['won']))
    games.replaceAll(withNews(news))
    await games.cluster.advanceByAsync(10_000)
    expect(news.mock.calls).toEqual([['won']])
    expect(games.database.rowOf('game', 'x')?.meta).not.toContain('won')
  })

  test('moves on when its timer fails, so the row is not due all the time', async () => {
    const finish = (): never => {
      throw new Error('a bug')
    }
    const games = new StoredGames({ commands: { ...commands, finish } }, ['a'])
    await games.settle(games.latest.dispatch('x', 'start', 0))
    await games.cluster.advanceByAsync(20_000)
    expect(games.database.rowOf('game', 'x')?.dueMs).toBeGreaterThan(games.cluster.time('a').clock().wallMs + 5000)
  })
})

test.each(['a', 'b', 'c'])(
  'two processes ask for due rows, so timers fire although %s lacks the database',
  async (cutOff) => {
    const games = new StoredGames()
    games.fateOf = ({ host }) => (host === cutOff ? 'refused' : undefined)
    const ids = ['u', 'v', 'w', 'x', 'y', 'z']
    for (const id of ids) games.database.edit('game', id, { state: '{"log":[],"endsAtMs":1}', dueMs: 1 })
    await games.cluster.advanceByAsync(2000)
    expect(ids.map((id) => games.storedLogOf(id)?.join())).toEqual(ids.map(() => 'finished'))
  },
)

describe('the events of a row are delivered', () => {
  test('only by the runner that has claimed them, and not by a reader', async () => {
    const reader = jest.fn()
    const games = new StoredGames(
      withNews(() => NEVER),
      ['a'],
    )
    games.start('z', withNews(reader), { seeds: [] })
    await games.cluster.advanceByAsync(4000)
    await games.settle(games.on('a').dispatch('x', 'announce', ['won']))
    await games.settle(games.on('z').read('x'))
    await games.cluster.advanceByAsync(1000)
    expect(reader).not.toHaveBeenCalled()
  })

  test('no longer by a former owner whose handler keeps failing [slow]', async () => {
    const failing = jest.fn(() => Promise.reject(new Error('no mail')))
    const games = new StoredGames({ ...withNews(failing), timeoutMs: 1000, idleMs: 1000 }, ['a'])
    const ids = ['u', 'v', 'w', 'x', 'y', 'z']
    await games.settle(Promise.all(ids.map((id) => games.on('a').dispatch(id, 'announce', [id]))))
    const next = jest.fn()
    games.start('b', withNews(next))
    await games.cluster.advanceByAsync(10_000)
    failing.mockClear()
    await games.cluster.advanceByAsync(60_000)
    const repeated = new Set(failing.mock.calls.flat())
    expect([next.mock.calls.flat().sort(), [...repeated].sort()]).toEqual(
      ['b', 'a'].map((owner) => ids.filter((id) => games.hostOfOwner(id) === owner)),
    )
  })
})

test('a tombstone is written again after twice timeoutMs, with nothing but its counters', async () => {
  const games = new StoredGames({ timeoutMs: 1000, ...withNews(() => undefined) })
  await games.settle(games.on('a').dispatch('x', 'announce', ['a secret']))
  await games.settle(games.note('b', 'x', 'a secret'))
  await games.settle(games.on('c').dispatch('x', 'remove'))
  await games.cluster.advanceByAsync(3000)
  const meta = expect.stringMatching(/^{"format":1,"revision":\d+,"watermark":\d+,"lastSequence":\d+}$/) as string
  expect(games.database.rowOf('game', 'x')).toMatchObject({ state: null, dueMs: null, meta })
})

test('after a failed save, each row is saved alone', async () => {
  const games = new StoredGames({}, ['a'])
  games.fateOf = ({ writes }) => (writes.some(({ id }) => id === 'rejected') ? 'refused' : undefined)
  void games.note('a', 'rejected', 'one')
  expect(await games.settle(Promise.all(['x', 'y'].map((id) => games.note('a', id, 'one'))))).toEqual([1, 1])
  expect(games.saves.map(({ ids }) => ids).filter((ids) => ids.includes('x'))).toEqual([['rejected', 'x', 'y'], ['x']])
})

test('a watched row is read again each second, so subscribers see a manual change', async () => {
  const games = new StoredGames()
  const seen: string[] = []
  games.latest.state$('x').subscribe(({ log } = initial) => seen.push(log.join()))
  await games.settle(games.note('a', 'x', 'one'))
  await games.cluster.advanceByAsync(100)
  games.database.edit('game', 'x', { state: '{"log":["edited"],"endsAtMs":null}' })
  await games.cluster.advanceByAsync(1100)
  expect(seen.slice(-2)).toEqual(['one', 'edited'])
})
