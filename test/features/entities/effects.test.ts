import { type DeadLetter, type EventContext, Refusal } from 'grapevine-rx/entities'
import { interval, NEVER, Subject, timer } from 'rxjs'
import { registryOf } from '../../../src/features/entities/inspection/registry.js'
import { StoredGames } from './database/stored-games.js'
import { commands, type Game, type GameOptions, Games } from './games.js'

const idsOf = (length: number): string[] => Array.from({ length }, (_, i) => `g${i}`)

const announce = (games: Games, ids: readonly string[], texts: readonly string[]) =>
  games.cluster.settle(Promise.all(ids.map((id) => games.latest.dispatch(id, 'announce', texts))))

const deadLettersOf = (games: Games): Promise<DeadLetter[]> => {
  const collect = async (): Promise<DeadLetter[]> => {
    const letters: DeadLetter[] = []
    for await (const letter of games.latest.deadLetters.list()) letters.push(letter)
    return letters
  }
  return games.cluster.settle(collect())
}

const refuse = (): never => {
  throw new Refusal('DECLINED', 'no funds', { left: 0 })
}

describe('the effects of entities:', () => {
  type Handle = (text: string, context: EventContext<typeof commands>) => unknown
  const setUp = (hosts: string[], handle: Handle, options: GameOptions = {}) => {
    const calls: (EventContext<typeof commands> & { text: string })[] = []
    const news = ({ text }: { text: string }, context: EventContext<typeof commands>): unknown => {
      calls.push({ ...context, text })
      return handle(text, context)
    }
    const games = new Games({ onEvent: { news }, ...options }, hosts)
    const textsOf = (id: string): string =>
      calls
        .filter((call) => call.id === id)
        .map(({ text }) => text)
        .join()
    return { games, calls, textsOf, wait$: (ms: number) => timer(ms, games.cluster.scheduler) }
  }

  test('a dead letter keeps its error, is no entity, and can be retried once or discarded', async () => {
    const { games, calls, textsOf } = setUp(['a'], (text) => text === 'pay' && refuse(), { idleMs: 1000 })
    const { deadLetters } = games.latest
    await announce(games, ['x'], ['pay', 'refund'])
    await games.cluster.advanceByAsync(2000)
    const { key, sequence } = calls[0]!
    const error = { name: 'Refusal', code: 'DECLINED', message: 'no funds', data: { left: 0 } }
    expect(await deadLettersOf(games)).toMatchObject([
      { key, id: 'x', event: { text: 'pay' }, reason: 'refused', error },
    ])
    expect([await games.ids(), games.messagesOf('entities-dead-letter')]).toEqual([[], [expect.stringContaining(key)]])
    expect(await games.settle(Promise.all([deadLetters.retry(key), deadLetters.retry(key)]))).toEqual([true, false])
    await games.cluster.advanceByAsync(500)
    expect([textsOf('x'), calls[2]]).toMatchObject(['pay,refund,pay', { key, sequence, attempt: 1 }])
    expect([await games.settle(deadLetters.discard(key)), await games.settle(deadLetters.retry(key))]).toEqual([
      true,
      false,
    ])
  })

  test('dead letters are listed and replayed in their order, across pages [slow]', async () => {
    const { games, calls } = setUp(['a'], (_, { isReplay }) => isReplay || refuse())
    await announce(games, ['x'], idsOf(120))
    await games.cluster.advanceByAsync(2000)
    const originals = calls.splice(0).map(({ key, sequence }) => ({ key, sequence }))
    const letters = await deadLettersOf(games)
    for (const { key } of letters) await games.settle(games.latest.deadLetters.retry(key))
    await games.cluster.advanceByAsync(2000)
    expect([letters, calls, await deadLettersOf(games)]).toMatchObject([originals, originals, []])
  })

  test('a handler that succeeds in a partition leaves no dead letter [slow]', async () => {
    const hosts = ['a', 'b', 'c', 'd', 'e']
    const { games, wait$ } = setUp(hosts, () => wait$(15_000))
    games.cluster.network.partition(...hosts.map((host) => [host]))
    await games.cluster.advanceByAsync(10_000)
    await announce(games, ['x'], ['pay'])
    await games.cluster.advanceByAsync(50_000)
    expect(games.messagesOf('entities-dead-letter')).toEqual([expect.stringContaining('quarantined')])
    expect(await deadLettersOf(games)).toEqual([])
  })

  test('an owner that wakes from a pause keeps the claim of a runner that has restarted meanwhile [slow]', async () => {
    const { games, calls, wait$ } = setUp(['a', 'b', 'c'], () => wait$(5000))
    const ids = idsOf(20).filter((id) => games.hostOfOwner(id) === 'c')
    await games.leave('b')
    games.cluster.pause('c')
    games.cluster.network.partition(['c'])
    await games.cluster.advanceByAsync(10_000)
    games.start('b')
    await games.ready('b')
    await announce(games, ids, ['pay'])
    games.cluster.resume('c')
    await games.settle(Promise.all(ids.map((id) => games.on('c').dispatch(id, 'note', 'awake'))))
    await games.cluster.advanceByAsync(600)
    games.cluster.network.heal()
    await games.cluster.advanceByAsync(6000)
    expect(calls.map(({ id }) => id).toSorted()).toEqual(ids.toSorted())
  })

  test('the last process delivers what it can while it leaves, and waits for no retry', async () => {
    const { games, textsOf, wait$ } = setUp(['a'], (text) =>
      text === 'bad' ? Promise.reject(new Error(text)) : wait$(50),
    )
    await announce(games, ['x'], ['1', '2', 'bad', '3'])
    const startMs = games.nowMs
    await games.leave('a')
    expect([textsOf('x'), games.nowMs - startMs < 400]).toEqual(['1,2,bad', true])
  })

  test('the last process delivers beside a starting peer that lacks these entities', async () => {
    const { games, textsOf, wait$ } = setUp(['a'], () => wait$(50))
    games.cluster.network.setLinks({ latencyMs: 80 })
    games.cluster.prepare('b', { seeds: ['a'] }).delayReady('its cache', NEVER)
    games.cluster.run('b')
    games.cluster.advanceBy(1000)
    await games.settle(games.on('a').dispatch('x', 'announce', ['1', '2', '3']))
    await games.leave('a')
    expect([textsOf('x'), games.messagesOf('leave-timeout')]).toEqual(['1,2,3', []])
  })

  test('a drain waits for a running handler, and the last process starts none that its timeout would cut off', async () => {
    const { games, textsOf, wait$ } = setUp(['a'], () => wait$(400))
    const gossip = games.cluster.gossip('a')
    await announce(games, ['x'], ['1', '2', '3'])
    await games.settle(gossip.drain({ timeoutMs: 1000 }))
    expect([textsOf('x'), games.messagesOf('leave-timeout')]).toEqual(['1,2', []])
    expect(registryOf(gossip).effectCounters.get('game')!.of('news')).toMatchObject({ running: 0, succeeded: 2 })
    await games.cluster.advanceByAsync(1000)
    expect(registryOf(gossip).openTypes.get('game')!.oldestAges().eventMs).toBeGreaterThanOrEqual(1800)
  })

  test('a handler can dispatch although the outbox has filled up since it began', async () => {
    const { games, calls, wait$ } = setUp(['a'], () => wait$(1000))
    await announce(games, ['x'], ['pay'])
    await games.cluster.advanceByAsync(10)
    for (let i = 0; i < 3; i++) await announce(games, ['x'], ['x'.repeat(90_000)])
    expect(await games.settle(games.latest.dispatch('x', 'announce', ['more']))).toMatchObject({ code: 'OVERLOADED' })
    expect(await games.settle(calls[0]!.dispatch('x', 'announce', ['paid']))).toBeUndefined()
  })

  test('a read and a command wait for a timer whose attempt must be recorded first', async () => {
    const { games } = setUp(['a'], () => undefined)
    const { dispatch } = games.latest
    const both = Promise.all([
      dispatch('x', 'start', -60_000).then(() => games.latest.read('x')),
      dispatch('y', 'start', -60_000).then(() => dispatch('y', 'note', 'late')),
    ])
    expect(await games.settle(both)).toMatchObject([{ log: ['finished'] }, 2])
  })

  test('deploys and a scale-up run each event once and in order, while handlers dispatch [slow]', async () => {
    const { games, textsOf, wait$ } = setUp(
      ['a', 'b'],
      async (text, { id, dispatch }) => {
        await wait$(2000).forEach(() => undefined)
        await dispatch(id, 'note', text)
      },
      { handlerConcurrency: 8 },
    )
    await announce(games, idsOf(40), ['1', '2', '3'])
    await games.deploy('n')
    games.start('extra')
    await games.deploy('m')
    await games.cluster.advanceByAsync(15_000)
    for (const id of idsOf(40)) expect([textsOf(id), await games.logOf(id)]).toEqual(['1,2,3', ['1', '2', '3']])
  })

  test('an entity that keeps getting commands moves under its handler [slow]', async () => {
    const { games, textsOf, wait$ } = setUp(['a'], () => wait$(1500))
    await announce(games, ['x'], ['1', '2'])
    games.start('b')
    await games.ready('b')
    games.cluster.leave('a')
    const bids = interval(5, games.cluster.scheduler).subscribe(() => void games.latest.dispatch('x', 'start', 1e6))
    await games.until(() => !games.cluster.names.includes('a'))
    bids.unsubscribe()
    await games.cluster.advanceByAsync(10_000)
    expect([textsOf('x'), games.messagesOf('leave-timeout')]).toEqual(['1,2', []])
  })

  test('a deploy keeps the count of attempts, the order and the dead letters [slow]', async () => {
    const { games, calls } = setUp(['a', 'b'], (text) => text === 'bad' && Promise.reject(new Error(text)), {
      retry: { maxRetries: 3 },
    })
    await announce(games, ['x'], ['bad', 'good'])
    await games.deploy('n')
    await games.cluster.advanceByAsync(12_000)
    await games.deploy('m')
    expect(calls.map(({ text, attempt }) => `${text}${attempt}`).join()).toBe('bad1,bad2,bad3,bad4,good1')
    expect(await deadLettersOf(games)).toMatchObject([{ reason: 'failed', attempts: 4 }])
  })

  test('a process that never becomes ready runs no handler, and holds no event back [slow]', async () => {
    const { games, calls } = setUp(['a'], () => undefined)
    const news = jest.fn()
    games.cluster.prepare('b').delayReady('a broken release', NEVER)
    games.create('b', { onEvent: { news } })
    games.cluster.run('b')
    await games.cluster.advanceByAsync(3000)
    await announce(games, idsOf(20), ['1'])
    await games.cluster.advanceByAsync(100)
    expect([calls.length, news.mock.calls]).toEqual([20, []])
  })

  test('a list has all of 250 small and five large dead letters [slow]', async () => {
    const { games } = setUp(['a'], refuse)
    await announce(games, idsOf(250), ['small'])
    await games.cluster.advanceByAsync(1000)
    expect(await deadLettersOf(games)).toHaveLength(250)
    await announce(games, idsOf(5), ['"'.repeat(500_000)])
    await games.cluster.advanceByAsync(1000)
    const letters = await deadLettersOf(games)
    expect(letters).toHaveLength(255)
  })
})

