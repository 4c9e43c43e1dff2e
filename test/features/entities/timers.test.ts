import { commands, type Game, Games, initial } from './games.js'

describe('the timers of entities', () => {
  test('a timer fires by itself at its time, once, and a command can move or end it', async () => {
    const games = new Games({})
    const ended = new Map<string, number>()
    const startMs = games.cluster.scheduler.now()
    for (const id of ['kept', 'moved', 'removed']) {
      const states$ = games.latest.state$(id)
      states$.subscribe(({ log } = initial) => log.length > 0 && ended.set(id, games.cluster.scheduler.now() - startMs))
      void games.latest.dispatch(id, 'start', 1000)
    }
    void games.latest.dispatch('moved', 'start', 3000)
    void games.latest.dispatch('removed', 'remove')
    await games.cluster.advanceByAsync(5000)
    expect([...ended].map(([id, ms]) => [id, Math.floor(ms / 1000)])).toEqual([
      ['kept', 1],
      ['moved', 3],
    ])
    expect(await games.logOf('kept')).toEqual(['finished'])
  })

  test('a due timer, here with a Date, runs before the next command of the same batch', async () => {
    const timers = { finish: ({ endsAtMs }: Game) => (typeof endsAtMs === 'number' ? new Date(endsAtMs) : null) }
    const games = new Games({ timers })
    const { latest } = games
    const calls = [
      latest.dispatch('x', 'note', 'a'),
      latest.dispatch('x', 'start', -1),
      latest.dispatch('x', 'note', 'b'),
    ]
    await games.settle(Promise.all(calls))
    expect(await games.logOf('x')).toEqual(['a', 'finished', 'b'])
  })

  test('a timer fires without any call after its owner has crashed [slow]', async () => {
    const fired: string[] = []
    const finish = (game: Game) => ({ ...commands.finish(game), events: [{ kind: 'news', text: 'end' }] })
    const onEvent = { news: ({ text }: { text: string }) => fired.push(text) }
    const games = new Games({ commands: { ...commands, finish }, onEvent })
    await games.settle(games.latest.dispatch('x', 'start', 1000))
    games.cluster.crash(games.hostOfOwner('x'))
    await games.cluster.advanceByAsync(10_000)
    expect([fired, await games.logOf('x')]).toEqual([['end'], ['finished']])
  })

  test.each([
    ['throws', /the timer "finish" has failed for "x".*out of order/s],
    ['leaves it due', /must end it, or move it/],
  ])('a timer whose command %s changes nothing, lets commands pass, and is tried again', async (bug, report) => {
    let isBroken = true
    const finish = (game: Game) => {
      if (isBroken && bug === 'throws') throw new Error('out of order')
      return isBroken ? { state: { ...game, log: ['wrong'] } } : commands.finish(game)
    }
    const games = new Games({ commands: { ...commands, finish: finish as typeof commands.finish } })
    const seen: string[] = []
    games.latest.state$('x').subscribe(({ log } = initial) => seen.push(log.join()))
    await games.settle(games.latest.dispatch('x', 'start', 100))
    await games.cluster.advanceByAsync(200)
    await games.settle(games.latest.dispatch('x', 'note', 'passed'))
    isBroken = false
    await games.cluster.advanceByAsync(3000)
    expect(seen.filter(Boolean)).toEqual(['passed', 'passed,finished'])
    expect(games.messagesOf('entities-bug')).toEqual([expect.stringMatching(report)])
  })

  test.each([
    { runs: 2500, length: 0 },
    { runs: 25, length: 400_000 },
  ])(
    'commands get OVERLOADED while a timer catches up with $runs runs on $length characters, and it misses none [slow]',
    async (backlog) => {
      const finish = ({ log, endsAtMs }: Game) => {
        const runs = Number(log[0] ?? 0) + 1
        return {
          state: {
            log: [String(runs), 'x'.repeat(backlog.length)],
            endsAtMs: runs === backlog.runs ? null : endsAtMs! + 1,
          },
        }
      }
      const timeoutMs = 5000
      const games = new Games({
        timeoutMs,
        commands: { ...commands, finish: finish as typeof commands.finish },
      })
      const { latest } = games
      // A new owner would split the batch after "start", and the timer could catch up before the rest arrives.
      await games.cluster.advanceByAsync(timeoutMs)
      // While the first command is in flight, the other two form one batch.
      void latest.dispatch('x', 'remove')
      void latest.dispatch('x', 'start', -10_000)
      expect(await games.settle(latest.dispatch('x', 'note', 'early'))).toMatchObject({ code: 'OVERLOADED' })
      await games.cluster.advanceByAsync(3000)
      expect((await games.logOf('x'))?.[0]).toBe(String(backlog.runs))
    },
  )

  test('a waiting timer costs no work, and idleMs does not remove its entity [slow]', async () => {
    const finish = jest.fn(({ endsAtMs }: Game) => endsAtMs)
    const games = new Games({ timers: { finish }, idleMs: 1000 })
    await games.settle(games.latest.dispatch('x', 'start', 5000))
    finish.mockClear()
    await games.cluster.advanceByAsync(4500)
    expect(finish).not.toHaveBeenCalled()
    await games.cluster.advanceByAsync(1000)
    expect(await games.logOf('x')).toEqual(['finished'])
  })
})
