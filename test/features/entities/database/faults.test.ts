import type { Store } from 'grapevine-rx/storage'
import { memoryStore } from 'grapevine-rx/testing'
import { EMPTY } from 'rxjs'
import { commands, initial } from '../games.js'
import { StoredGames } from './stored-games.js'

const ids = Array.from({ length: 12 }, (_, i) => `game-${i}`)

/** The different outcomes of a `note` for each id. */
const noteAll = async (games: StoredGames, host: string): Promise<unknown[]> => [
  ...new Set(await Promise.all(ids.map((id) => games.note(host, id, host)))),
]

describe('no committed command is lost or doubled when', () => {
  test('all processes are killed', async () => {
    const games = new StoredGames()
    await games.settle(noteAll(games, 'a'))
    games.replaceAll()
    expect(await games.timed(noteAll(games, 'bx'))).toEqual({ result: [2], seconds: 0 })
  })

  test('two of three processes are killed while they save', async () => {
    const games = new StoredGames()
    games.fateOf = () => ({ requestMs: 1, replyMs: 100 })
    const outcomes = noteAll(games, 'a')
    await games.cluster.runUntilAsync(() => ids.every((id) => games.storedLogOf(id) !== undefined), 1000, 1)
    for (const host of ['b', 'c']) games.cluster.crash(host)
    const { result, seconds } = await games.timed(outcomes)
    expect([result, await games.settle(noteAll(games, 'a'))]).toEqual([[1], [2]])
    expect(seconds).toBeLessThan(10)
  })

  test('a partition lasts for minutes [slow]', async () => {
    const games = new StoredGames()
    games.cluster.network.partition(['a'], ['b'], ['c'])
    const rounds: unknown[] = []
    for (const host of ['a', 'b', 'c']) {
      rounds.push(await games.settle(noteAll(games, host)))
      await games.cluster.advanceByAsync(60_000)
    }
    games.cluster.network.heal()
    await games.cluster.advanceByAsync(20_000)
    expect([...rounds, await games.settle(noteAll(games, 'a'))]).toEqual([[1], [2], [3], [4]])
  })

  test('two clusters send commands to one entity at once', async () => {
    const games = new StoredGames()
    games.start('z', {}, { seeds: [] })
    await games.cluster.advanceByAsync(4000)
    const sendTen = async (host: string): Promise<unknown[]> => {
      const replies: unknown[] = []
      while (replies.length < 10) replies.push(await games.note(host, 'x', host))
      return replies
    }
    const replies = await games.cluster.settle(Promise.all(['a', 'b', 'z'].map(sendTen)))
    expect(new Set(replies.flat())).toEqual(new Set(Array.from({ length: 30 }, (_, i) => i + 1)))
    expect(games.storedLogOf('x')).toHaveLength(30)
  })

  test('a save arrives after its timeout, and after its retry', async () => {
    const games = new StoredGames()
    games.failNextSave({ requestMs: 11_000, replyMs: 1 })
    expect(await games.settle(games.note('a', 'x', 'once'))).toBe(1)
    await games.cluster.advanceByAsync(2000)
    expect(games.storedLogOf('x')).toEqual(['once'])
  })
})