describe('after crashes,', () => {
  test.each(['handler', 'timer'])(
    'a %s that kills its process is quarantined alone, and can be retried [slow]',
    async (killer) => {
      const games = new StoredGames({}, [])
      const { cluster } = games
      const paid = new Set<string>()
      const dead = new Set<string>()
      let isRepaired = false
      const start = (host: string): void => {
        const work = (kind: string, id: string): void => {
          if (kind !== killer || id !== 'bad' || isRepaired || dead.has(host)) return
          dead.add(host)
          cluster.scheduler.schedule(() => games.crash(host))
          cluster.scheduler.schedule(() => start(`${host}x`), 2000)
        }
        const finish = (game: Game, _?: unknown, about?: { id: string }) => {
          work('timer', about!.id)
          return { ...commands.finish(game), ...commands.announce(game, ['first', 'pay']) }
        }
        const news = async ({ text }: { text: string }, { id }: { id: string }): Promise<void> => {
          if (text === 'first') return
          await timer(id === 'bad' ? 500 : 2000, cluster.scheduler).forEach(() => work('handler', id))
          await (dead.has(host) ? NEVER.forEach(() => undefined) : Promise.resolve(paid.add(id)))
        }
        games.start(host, { commands: { ...commands, finish }, onEvent: { news } })
      }
      games.fateOf = ({ host }) => (dead.has(host) ? 'hangs' : undefined)
      start('a')
      await cluster.advanceByAsync(5000)
      await games.settle(Promise.all(['bad', ...idsOf(20)].map((id) => games.latest.dispatch(id, 'start', 1000))))
      const isOver = (): boolean => paid.size === 20 && games.messagesOf('entities-dead-letter').length > 0
      await cluster.runUntilAsync(isOver, 150_000, 1000)
      await cluster.advanceByAsync(3000)
      const letters = await deadLettersOf(games)
      expect([letters, paid.size, dead.size]).toMatchObject([
        [{ id: 'bad', reason: 'quarantined' }],
        20,
        killer === 'timer' ? 4 : 5,
      ])
      expect(games.messagesOf('entities-dead-letter')).toEqual([expect.stringContaining('"bad"')])
      isRepaired = true
      await games.settle(games.latest.deadLetters.retry(letters[0]!.key))
      await games.until(() => paid.has('bad'))
      expect(await deadLettersOf(games)).toEqual([])
    },
  )
})

