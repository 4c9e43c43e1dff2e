import { Refusal } from 'grapevine-rx/entities'
import { z } from 'zod'
import { anyValue, valueCodecOf } from '../../../src/gossip/node/contract/schema.js'
import { encodeRequest } from '../../../src/features/entities/client/command-request.js'
import { decodeCall } from '../../../src/features/entities/runtime/commands.js'
import {
  addRefusal,
  addReply,
  noKeys,
  resultOfDuplicate,
  type UsedKeys,
} from '../../../src/features/entities/runtime/idempotency.js'
import { absent, firstDueMs, hasEffect } from '../../../src/features/entities/runtime/record.js'
import { StoredGames } from './database/stored-games.js'
import { commands, Games } from './games.js'

const dayMs = 86_400_000

const note = (games: Games, idempotencyKey: string, line = idempotencyKey) =>
  games.settle(games.latest.dispatch('x', 'note', line, { idempotencyKey }))

describe('an idempotency key', () => {
  test('is not remembered after a failure, fits only its command and input, and outlasts a deletion for a day', async () => {
    let isFailing = true
    const failingNote: typeof commands.note = (game, line) => {
      if (isFailing) throw new Error('a bug')
      return commands.note(game, line)
    }
    const games = new Games({ commands: { ...commands, note: failingNote }, idleMs: 1000 }, ['a'])
    expect(await note(games, 'k')).toMatchObject({ code: 'HANDLER_FAILED' })
    isFailing = false
    expect([await note(games, 'k'), await note(games, 'other'), await note(games, 'k')]).toEqual([1, 2, 1])
    expect(await note(games, 'k', 'another input')).toMatchObject({ code: 'KEY_REUSED' })
    await games.settle(games.latest.dispatch('x', 'remove'))
    games.cluster.time('a').step(dayMs - 10_000)
    await games.cluster.advanceByAsync(2000)
    expect([await note(games, 'k'), await games.logOf('x')]).toEqual([1, undefined])
    games.cluster.time('a').step(10_000)
    expect([await note(games, 'k'), await games.logOf('x')]).toEqual([1, ['k']])
    expect(games.messagesOf('limit-exceeded')).toEqual([])
  })

  test('makes a retry after OUTCOME_UNKNOWN safe, through a deploy and a crash [slow]', async () => {
    const games = new Games({})
    const caller = games.cluster.names.find((host) => host !== games.hostOfOwner('x'))!
    const first = games.on(caller).dispatch('x', 'note', 'k', { idempotencyKey: 'k', timeoutMs: 2 })
    expect(await games.settle(first)).toMatchObject({ code: 'OUTCOME_UNKNOWN', isRetrySafe: true })
    await games.deploy('new')
    await games.cluster.advanceByAsync(2000)
    expect(await note(games, 'later')).toBe(2)
    games.crash(games.hostOfOwner('x'))
    expect([await note(games, 'k'), await note(games, 'later'), await games.logOf('x')]).toEqual([1, 2, ['k', 'later']])
  })
})

describe('a refusal', () => {
  const setUp = () => {
    const noteIfStarted: typeof commands.note = (game, line) => {
      if (game.endsAtMs === null) throw new Refusal('NOT_YET', 'start it first', { line })
      return commands.note(game, line)
    }
    return new StoredGames({ commands: { ...commands, note: noteIfStarted } }, ['a'])
  }

  test('is final for its key, also on another process and after the state has changed', async () => {
    const games = setUp()
    await games.settle(games.latest.dispatch('x', 'finish'))
    await note(games, 'k')
    await games.settle(games.latest.dispatch('x', 'start', dayMs))
    games.crash('a')
    games.start('b', {}, { seeds: [], clockOffsetMs: dayMs - 60_000 })
    expect(await note(games, 'k')).toMatchObject({ name: 'Refusal', message: 'start it first', data: { line: 'k' } })
    expect([await note(games, 'k', 'other'), await note(games, 'new')]).toMatchObject([{ code: 'KEY_REUSED' }, 2])
  })

  test('for an unknown id creates no entity, and leaves only a bare tombstone after ten minutes', async () => {
    const games = setUp()
    await note(games, 'k')
    expect([await games.ids(), games.database.rowOf('game', 'x')?.meta]).toEqual([
      [],
      expect.stringContaining('usedKeys'),
    ])
    games.cluster.time('a').step(600_000)
    await games.cluster.advanceByAsync(2000)
    const { state, dueMs, meta } = games.database.rowOf('game', 'x')!
    expect([state, dueMs, Object.keys(JSON.parse(meta) as object)]).toEqual([
      null,
      null,
      ['format', 'revision', 'watermark'],
    ])
  })
})

