import type { Commands, EntityEvent } from 'grapevine-rx/entities'
import { commands, type Game, type GameOptions, Games, initial } from './games.js'

/** A release from before `finish` and its timer, and without a handler. */
const { finish: _, ...oldCommands } = commands
const old: GameOptions = { commands: oldCommands as typeof commands, timers: {} }
const ids = Array.from({ length: 12 }, (_, i) => `game-${i}`)

describe('releases of entities', () => {
  test('an older release never commits a command that it lacks', async () => {
    const games = new Games(old)
    games.start('new', { commands })
    await games.cluster.advanceByAsync(1000)
    const outcomes = new Set<string>()
    for (const id of ids) {
      const error = (await games.settle(games.latest.dispatch(id, 'finish'))) as { code: string } | undefined
      outcomes.add(`${error?.code ?? 'committed'}: ${(await games.logOf(id))?.join()}`)
    }
    expect(outcomes).toEqual(new Set(['committed: finished']))
    expect(await games.settle(games.on('a').dispatch('x', 'finish'))).toMatchObject({ code: 'NO_HANDLER' })
  })

  test('an older release keeps the timers and events that it does not know [slow]', async () => {
    const games = new Games({})
    await games.settle(
      Promise.all([games.latest.dispatch('x', 'start', 8000), games.latest.dispatch('x', 'announce', ['won'])]),
    )
    await games.deploy('old', old)
    await games.cluster.advanceByAsync(8000)
    await games.settle(games.latest.dispatch('x', 'note', 'old'))
    expect(games.messagesOf('entities-bug')).toContainEqual(expect.stringContaining('this release has no such timer'))
    const news = jest.fn()
    const seen: string[] = []
    await games.deploy('new', { onEvent: { news } })
    games.latest.state$('x').subscribe(({ log } = initial) => seen.push(log.join()))
    await games.cluster.advanceByAsync(30_000)
    expect([seen.at(-1), news.mock.calls[0]]).toMatchObject(['old,finished', [{ text: 'won' }, { id: 'x' }]])
  })

  test('a new timer reaches an idle entity when that is read [slow]', async () => {
    const games = new Games(old)
    await games.settle(games.latest.dispatch('x', 'start', 1))
    await games.deploy('new', { commands, timers: { finish: ({ endsAtMs }) => endsAtMs } })
    expect(await games.logOf('x')).toEqual(['finished'])
  })

  test('commands and readers get the migrated state, and a migration that throws changes nothing', async () => {
    let isBroken = false
    const migrate = (stored: Game): Game => {
      if (isBroken) throw new Error('unknown shape')
      return { ...stored, log: stored.log.map((line) => line.toUpperCase()) }
    }
    const games = new Games({ migrate })
    await games.settle(games.latest.dispatch('x', 'note', 'a'))
    expect(await games.logOf('x')).toEqual(['A'])
    isBroken = true
    const failure = { code: 'MIGRATION_FAILED', cause: { message: 'unknown shape' } }
    expect(await games.settle(games.latest.dispatch('x', 'note', 'b'))).toMatchObject(failure)
    expect(await games.settle(games.latest.read('x'))).toMatchObject(failure)
    isBroken = false
    expect([await games.logOf('x'), games.messagesOf('entities-bug').length]).toEqual([['A'], 1])
  })

  test('a command cannot commit a state that migrate rejects, which nothing could repair', async () => {
    const migrate = (stored: Game): Game => {
      if (stored.log.includes('odd')) throw new Error('unknown shape')
      return stored
    }
    const games = new Games({ migrate })
    expect(await games.settle(games.latest.dispatch('x', 'note', 'odd'))).toMatchObject({ code: 'MIGRATION_FAILED' })
    expect(await games.settle(games.latest.dispatch('x', 'note', 'even'))).toBe(1)
  })

  test('no request fails if one release adds a feature, the next uses it, and that one is rolled back [slow]', async () => {
    const news = new Set<string>()
    const added: GameOptions = {
      commands,
      timers: { finish: ({ endsAtMs }) => endsAtMs },
      onEvent: { news: ({ text }) => news.add(text) },
      migrate: (stored) => ({ ...initial, ...stored }),
    }
    // Here an old command sets the timer and emits the event, too, on whichever process runs it.
    const note: Commands<Game>[string] = (game, line, { nowMs }) => ({
      state: {
        log: [...game.log, line as string],
        endsAtMs: game.endsAtMs ?? (game.log.includes('finished') ? null : nowMs + 2000),
      },
      events: [{ kind: 'news', text: 'noted' } as EntityEvent],
    })
    const uses = { ...added, commands: { ...commands, note: note as typeof commands.note } }
    const games = new Games(old)
    const announced: string[] = []
    const useOld = () => Promise.all(ids.map((id) => games.latest.dispatch(id, 'note', 'old')))
    const useNew = async () => {
      const id = `new-${announced.length}`
      announced.push(id)
      await Promise.all([
        games.latest.dispatch(id, 'start', 300),
        games.latest.dispatch(id, 'announce', [id]),
        useOld(),
      ])
    }
    await games.deploy('adds', added, () => games.cluster.settle(useOld()))
    await games.deploy('uses', uses, () => games.cluster.settle(useNew()))
    await games.deploy('back', added, () => games.cluster.settle(useOld()))
    await games.cluster.advanceByAsync(10_000)
    for (const id of announced) expect(await games.logOf(id)).toEqual(['finished'])
    const states = await games.cluster.settle(Promise.all(ids.map((id) => games.latest.read(id))))
    const summaries = states.map((game) => [game!.log.filter((line) => line === 'old').length, game!.endsAtMs])
    expect([summaries, states.some((game) => game!.log.includes('finished'))]).toEqual([ids.map(() => [9, null]), true])
    expect([news, games.diagnostics.filter(({ severity }) => severity !== 'info')]).toEqual([
      new Set([...announced, 'noted']),
      [],
    ])
  })
})