test('a draining process starts no handler if it has missed that its successor is ready', async () => {
  const oldHandler = jest.fn()
  const newHandler = jest.fn()
  const games = new StoredGames({ onEvent: { news: oldHandler } }, ['a'])
  const { cluster } = games
  const startUp = new Subject<never>()
  cluster.prepare('b', { seeds: ['a'] }).delayReady('its cache', startUp)
  cluster.run('b')
  cluster.advanceBy(1000)
  cluster.network.setLinks({ latencyMs: 300 })
  const store = games.database.storeFor('b', () => cluster.time('b'))
  games.create('b', { store, onEvent: { news: newHandler }, delaysReady: false })
  await games.until(() => cluster.gossip('b').namespace('entities').get('process/game') !== undefined)
  startUp.complete()
  await games.ready('b')
  void games.on('a').dispatch('x', 'announce', ['pay'])
  await games.leave('a')
  await games.until(() => oldHandler.mock.calls.length + newHandler.mock.calls.length > 0)
  expect([oldHandler.mock.calls.length, newHandler.mock.calls.length]).toEqual([0, 1])
})

test('an event stays until its dead letter is saved, and that survives a failed retry and a resent write', async () => {
  const news = jest.fn().mockImplementationOnce(refuse)
  const games = new StoredGames({ onEvent: { news }, timeoutMs: 600 }, ['a'])
  games.fateOf = ({ method, type }) => (method === 'save' && type !== 'game' ? 'refused' : undefined)
  await announce(games, ['x'], ['pay'])
  await games.cluster.advanceByAsync(1100)
  expect(games.database.rowOf('game', 'x')?.meta).toContain('pay')
  games.fateOf = () => undefined
  await games.cluster.advanceByAsync(2000)
  const { key } = (await deadLettersOf(games))[0]!
  const row = games.database.rowOf('grapevine-rx:dead-letters:game', key)
  expect(row?.state).toBe('{"id":"x","kind":"news","reason":"refused"}')
  games.fateOf = ({ type }) => (type === 'game' ? 'refused' : undefined)
  expect(await games.settle(games.latest.deadLetters.retry(key))).toBeInstanceOf(Error)
  games.failNextSave('resent')
  expect([await games.settle(games.latest.deadLetters.retry(key)), await deadLettersOf(games)]).toEqual([true, []])
  expect(news).toHaveBeenCalledTimes(2)
})