describe('a database that is down', () => {
  test.each([
    { fate: 'refused', reason: 'the database refuses', withinSeconds: 12 },
    { fate: 'hangs', reason: 'it has not answered within 5000 ms', withinSeconds: 22 },
  ] as const)(
    'and $fate gives STORE_FAILED and a report, and service returns [slow]',
    async ({ fate, reason, withinSeconds }) => {
      const games = new StoredGames()
      games.fateOf = () => fate
      const { result, seconds } = await games.timed(noteAll(games, 'a'))
      expect(result).toEqual(['STORE_FAILED'])
      expect(seconds).toBeLessThan(withinSeconds)
      expect(games.messagesOf('store-failed')).toContain(
        `the entities "game": "load" of the store has failed: ${reason}`,
      )
      games.fateOf = () => undefined
      expect(await games.settle(noteAll(games, 'a'))).toEqual([1])
    },
  )

  test('gives STORE_FAILED for a cached entity, a read and ids, while state$ waits', async () => {
    const games = new StoredGames({ timeoutMs: 3000 })
    const seen: number[] = []
    await games.settle(games.note('a', 'x', 'one'))
    games.latest.state$('x').subscribe(({ log } = initial) => seen.push(log.length))
    await games.cluster.advanceByAsync(100)
    games.fateOf = () => 'refused'
    const failed = { code: 'STORE_FAILED', message: expect.stringContaining('the database refuses') as string }
    expect(await games.settle(games.latest.dispatch('x', 'note', 'two'))).toMatchObject(failed)
    expect(await games.settle(games.latest.read('x'))).toMatchObject(failed)
    await expect(games.ids()).rejects.toMatchObject(failed)
    games.fateOf = () => undefined
    await games.settle(games.note('a', 'x', 'three'))
    await games.cluster.advanceByAsync(1100)
    expect(seen).toEqual([1, 2])
  })

  test('for five seconds fails no command [slow]', async () => {
    const games = new StoredGames()
    games.fateOf = () => 'refused'
    const outcomes = noteAll(games, 'a')
    await games.cluster.advanceByAsync(5000)
    games.fateOf = () => undefined
    expect(await games.settle(outcomes)).toEqual([1])
  })

  test('from the middle of a save on gives OUTCOME_UNKNOWN only for the commands of that save', async () => {
    const games = new StoredGames({ timeoutMs: 3000 })
    games.fateOf = ({ method }) => {
      if (games.storedLogOf('x') !== undefined) return 'refused'
      return method === 'save' ? 'reply lost' : undefined
    }
    const first = games.note('a', 'x', 'one')
    await games.cluster.advanceByAsync(100)
    expect(await games.settle(Promise.all([first, games.note('a', 'x', 'two')]))).toEqual([
      'OUTCOME_UNKNOWN',
      'STORE_FAILED',
    ])
  })

  test('only for the owner fails no command, read or subscriber', async () => {
    const games = new StoredGames()
    const owner = games.hostOfOwner('x')
    const seen: number[] = []
    games
      .on(owner)
      .state$('x')
      .subscribe(({ log } = initial) => seen.push(log.length))
    await games.cluster.advanceByAsync(100)
    games.fateOf = ({ host }) => (host === owner ? 'refused' : undefined)
    for (const host of games.cluster.names) await games.settle(games.note(host, 'x', host))
    await games.cluster.advanceByAsync(2000)
    expect([await games.logOf('x'), seen.at(-1)]).toEqual([['a', 'b', 'c'], 3])
  })
})

test('a slow database fails no command, and the commands that wait share one save', async () => {
  const games = new StoredGames()
  games.fateOf = () => ({ requestMs: 1000, replyMs: 1000 })
  const replies: Promise<unknown>[] = []
  for (let i = 0; i < 60; i++) {
    replies.push(games.note(games.cluster.names[i % 3]!, 'x', 'line'))
    await games.cluster.advanceByAsync(100)
  }
  expect(new Set(await games.cluster.settle(Promise.all(replies)))).toEqual(new Set(replies.map((_, i) => i + 1)))
  expect(games.saves.length).toBeLessThan(8)
  expect(new Set(games.saves.map(({ host }) => host))).toEqual(new Set([games.hostOfOwner('x')]))
})

test('a save that takes 8 s is not sent again', async () => {
  const games = new StoredGames({}, ['a'])
  games.failNextSave({ requestMs: 8000, replyMs: 1 })
  expect([await games.settle(games.note('a', 'x', 'once')), games.saves.length]).toEqual([1, 1])
})

describe('a burst of commands [slow]', () => {
  const sendBurst = async (length: number, msPerRow: number, hosts = ['a']) => {
    const games = new StoredGames({}, hosts)
    let freeAtMs = 0
    let longestSaveMs = 0
    games.fateOf = ({ method, writes }) => {
      if (method !== 'save') return undefined
      freeAtMs = Math.max(freeAtMs, games.nowMs) + msPerRow * writes.length
      longestSaveMs = Math.max(longestSaveMs, freeAtMs - games.nowMs)
      return { requestMs: freeAtMs - games.nowMs, replyMs: 1 }
    }
    const replies = Array.from({ length }, (_, i) => games.note('a', `game-${i}`, 'line'))
    const outcomes = await games.cluster.settle(Promise.all(replies), 60_000)
    return { outcomes, longestSaveMs, saves: games.saves.map(({ writes }) => writes) }
  }

  test('that the database can write in 24 s succeeds in short saves, and writes each row once', async () => {
    const { outcomes, saves, longestSaveMs } = await sendBurst(2000, 12)
    expect([new Set(outcomes), saves.flat().length]).toEqual([new Set([1]), 2000])
    expect(longestSaveMs).toBeLessThan(4000)
  })

  test('to three owners that share 50 rows a second succeeds, and writes each row once', async () => {
    const { outcomes, saves } = await sendBurst(1000, 20, ['a', 'b', 'c'])
    expect([new Set(outcomes), saves.flat().length]).toEqual([new Set([1]), 1000])
  })

  test('shrinks its saves after one has taken over 3 s', async () => {
    const { saves } = await sendBurst(200, 80)
    expect(saves.slice(0, 3).map(({ length }) => length)).toEqual([50, 50, 37])
  })

  test('that the database cannot write in time leaves no outcome unknown', async () => {
    const { outcomes, saves } = await sendBurst(3000, 14)
    expect(new Set(outcomes)).toEqual(new Set([1, 'STORE_FAILED']))
    expect(saves.flat()).toHaveLength(outcomes.filter((outcome) => outcome === 1).length)
  })

  test('on a fast database grows its saves to 500 rows', async () => {
    const { saves } = await sendBurst(2500, 0.1)
    expect(Math.max(...saves.map(({ length }) => length))).toBe(500)
  })
})

