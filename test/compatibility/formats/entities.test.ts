import { firstValueFrom, Subject } from 'rxjs'
import { EntityNode } from '../../../src/features/entities/entity-node.js'
import { type Commands, Refusal } from '../../../src/features/entities/index.js'
import { registryOf } from '../../../src/features/entities/inspection/registry.js'
import { decodeCall, encodeCall } from '../../../src/features/entities/runtime/commands.js'
import { entitiesFormat } from '../../../src/features/entities/cluster/registration.js'
import { applyUpdate, type Patch } from '../../../src/features/entities/cluster/patches.js'
import { nameOf } from '../../../src/features/entities/cluster/process.js'
import { submitRpc } from '../../../src/features/entities/cluster/rpcs.js'
import { settingsOf } from '../../../src/features/entities/settings.js'
import { createFeatureMessages } from '../../../src/features/messages/create-messages.js'
import { memoryStore, SimulatedCluster } from '../../../src/tools/testing/index.js'
import { commands, type Game, type GameOptions, Games } from '../../features/entities/games.js'
import { EntityTraffic, exampleOf, type Exchange } from './entity-traffic.js'
import { goldenExamples } from './golden.js'

const golden = goldenExamples(entitiesFormat)

afterEach(() => jest.restoreAllMocks())

describe('the hashes of entities', () => {
  test('give each id its golden owner, and a runner-up in another zone', () => {
    const cluster = new SimulatedCluster()
    const settings = settingsOf({ initial: 0, commands: {}, store: memoryStore() })
    for (const [host, machine] of Object.entries(golden['zones'] as Record<string, string>))
      new EntityNode(cluster.start(host, { machine }), 'game', settings)
    const { placement } = new EntityNode(cluster.start('caller'), 'game', { ...settings, role: 'absent' }).context
    cluster.advanceBy(5000)
    for (const [id, names] of Object.entries(golden['owners'] as Record<string, string>)) {
      const owner = placement.ownerOf(id)!
      expect(`${nameOf(owner)} ${nameOf(placement.substituteFor(owner, id))}`).toBe(names)
    }
  })

  test('let the golden patch fit its text, and no other', () => {
    const { before, patch, after } = golden['patch'] as unknown as { before: string; patch: Patch; after: string }
    expect([applyUpdate(before, patch), applyUpdate(before.toUpperCase(), patch)]).toEqual([after, undefined])
  })
})

test('calls are written and read as in the golden examples', () => {
  for (const { call, text } of golden['calls'] as unknown as { call: ReturnType<typeof decodeCall>; text: string }[])
    expect([encodeCall(call), decodeCall(text)]).toEqual([text, call])
})

test('a caller accepts the golden responses to unapplied batches', () => {
  const responses = golden['unapplied batches'] as readonly unknown[]
  expect(responses.filter(submitRpc.response.is)).toEqual(responses)
})

test('a process publishes the golden registration, and deletes it when it closes', async () => {
  const games = new Games({}, ['a'])
  const keys = games.cluster.gossip('a').namespace('entities')
  games.cluster.advanceBy(3000)
  expect(exampleOf(Object.fromEntries(keys.entries('a:7000')))).toEqual(golden['keys'])
  await games.settle(games.latest.close())
  expect(keys.get('process/game')).toBeUndefined()
})

test('a process asks for the time, and tells it, as in the golden example', async () => {
  const { topic, request, response } = golden['clock'] as { topic: string; request: null; response: number }
  const { cluster } = new Games({}, ['a'])
  const peer = createFeatureMessages(cluster.start('b'), { namespace: 'entities' })
  const answer = jest.fn((_: unknown) => response)
  peer.answer(topic, answer)
  await cluster.advanceByAsync(999) // The request takes another millisecond.
  expect(await cluster.settle(firstValueFrom(peer.request('a:7000', topic, request)))).toBe(response)
  expect(answer.mock.calls.map(([asked]) => asked)).toEqual([request])
})

// The nodes of these runs also read what they write, or the calls would not succeed.
describe('the traffic of entities', () => {
  /** This entity moves when the host `b` starts. */
  const id = 'lobby'
  const endsAtMs = 4_000_000_000_000

  const release = {
    commands: {
      ...commands,
      open: () => ({ state: { log: [], endsAtMs }, events: [{ kind: 'news' as const, text: 'open' }] }),
      refuse: () => {
        throw new Refusal('FULL', 'the game is full', { seats: 2 })
      },
    } satisfies Commands<Game>,
  } as GameOptions

  const play = async (games: Games, calls: readonly (readonly [name: string, input?: unknown])[]): Promise<void> => {
    for (const [name, input] of calls) await games.settle(games.on('a').dispatch(id, name as 'note', input as string))
  }

  /** Changes, watches, lists and deletes the entity. */
  const useEntity = async (games: Games): Promise<void> => {
    const watch = games.on('a').state$(id).subscribe()
    await games.cluster.advanceByAsync(100)
    await play(games, [['note', 'one'], ['refuse'], ['note', 'x'.repeat(1024)], ['note', 'two']])
    await games.ids()
    await games.cluster.settle(registryOf(games.cluster.gossip('a')).openTypes.get('game')!.lookUp.report$(id))
    await play(games, [['remove']])
    watch.unsubscribe()
  }

  test('has the golden examples, and no other topic or RPC', async () => {
    const traffic = new EntityTraffic()
    const handled = new Subject<void>()
    const games = new Games({ ...release, onEvent: { news: () => handled } }, ['a'])
    await play(games, [['open']])
    games.start('b')
    await games.cluster.advanceByAsync(5000)
    handled.complete()
    await games.cluster.advanceByAsync(100)
    await play(games, [['start', 2000]])
    games.cluster.crash('b')
    await games.cluster.advanceByAsync(10_000)
    await useEntity(games)

    const examples = golden['traffic'] as unknown as Record<string, readonly Exchange[]>
    expect([...traffic.byTopic.keys()].sort()).toEqual(Object.keys(examples).sort())
    for (const [topic, exchanges] of Object.entries(examples))
      for (const exchange of exchanges) expect(traffic.byTopic.get(topic)).toContainEqual(exchange)
  })
})