describe('the retry of a dead letter', () => {
  /** Starts a retry whose last write, the removal of the letter, meets an outage. */
  const retryWithOutage = async (outageMs: number) => {
    const news = jest.fn().mockImplementationOnce(refuse)
    const games = new StoredGames({ onEvent: { news }, timeoutMs: 3000 }, ['a'])
    await announce(games, ['x'], ['pay'])
    await games.cluster.advanceByAsync(2000)
    const { key } = (await deadLettersOf(games))[0]!
    const lastGoodSave = games.saves.length + 2
    const untilMs = games.nowMs + outageMs
    games.fateOf = () => (games.saves.length > lastGoodSave && games.nowMs < untilMs ? 'refused' : undefined)
    return { games, news, retry: games.latest.deadLetters.retry(key) }
  }
  const unknown: unknown = expect.objectContaining({ code: 'OUTCOME_UNKNOWN', isRetrySafe: false })

  test.each([
    [1000, true],
    [4000, unknown],
  ])('delivers once and removes the letter in an outage of %i ms', async (outageMs, outcome) => {
    const { games, news, retry } = await retryWithOutage(outageMs)
    expect(await games.settle(retry)).toEqual(outcome)
    await games.cluster.advanceByAsync(7000)
    expect([news.mock.calls.length, await deadLettersOf(games)]).toEqual([2, []])
  })

  test('is not safe to repeat if its node stops after the first write', async () => {
    const { games, retry } = await retryWithOutage(1000)
    await games.cluster.advanceByAsync(200)
    void games.cluster.gossip('a').stop()
    expect(await games.settle(retry)).toEqual(unknown)
  })
})