test('a command that violates a constraint has an unknown outcome if an earlier attempt is in doubt', async () => {
  const games = new StoredGames({}, ['a'])
  games.fateOf = ({ method }) => {
    if (method !== 'save') return undefined
    return games.saves.length === 1 ? 'reply lost' : 'violates a constraint'
  }
  expect(await games.timed(games.note('a', 'x', 'line'))).toEqual({ result: 'OUTCOME_UNKNOWN', seconds: 0 })
})

test('a timer that violates a constraint is reported, backs off, and fires once the constraint is gone [slow]', async () => {
  const games = new StoredGames({}, ['a', 'b'])
  await games.settle(games.latest.dispatch('x', 'start', 100))
  const savesBefore = games.saves.length
  games.fateOf = ({ method }) => (method === 'save' ? 'violates a constraint' : undefined)
  await games.cluster.advanceByAsync(60_000)
  expect(games.saves.length - savesBefore).toBeLessThanOrEqual(4)
  expect(games.messagesOf('store-failed')).toContainEqual(expect.stringMatching(/timers .* "x".*violates a constraint/))
  games.fateOf = () => undefined
  await games.cluster.advanceByAsync(66_000)
  expect(games.storedLogOf('x')).toEqual(['finished'])
})

describe('a read of an entity whose timer is due', () => {
  const gamesThatRefuse = (text: string): StoredGames => {
    const games = new StoredGames({}, ['a'])
    games.fateOf = ({ writes }) =>
      writes.some(({ state }) => state?.includes(text)) ? 'violates a constraint' : undefined
    return games
  }

  test('fails at once if the timer violates a constraint', async () => {
    const games = gamesThatRefuse('finished')
    await games.settle(games.latest.dispatch('x', 'start', 100))
    await games.cluster.advanceByAsync(200)
    expect(await games.timed(games.latest.read('x'))).toMatchObject({
      result: { code: 'STORE_FAILED', message: expect.stringContaining('violates a constraint') as string },
      seconds: 0,
    })
  })

  test('succeeds if only a command in its turn violates a constraint', async () => {
    const games = gamesThatRefuse('forbidden')
    const { fateOf } = games
    await games.settle(games.latest.dispatch('x', 'start', 100))
    // The read and the command both wait behind the slow save of the timer.
    games.failNextSave({ requestMs: 400, replyMs: 1 })
    await games.cluster.advanceByAsync(200)
    games.fateOf = fateOf
    const calls = Promise.all([games.latest.read('x'), games.note('a', 'x', 'forbidden')])
    expect(await games.settle(calls)).toMatchObject([{ log: ['finished'] }, 'STORE_FAILED'])
  })
})