describe('one wrong clock erases no key', () => {
  test.each([dayMs, -dayMs])('if the clock of the owner jumps by %i ms and back', async (stepMs) => {
    const games = new Games({})
    const time = games.cluster.time(games.hostOfOwner('x'))
    await note(games, 'before')
    time.step(stepMs)
    await note(games, 'during')
    time.step(-stepMs)
    expect([await note(games, 'before'), await note(games, 'during')]).toEqual([1, 2])
    expect(games.messagesOf('clock-skew')).toHaveLength(1)
  })

  test.each([1, 400])('if a new process starts with it, on links of %i ms', async (latencyMs) => {
    const games = new Games({}, ['a', 'b'])
    const noteAll = () =>
      games.settle(
        Promise.all(
          Array.from({ length: 12 }, (_, i) => games.latest.dispatch(`${i}`, 'note', 'k', { idempotencyKey: 'k' })),
        ),
      )
    const replies = await noteAll()
    games.cluster.network.setLinks({ latencyMs })
    games.start('c', { delaysReady: false }, { clockOffsetMs: 2 * dayMs })
    expect(await noteAll()).toEqual(replies)
    await games.ready('c')
    expect(await noteAll()).toEqual(replies)
  })
})

test('a busy entity keeps 6,000 further keys for two minutes, and takes no new key beyond that [slow]', async () => {
  const games = new StoredGames({}, ['a'])
  const start = (key: number) => games.latest.dispatch('x', 'start', dayMs, { idempotencyKey: `${key}` })
  await games.cluster.settle(Promise.all(Array.from({ length: 6100 }, (_, i) => start(i))))
  games.cluster.time('a').step(118_000)
  expect(await games.settle(start(0))).toMatchObject({ code: 'REPLY_DROPPED' })
  expect(await note(games, 'k')).toMatchObject({ code: 'OVERLOADED', isRetrySafe: true })
  expect(await games.settle(games.note('a', 'x', 'without a key'))).toBe(1)
  expect(games.messagesOf('limit-exceeded')).toEqual([expect.stringContaining('over 6000 idempotency keys')])
  games.cluster.time('a').step(3000)
  expect(await note(games, 'k')).toBe(2)
  expect(games.database.rowOf('game', 'x')?.meta).toContain('"hashed":[]')
})

test('an oversized reply keeps its key, and the owner reports that it drops the reply', async () => {
  const verbose: typeof commands.note = (game, line) => ({
    ...commands.note(game, line),
    reply: 'x'.repeat(70_000) as never,
  })
  const games = new StoredGames({ commands: { ...commands, note: verbose } }, ['a'])
  expect(await note(games, 'k')).toHaveLength(70_000)
  expect([await note(games, 'k'), await games.logOf('x')]).toMatchObject([{ code: 'REPLY_DROPPED' }, ['k']])
  expect(games.messagesOf('limit-exceeded')).toEqual([expect.stringContaining('"x" keeps only 65536 bytes')])
})

test('the reply to a retry survives a failover of the database, and the key leaves the row after a day', async () => {
  const games = new StoredGames({}, ['a'])
  games.failNextSave('not durable')
  await games.settle(games.latest.dispatch('x', 'note', 'k', { idempotencyKey: 'k', timeoutMs: 2 }))
  expect(await note(games, 'k')).toBe(1)
  games.database.failOver()
  expect(games.storedLogOf('x')).toEqual(['k'])
  expect(games.database.rowOf('game', 'x')?.meta).toContain('usedKeys')
  games.cluster.time('a').step(dayMs)
  await games.until(() => games.database.rowOf('game', 'x')?.dueMs === null, 500)
  expect(games.database.rowOf('game', 'x')?.meta).not.toContain('usedKeys')
})

