import { ConfigError, type Json } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import { type GameOptions, Games } from './games.js'

const ids = ['a', 'b', 'c', 'd', 'e', 'f']
const bothVersions =
  /later:7000 has version 2 of the format "(entities|messages)", but this release reads only version 1/
const laterRegistration = { format: 2, process: { name: 'later' } }

/** A member that publishes what a process of another release would. */
const startLater = (games: Games, registration: Json = laterRegistration) => {
  const gossip = games.cluster.start('later', { seeds: games.cluster.names })
  gossip.namespace('entities').set('process/game', registration)
  return gossip
}

const note = (games: Games, host: string, line: string): Promise<unknown[]> =>
  games.cluster.settle(Promise.all(ids.map((id) => games.on(host).dispatch(id, 'note', line).catch(String))), 120_000)

describe('entities', () => {
  test.each<[string, GameOptions]>([
    ['a host', {}],
    ['a caller without the role', { role: 'host' }],
  ])('refuse to start as %s beside another version, and publish no registration', async (_, release) => {
    const games = new Games({}, [])
    startLater(games)
    games.start('old', release)
    const early = games.latest.dispatch('a', 'note', 'early').catch((error: unknown) => error)
    const refusal = await games.settle(games.latest.ready())
    expect(refusal).toBeInstanceOf(ConfigError)
    expect([String(refusal), ...games.messagesOf('unknown-format')]).toEqual([
      expect.stringMatching(bothVersions),
      expect.stringMatching(bothVersions),
    ])
    expect(await early).toMatchObject({ code: 'CLOSED' })
    expect(games.cluster.gossip('old').namespace('entities').get('process/game')).toBeUndefined()
  })

  test('take no call while another version is live, and then go on with their states', async () => {
    const games = new Games({ timeoutMs: 2000 }, ['a'])
    await note(games, 'a', 'one')
    const later = startLater(games)
    await games.cluster.advanceByAsync(1000)
    expect(await note(games, 'a', 'two')).toEqual(ids.map(() => expect.stringMatching(bothVersions) as string))
    expect(await games.settle(games.on('a').read('a'))).toMatchObject({ code: 'UNAVAILABLE' })
    expect(games.messagesOf('unknown-format')).toEqual([expect.stringMatching(bothVersions)])
    later.namespace('entities').delete('process/game')
    expect(await note(games, 'a', 'two')).toEqual(ids.map(() => 2))
    expect(games.messagesOf('entities-lost')).toEqual([])
  })
})

test.each<[Json, string]>([
  [{ format: 1, process: 7 }, 'does not match version 1'],
  ['text', 'has no version'],
])('the registration %j counts as present, too', async (registration, problem) => {
  const games = new Games({}, [])
  startLater(games, registration)
  games.start('old')
  expect(String(await games.settle(games.latest.ready()))).toContain(problem)
})

test.each(['migrate', 'toString', 'submit'])(
  'the unknown or malformed RPC %s is refused and reported',
  async (kind) => {
    const games = new Games({}, ['a'])
    const later = createMessages(games.cluster.start('later'), { namespace: 'entities' })
    await games.settle(games.on('a').dispatch('a', 'note', 'one'))
    const { process: to } = games.cluster.gossip('a').namespace('entities').get('process/game') as { process: string }
    const answers = await games.cluster.settle(later.request('a:7000', 'game/rpcs', { to, kind, requests: [{}] }))
    expect([answers, games.messagesOf('unknown-format')]).toEqual([
      [{ kind: 'refused' }],
      [expect.stringContaining(`the RPC "${kind}" of later:7000 names version 1`)],
    ])
  },
)