describe('one row blocks no other entity', () => {
  test('if it violates a constraint, and its command fails at once with that cause', async () => {
    const games = new StoredGames({}, ['a'])
    games.fateOf = ({ writes }) => (writes.some(({ id }) => id === 'x') ? 'violates a constraint' : undefined)
    const others = noteAll(games, 'a')
    expect(await games.timed(games.latest.dispatch('x', 'note', 'line'))).toMatchObject({
      result: { code: 'STORE_FAILED', message: expect.stringContaining('violates a constraint') as string },
      seconds: 0,
    })
    expect(await games.timed(others)).toEqual({ result: [1], seconds: 0 })
  })

  test('if the database rejects it', async () => {
    const games = new StoredGames({ timeoutMs: 3000 })
    games.fateOf = ({ writes }) => (writes.some(({ state }) => state?.includes('forbidden')) ? 'refused' : undefined)
    const rejected = games.note('a', 'x', 'forbidden')
    expect(await games.timed(noteAll(games, 'a'))).toEqual({ result: [1], seconds: 0 })
    expect([await games.settle(rejected), await games.settle(games.note('a', 'x', 'allowed'))]).toEqual([
      'STORE_FAILED',
      1,
    ])
    expect(games.messagesOf('store-failed')).toContainEqual(expect.stringContaining('"save" of the store has failed'))
  })

  test('if its load hangs, however many commands wait for it, once the first call has timed out', async () => {
    const games = new StoredGames()
    games.fateOf = (call) => (call.ids.includes('x') ? 'hangs' : undefined)
    for (let i = 0; i < 600; i++) void games.note('a', 'x', 'line')
    expect(await games.timed(noteAll(games, 'a'))).toEqual({ result: [1], seconds: 5 })
    for (const [i, host] of ['b', 'c', 'a'].entries()) {
      void games.note(host, 'x', 'line')
      expect(await games.timed(noteAll(games, host))).toEqual({ result: [i + 2], seconds: 0 })
    }
  })

  test('if its save hangs, although its subscriber makes its loads succeed [slow]', async () => {
    const games = new StoredGames({ timeoutMs: 6000 }, ['a'])
    games.fateOf = ({ writes }) => (writes.some(({ id }) => id === 'x') ? 'hangs' : undefined)
    games.latest.state$('x').subscribe()
    await games.settle(games.note('a', 'x', 'line'))
    await games.cluster.advanceByAsync(5000)
    void games.note('a', 'x', 'line')
    expect(await games.timed(noteAll(games, 'a'))).toEqual({ result: [1], seconds: 0 })
  })

  test('if each save of it is a conflict, as with a locked row', async () => {
    const games = new StoredGames({ timeoutMs: 3000 })
    games.fateOf = (call) => {
      if (call.method === 'save' && call.ids.includes('x')) games.database.edit('game', 'x', {})
      return undefined
    }
    const locked = games.on('a').dispatch('x', 'note', 'line')
    expect(await games.timed(noteAll(games, 'a'))).toEqual({ result: [1], seconds: 0 })
    expect(await games.settle(locked)).toMatchObject({
      code: 'STORE_FAILED',
      message: expect.stringContaining('locked') as string,
    })
  })

  test('if it stays due, nor do 600 such rows [slow]', async () => {
    const games = new StoredGames({}, ['a'])
    for (let i = 0; i < 600; i++) games.database.edit('game', `later-${i}`, { meta: '{"format":2}', dueMs: 1 })
    games.database.edit('game', 'x', { state: '{"log":[],"endsAtMs":2}', dueMs: 2 })
    await games.cluster.advanceByAsync(2000)
    expect(games.storedLogOf('x')).toEqual(['finished'])
  })
})

test.each<[string, Store['save']]>([
  ['returns nothing', () => undefined as never],
  ['returns an empty Observable', () => EMPTY],
])('a save that %s confirms no command, and is reported', async (_, save) => {
  const rows = memoryStore()
  const store: Store = {
    ...rows,
    save: (type, writes) => (type === 'game' ? save(type, writes) : rows.save(type, writes)),
  }
  const games = new StoredGames({ timeoutMs: 1000 }, [])
  games.start('a', { store })
  await games.cluster.advanceByAsync(4000)
  expect(await games.settle(games.note('a', 'x', 'line'))).toBe('OUTCOME_UNKNOWN')
  expect(games.messagesOf('store-failed')).toEqual([expect.stringContaining('"save" of the store has failed')])
})

test.each([[[]], [['worker']]])(
  'a command that crashes its process is tried on two, from a caller with the roles %j [slow]',
  async (roles) => {
    const games = new StoredGames({ role: 'worker' }, [])
    const victims = new Set<string>()
    const start = (host: string, own: string[]): void => {
      const remove = () => {
        victims.add(host)
        games.cluster.network.partition([host])
        games.cluster.scheduler.schedule(() => games.cluster.crash(host))
        return commands.remove()
      }
      games.start(host, { commands: { ...commands, remove } }, { options: { roles: own } })
    }
    for (const host of ['a', 'b', 'c', 'd']) start(host, ['worker'])
    start('caller', roles)
    await games.cluster.advanceByAsync(3000)
    const id = ids.find((one) => games.hostOfOwner(one) !== 'caller')!
    expect(await games.settle(games.on('caller').dispatch(id, 'remove'))).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await games.cluster.advanceByAsync(10_000)
    expect(victims.size).toBe(2)
  },
)
