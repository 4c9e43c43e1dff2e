import { type Commands, Refusal } from 'grapevine-rx/entities'
import { firstValueFrom } from 'rxjs'
import { commands, type Game, Games, initial } from './games.js'

describe('entities', () => {
  const gamesWithNote = (note: Commands<Game>[string]) =>
    new Games({ commands: { ...commands, note: note as typeof commands.note } })

  test('only a command creates an entity, and a deletion ends it for read, state$ and ids', async () => {
    const games = new Games({})
    const seen: string[] = []
    games.latest.state$('x').subscribe(({ log } = initial) => seen.push(log.join()))
    const look = async () => [await games.logOf('x'), await games.ids()]
    expect(await look()).toEqual([undefined, []])
    await games.settle(games.on('a').dispatch('x', 'note', 'one'))
    expect(await look()).toEqual([['one'], ['x']])
    await games.settle(games.on('a').dispatch('x', 'remove'))
    expect(await look()).toEqual([undefined, []])
    await games.settle(games.on('a').dispatch('x', 'note', 'again'))
    expect([await look(), seen]).toEqual([
      [['again'], ['x']],
      ['', 'one', '', 'again'],
    ])
  })

  test('a refusal leaves no entity and no report, and a bug is reported with its stack', async () => {
    const games = gamesWithNote(function throwing(_, line) {
      throw line === 'refuse' ? new Refusal('FULL') : new TypeError('no such player')
    })
    expect(await games.settle(games.latest.dispatch('x', 'note', 'refuse'))).toBeInstanceOf(Refusal)
    expect(games.messagesOf('entities-bug')).toEqual([])
    expect(await games.settle(games.latest.dispatch('x', 'note', 'bug'))).toMatchObject({ code: 'HANDLER_FAILED' })
    expect([await games.ids(), games.messagesOf('entities-bug')]).toEqual([
      [],
      [expect.stringMatching(/the command "note" has failed for "x": .*no such player.*at .*throwing/s)],
    ])
  })

  test('the change that a command makes to its argument counts', async () => {
    const games = gamesWithNote((game, line) => ({ reply: (game.log as unknown[]).push(line) }))
    for (const line of ['ada', 'bob']) await games.settle(games.latest.dispatch('x', 'note', line))
    expect([await games.logOf('x'), initial.log]).toEqual([['ada', 'bob'], []])
  })

  test('the subscribers of a node share one frozen value, and a late one begins with each committed command', async () => {
    const games = new Games({})
    const reader = games.cluster.names.find((host) => host !== games.hostOfOwner('x'))!
    const owner = games.hostOfOwner('x')
    const early: Game[] = []
    games
      .on(reader)
      .state$('x')
      .subscribe((game = initial) => early.push(game))
    await games.cluster.advanceByAsync(100)
    games.cluster.pause(reader)
    await games.settle(games.on(owner).dispatch('x', 'note', 'one'))
    const late = firstValueFrom(games.on(reader).state$('x'))
    games.cluster.resume(reader)
    expect(await games.settle(late)).toBe(early[1])
    expect([early.map(({ log }) => log), Object.isFrozen(early[1]!.log)]).toEqual([[[], ['one']], true])
  })

  test('ids has each entity once, also if it needs several pages and the owners change meanwhile [slow]', async () => {
    const games = new Games({})
    const ids = Array.from({ length: 40_000 }, (_, i) => String(i).padEnd(1000, '.')).sort()
    await games.settle(Promise.all(ids.map((id) => games.latest.dispatch(id, 'note', ''))))
    const listed = games.ids()
    games.cluster.leave('a')
    expect((await listed).join() === ids.join()).toBe(true)
  })

  test('an invalid id, a missing role and a closed node give typed errors for each call', async () => {
    const games = new Games({ role: 'absent', timeoutMs: 100 })
    const { latest } = games
    const callsFor = (id: string) => [latest.dispatch(id, 'remove'), latest.read(id)]
    const errorsOf = (calls: Promise<unknown>[]) =>
      games.settle(Promise.all(calls.map((call) => call.catch((error: unknown) => error))))
    for (const id of ['', 'a\0', '\ud800', 'x'.repeat(1001), '語'.repeat(700)])
      expect(await errorsOf([...callsFor(id), firstValueFrom(latest.state$(id))])).toMatchObject(
        Array(3).fill({ code: 'INVALID_INPUT' }),
      )
    const unavailable = { code: 'UNAVAILABLE', message: expect.stringContaining('role "absent"') as unknown }
    // The caller lists the ids itself.
    expect(await errorsOf([...callsFor('x'), latest.ids()[Symbol.asyncIterator]().next()])).toMatchObject([
      unavailable,
      unavailable,
      { done: true },
    ])
    await games.settle(latest.close())
    expect(await errorsOf(callsFor('x'))).toMatchObject(Array(2).fill({ code: 'CLOSED' }))
  })
})