test('an expired key leaves an idle row within an hour, while a newer key stays', async () => {
  const hourMs = dayMs / 24
  const games = new StoredGames({}, ['a'])
  const keysAfter = async (stepMs: number) => {
    games.cluster.time('a').step(stepMs)
    await games.cluster.advanceByAsync(2000)
    return games.database.rowOf('game', 'x')?.meta.match(/older|newer/g)
  }
  await note(games, 'older')
  games.cluster.time('a').step(22 * hourMs)
  await note(games, 'newer')
  expect([await keysAfter(hourMs), await keysAfter(2 * hourMs)]).toEqual([['older', 'newer'], ['newer']])
})

describe('the keys of an entity', () => {
  const callOf = (key: string) => ({ key, fingerprint: 'f' })
  const add = (keys: UsedKeys, key: string, result: string, nowMs: number) =>
    addReply(keys, callOf(key), result, nowMs)!
  const refuse = (keys: UsedKeys, key: string, data = '') =>
    addRefusal(keys, callOf(key), JSON.stringify({ refusal: { code: 'NO', data } }), { nowMs: 0, entityExists: true })
  const keysWith = (results: readonly string[]) =>
    results.reduce((keys, result, i) => add(keys, `${i}`, result, i), absent.usedKeys)

  test('include the last 100 refusals, which evict no other key', () => {
    let keys = keysWith(['{}'])
    for (let i = 1; i <= 101; i++) keys = refuse(keys, `${i}`)
    expect(['0', '1', '2'].map((key) => resultOfDuplicate(keys, callOf(key)))).toEqual([
      '{}',
      undefined,
      expect.stringContaining('NO'),
    ])
  })

  test('keep the code of a refusal that has no room', () => {
    expect(resultOfDuplicate(refuse(noKeys, 'k', 'x'.repeat(70_000)), callOf('k'))).toBe('{"refusal":{"code":"NO"}}')
  })

  test.each([
    { sizes: [65_536], kept: [true] },
    { sizes: [2, 65_538], kept: [true, false] },
    { sizes: [2, 65_534], kept: [true, true] },
    { sizes: [2, 2, 65_534], kept: [false, true, true] },
  ])('keep the newest 64 KiB of results with $sizes bytes', ({ sizes, kept }) => {
    const keys = keysWith(sizes.map((bytes) => 'é'.repeat(bytes / 2)))
    expect(keys.applied.map(({ result }) => result !== undefined)).toEqual(kept)
  })

  test('make their row due at their expiry, and a new key counts as an effect', () => {
    const record = { ...absent, usedKeys: keysWith(['{}']) }
    expect(firstDueMs(record)).toBe(dayMs)
    expect(hasEffect(absent, record)).toBe(true)
  })
})

describe('the fingerprint of a call', () => {
  const encode = (input: unknown, name = 'pay', codec = anyValue) =>
    encodeRequest(
      { origin: 'application', id: 'x', name, input, options: { idempotencyKey: 'k' } },
      { commands: new Map([[name, { run: () => ({}), codec }]]) },
    )
  const fingerprintOf = (...call: Parameters<typeof encode>) => decodeCall(encode(...call)).idempotency?.fingerprint

  test('is the same in all releases, and ignores the order of properties', () => {
    expect(fingerprintOf({ b: [{ d: 1, c: 2 }], a: 3 })).toBe('Wwaa_AkJsJIo0MJb')
  })

  test('differs for another command or input', () => {
    const inputs = [undefined, null, 1, '1', [1, 2], [2, 1], { 0: 1, 1: 2 }]
    expect(new Set([fingerprintOf(1, 'refund'), ...inputs.map((input) => fingerprintOf(input))]).size).toBe(8)
  })

  test('ignores the defaults of a schema, and uses its output only for an input that is not JSON', () => {
    const random = valueCodecOf(z.object({ id: z.number().default(Math.random) }))
    expect(fingerprintOf({}, 'pay', random)).toBe(fingerprintOf({}))
    expect(fingerprintOf(7n, 'pay', valueCodecOf(z.coerce.string()))).toBe(fingerprintOf('7'))
  })
})
