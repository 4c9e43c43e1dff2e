import type { Saved } from 'grapevine-rx/entities'
import { shardOf } from '../../src/entities/protocol.js'
import { type CounterOptions, Fleet, ids } from './fleet.js'

/** A database in memory, and the options that use it. */
const database = () => {
  const rows = new Map<string, Saved<number>>()
  const load = jest.fn((id: string) => Promise.resolve(rows.get(id)))
  const save = jest.fn((id: string, saved: Saved<number>) => Promise.resolve(rows.set(id, saved)))
  return { rows, load, save, options: { load, save, idleMs: 2000 } satisfies CounterOptions }
}

test('an idle entity is saved and removed, and its next command loads it again', async () => {
  const { rows, load, options } = database()
  const fleet = new Fleet(['a', 'b'], options)
  await fleet.settle([fleet.on('a').dispatch('x', 5), fleet.on('b').dispatch('x', 2)])
  await fleet.cluster.advanceByAsync(4000)
  expect(rows.get('x')).toEqual({ state: 7, version: 2 })
  expect([await fleet.settle([fleet.on('a').dispatch('x', 1)]), load.mock.calls.length]).toEqual([[8], 2])
})

test('without save, an idle entity is deleted unless it has a subscriber', async () => {
  const fleet = new Fleet(['a', 'b'], { idleMs: 2000 })
  const addToBoth = () => fleet.settle(['idle', 'watched'].map((id) => fleet.on('a').dispatch(id, 1)))
  fleet.on('b').state$('watched').subscribe()
  await addToBoth()
  fleet.cluster.advanceBy(4000)
  expect(await addToBoth()).toEqual([1, 2])
})

test('state$ does not go back if it begins while its entity is being deleted', async () => {
  const fleet = new Fleet(['a', 'b'], { idleMs: 2000 }, { link: { latencyMs: 100 } })
  const seen = new Map(ids.slice(0, 20).map((id) => [id, [] as number[]]))
  const addToAll = () => fleet.settle([...seen.keys()].map((id) => fleet.on('a').dispatch(id, 1)))
  await addToAll()
  await fleet.cluster.advanceByAsync(1500)
  for (const [id, counts] of seen) {
    fleet
      .on('a')
      .state$(id)
      .subscribe((count) => counts.push(count))
    await fleet.cluster.advanceByAsync(90)
  }
  await fleet.cluster.advanceByAsync(1000)
  await addToAll()
  await fleet.cluster.advanceByAsync(1000)
  expect(new Set([...seen.values()].map(String))).toEqual(new Set(['0,1', '1,2']))
})

test('state$ emits after a load that has taken minutes', async () => {
  const { load, options } = database()
  let finish = (): void => undefined
  load.mockImplementationOnce(
    () =>
      new Promise((resolve) => {
        finish = () => resolve({ state: 7, version: 1 })
      }),
  )
  const fleet = new Fleet(['a'], { ...options, idleMs: 60_000, timeoutMs: 300_000 })
  const counts: number[] = []
  fleet
    .on('a')
    .state$('x')
    .subscribe((count) => counts.push(count))
  fleet.cluster.advanceBy(120_000)
  finish()
  await fleet.cluster.advanceByAsync(100)
  expect(counts).toEqual([7])
})

test('the idle time of an entity continues when it moves', async () => {
  const fleet = new Fleet(['a'], { idleMs: 200_000 })
  await fleet.addToAll('a')
  fleet.cluster.advanceBy(150_000)
  fleet.start('b')
  fleet.cluster.advanceBy(1000)
  await fleet.leave('a')
  fleet.cluster.advanceBy(90_000)
  expect(await fleet.addToAll('b')).toEqual([1])
})

test('state$ loads its entity, and errors if that fails', async () => {
  const { rows, load, options } = database()
  rows.set('x', { state: 7, version: 3 })
  const fleet = new Fleet(['a'], options)
  expect(await fleet.cluster.settle(fleet.on('a').state$('x'))).toBe(7)
  load.mockRejectedValue(new Error('no connection'))
  await expect(fleet.cluster.settle(fleet.on('a').state$('y'))).rejects.toMatchObject({ code: 'LOAD_FAILED' })
})

test('when all processes leave at once, the last one saves every entity', async () => {
  const { rows, options } = database()
  const fleet = new Fleet(['a', 'b', 'c'], { ...options, idleMs: 60_000 })
  await fleet.addToAll('a', 3)
  for (const host of ['a', 'b', 'c']) fleet.cluster.leave(host)
  await fleet.cluster.advanceByAsync(3000)
  expect(rows).toEqual(new Map(ids.map((id) => [id, { state: 3, version: 1 }])))
  expect([fleet.cluster.names, fleet.problems]).toEqual([[], []])
})

test('a load that fails or hangs blocks no other entity, and is reported', async () => {
  const { load, options } = database()
  load.mockImplementation((id) =>
    id === 'hangs'
      ? new Promise(() => {})
      : id === 'fails'
        ? Promise.reject(new Error('no connection'))
        : Promise.resolve(undefined),
  )
  const fleet = new Fleet(['a', 'b'], { ...options, timeoutMs: 3000 })
  const troubled = ['hangs', 'fails'].map((id) =>
    fleet
      .on('a')
      .dispatch(id, 1)
      .catch((error: unknown) => error),
  )
  const fromMs = fleet.cluster.scheduler.now()
  expect(await fleet.addToAll('a')).toEqual([1])
  expect(fleet.cluster.scheduler.now() - fromMs).toBeLessThan(200)
  expect(await fleet.settle(troubled)).toMatchObject([
    { code: 'OUTCOME_UNKNOWN' },
    { code: 'LOAD_FAILED', cause: { message: 'no connection' } },
  ])
  expect(fleet.problems).toEqual(['entities-store'])
})

test('an entity whose save fails stays in memory, and is saved later', async () => {
  const { rows, save, options } = database()
  save.mockRejectedValueOnce(new Error('no connection'))
  const fleet = new Fleet(['a', 'b'], options)
  await fleet.settle([fleet.on('a').dispatch('x', 5)])
  await fleet.cluster.advanceByAsync(6000)
  expect([rows.get('x')?.state, save.mock.calls.length, fleet.problems]).toEqual([5, 2, ['entities-store']])
})

test('entities that can never be saved do not keep the others of their shard from being saved', async () => {
  const { rows, save, options } = database()
  const [good, ...bad] = Array.from({ length: 20_000 }, (_, i) => `id-${i}`).filter((id) => shardOf(id) === 0)
  save.mockImplementation((id, saved) =>
    id === good ? Promise.resolve(rows.set(id, saved)) : Promise.reject(new Error('too long')),
  )
  const fleet = new Fleet(['a', 'b'], options)
  for (const batch of [bad, [good!]]) await fleet.settle(batch.map((id) => fleet.on('a').dispatch(id, 1)))
  await fleet.cluster.advanceByAsync(6000)
  expect([...rows.keys()]).toEqual([good])
})

test('a command that arrives during a save keeps its entity in memory', async () => {
  const { save, options } = database()
  let finish = (): void => undefined
  save.mockImplementationOnce(
    () =>
      new Promise((resolve) => {
        finish = () => resolve(new Map())
      }),
  )
  const fleet = new Fleet(['a', 'b'], options)
  const add = () => fleet.settle([fleet.on('a').dispatch('x', 1)])
  await add()
  await fleet.cluster.runUntilAsync(() => save.mock.calls.length > 0, 5000, 100)
  await add()
  finish()
  await fleet.cluster.advanceByAsync(100)
  expect(await add()).toEqual([3])
})
