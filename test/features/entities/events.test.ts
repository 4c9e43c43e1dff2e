import type { EventContext } from 'grapevine-rx/entities'
import { NEVER, Observable, of, Subject } from 'rxjs'
import { commands, type Game, Games } from './games.js'

type News = { readonly text: string }

describe('the events of entities', () => {
  /** Games whose handler records each call, and then does what the test wants. */
  const gamesWith = (handle: (text: string, context: EventContext) => unknown, options = {}) => {
    const calls: { text: string; key: string }[] = []
    const news = ({ text }: News, context: EventContext): unknown => {
      calls.push({ text, key: context.key })
      return handle(text, context)
    }
    const games = new Games({ onEvent: { news }, ...options })
    return { games, calls, texts: () => calls.map(({ text }) => text) }
  }

  test('each event waits for its predecessor, which may return a value, a promise, an Observable, or a promise of one', async () => {
    const ends = { observable: new Subject<void>(), both: new Subject<void>() }
    const results: Record<string, unknown> = {
      value: 1,
      promise: Promise.resolve(),
      observable: ends.observable,
      both: Promise.resolve(ends.both),
      last: of(1, 2),
    }
    const { games, calls, texts } = gamesWith((text) => results[text])
    await games.settle(games.latest.dispatch('x', 'announce', Object.keys(results)))
    const counts: number[] = []
    for (const end of [ends.observable, ends.both, new Subject<void>()]) {
      await games.cluster.advanceByAsync(100)
      counts.push(calls.length)
      end.complete()
    }
    await games.cluster.advanceByAsync(6000)
    expect([counts, texts(), new Set(calls.map(({ key }) => key)).size]).toEqual([[3, 4, 5], Object.keys(results), 5])
  })

  test('a handler that throws or hangs is reported and called again with the same key, and blocks no other entity', async () => {
    const attempts = [() => Promise.reject(new Error('no mail')), () => NEVER]
    const handle = (text: string) => (text === 'first' ? attempts.shift()?.() : undefined)
    const { games, calls, texts } = gamesWith(handle, { handlerTimeoutMs: 1000 })
    await games.settle(games.latest.dispatch('x', 'announce', ['first', 'second']))
    await games.settle(games.latest.dispatch('y', 'announce', ['other']))
    await games.cluster.advanceByAsync(4500)
    expect(texts()).toEqual(['first', 'other', 'first', 'first', 'second'])
    expect(new Set(calls.map(({ key }) => key)).size).toBe(3)
    expect(games.messagesOf('entities-event-failed')).toEqual([
      expect.stringMatching(/"news" has failed for "x".*no mail/s),
    ])
  })

  test('an event outlives the deletion of its entity, idleMs and the crash of its owner [slow]', async () => {
    let isDown = true
    const { games, calls } = gamesWith(() => (isDown ? NEVER : undefined), { idleMs: 500 })
    await games.settle(
      Promise.all([games.latest.dispatch('x', 'announce', ['won']), games.latest.dispatch('x', 'remove')]),
    )
    await games.cluster.advanceByAsync(2000)
    games.cluster.crash(games.hostOfOwner('x'))
    isDown = false
    const [first] = calls.splice(0)
    await games.cluster.advanceByAsync(12_000)
    expect([calls, await games.logOf('x')]).toEqual([[first], undefined])
  })

  test('an owner that is cut off from its peers still commits a command, and delivers its event', async () => {
    const { games, texts } = gamesWith(() => undefined, { timeoutMs: 1000 })
    const owner = games.hostOfOwner('x')
    games.cluster.network.partition(
      [owner],
      games.cluster.names.filter((host) => host !== owner),
    )
    const outcome = await games.settle(games.on(owner).dispatch('x', 'announce', ['won']))
    await games.cluster.advanceByAsync(100)
    expect([outcome, texts()]).toEqual([undefined, ['won']])
  })

  test('a handler whose teardown throws is reported, and stops neither its process nor the handover [slow]', async () => {
    const hostile$ = new Observable(() => () => {
      throw new Error('cannot stop')
    })
    const results = [hostile$]
    const { games, texts } = gamesWith(() => results.shift(), { handlerTimeoutMs: 1000 })
    await games.settle(games.latest.dispatch('x', 'announce', ['won']))
    await games.cluster.advanceByAsync(10)
    games.cluster.leave(games.hostOfOwner('x'))
    await games.cluster.advanceByAsync(7000)
    expect([texts(), games.messagesOf('entities-event-failed').length, games.cluster.names.length]).toEqual([
      ['won', 'won'],
      1,
      2,
    ])
  })

  describe('an entity that is full of events', () => {
    const large = 'x'.repeat(150_000)

    test('refuses further ones, but not those of handlers, so two such entities that serve each other drain [slow]', async () => {
      const gate = new Subject<void>()
      const handle = async (text: string, { id }: EventContext) => {
        if (text === 'first') await gate.forEach(() => undefined)
        if (text === 'echo') return
        for (const to of ['x', 'y']) await games.on(games.hostOfOwner(id)).dispatch(to, 'announce', ['echo'])
      }
      const { games, texts } = gamesWith(handle)
      for (const id of ['x', 'y']) await games.settle(games.latest.dispatch(id, 'announce', ['first', large, large]))
      expect(await games.settle(games.latest.dispatch('x', 'announce', ['more']))).toMatchObject({ code: 'OVERLOADED' })
      expect(await games.settle(games.latest.dispatch('x', 'note', 'without an event'))).toBe(1)
      gate.complete()
      await games.cluster.advanceByAsync(500)
      expect([texts().filter((text) => text === 'echo').length, games.messagesOf('entities-event-failed')]).toEqual([
        12,
        [],
      ])
    })

    test('lets no command pass a due timer that waits for room for its event', async () => {
      const gate = new Subject<void>()
      const finish = (game: Game) => ({ ...commands.finish(game), events: [{ kind: 'news', text: 'end' }] })
      const { games } = gamesWith(() => gate, { commands: { ...commands, finish } })
      await games.settle(games.latest.dispatch('x', 'announce', [large, large]))
      await games.settle(games.latest.dispatch('x', 'start', 0))
      expect(await games.settle(games.latest.dispatch('x', 'note', 'late'))).toMatchObject({ code: 'OVERLOADED' })
      gate.complete()
      await games.cluster.advanceByAsync(2000)
      expect([await games.logOf('x'), games.messagesOf('entities-bug')]).toEqual([['finished'], []])
    })
  })
})