test('a runner that refuses an event after another has delivered it adds no dead letter', async () => {
  const slow = new Subject<never>()
  const games = new StoredGames({ onEvent: { news: () => slow } }, ['a'])
  await announce(games, ['x'], ['pay'])
  const news = jest.fn()
  games.start('z', { onEvent: { news } }, { seeds: [] })
  await games.until(() => news.mock.calls.length > 0, 500)
  await games.cluster.advanceByAsync(500)
  expect(slow.observed).toBe(true)
  slow.error(new Refusal('DUPLICATE'))
  await games.cluster.advanceByAsync(500)
  expect([await deadLettersOf(games), games.messagesOf('entities-dead-letter')]).toEqual([[], []])
})

test('a backlog in a database drains at the pace of its receiver with three writes for an event, beside other kinds [slow]', async () => {
  const count = 2500
  const other = { ...commands, ping: () => ({ events: [{ kind: 'ping' }] }) }
  const games = new StoredGames({ commands: other }, ['a'])
  await announce(games, idsOf(count), ['mail'])
  await games.settle(games.latest.dispatch('x', 'ping' as 'finish'))
  const news = jest.fn(() => timer(200, games.cluster.scheduler))
  const ping = jest.fn()
  games.replaceAll({ onEvent: { news, ping } })
  await games.until(() => news.mock.calls.length > 0)
  await games.cluster.advanceByAsync(1000)
  expect([ping.mock.calls.length, await games.timed(games.note('ax', 'y', 'line'))]).toEqual([
    1,
    { result: 1, seconds: 0 },
  ])
  await games.cluster.advanceByAsync((count / 32) * 200)
  const rowsIn = (method: string): number =>
    games.calls.filter((call) => call.method === method).flatMap(({ ids }) => ids.filter((id) => /^g\d/.test(id)))
      .length
  expect([news.mock.calls.length, rowsIn('save')]).toEqual([count, 3 * count])
  expect(rowsIn('load')).toBeLessThan(2.2 * count)
})

test('two clusters on one database do not quarantine a slow event by revoking each other’s claims', async () => {
  const options = { onEvent: { news: () => NEVER }, handlerTimeoutMs: 15_000, retry: { maxRetries: 1 } }
  const games = new StoredGames(options, ['a'])
  games.start('z', options, { seeds: [] })
  games.cluster.advanceBy(4000)
  await announce(games, ['x'], ['won'])
  for (let round = 0; round < 30; round++) {
    for (const host of ['a', 'z']) await games.settle(games.note(host, 'x', host))
    await games.cluster.advanceByAsync(2000)
  }
  expect(await deadLettersOf(games)).toMatchObject([{ reason: 'failed', attempts: 2 }])
})
