import { checkId } from '../../../../src/features/entities/runtime/commands.js'
import { toJsonString } from '../../../../src/features/entities/runtime/json-string.js'
import { appendEvents } from '../../../../src/features/entities/runtime/outbox/events.js'
import { absent, type EntityRecord, hasEffect, isSameRecord } from '../../../../src/features/entities/runtime/record.js'
import { decodeRow, encodeRow, noRow } from '../../../../src/features/entities/rows/row.js'
import type { CommandOutcome } from '../../../../src/features/entities/types.js'
import { Alarms } from '../../../../src/features/common/alarms.js'
import { callOf, self, TestRuntime } from './test-runtime.js'

type Times = { readonly a?: number; readonly b?: number }

/** An entity whose state holds the times of the timers `a` and `b`. By default, a timer ends when it runs. */
const withTimers = (
  state: Times,
  nowMs: number,
  runA = ({ b }: Times): CommandOutcome<Times> => ({ state: b === undefined ? {} : { b } }),
) => {
  const fired: string[] = []
  const logged = (name: string, run: typeof runA) => (times: unknown) => {
    fired.push(name)
    return run(times as Times)
  }
  const runtime = new TestRuntime({
    commands: { a: logged('a', runA), b: logged('b', ({ a }) => ({ state: a === undefined ? {} : { a } })) },
    timers: { a: (times) => (times as Times).a, b: (times) => (times as Times).b },
  })
  runtime.run({ state })
  runtime.advanceBy(nowMs)
  return { runtime, fired }
}

const dueMsAfterTurn = (runtime: TestRuntime): number => {
  const activation = runtime.activate()
  activation.fireTimers()
  return activation.dueMs
}

const events = [{ kind: 'mail' }]
const outboxOf = (length: number) => ({
  events: [{ key: 'k', kind: 'stuck', json: 'x'.repeat(length - 1), sequence: 0, atMs: 0 }],
})
const limit = 256 * 1024
const fromHandler = { mayExceedEventLimit: true }

describe('timers', () => {
  test.each([
    [9, []],
    [10, ['b']],
    [20, ['b', 'a']],
  ])('run at their time rounded up, the earliest first (at %i ms)', (nowMs, names) => {
    const { runtime, fired } = withTimers({ a: 20, b: 9.2 }, nowMs)
    expect([runtime.run(), fired]).toEqual(['ok', names])
  })

  test.each([
    [10, 1010],
    [5010, 10_010],
    [100_000, 160_000],
  ])('that do not advance fail, block nothing, and back off from %i to %i ms', (nowMs, retryMs) => {
    const { runtime, fired } = withTimers({ a: 10, b: 10 }, nowMs, () => ({ events }))
    expect([runtime.run(), [...fired], runtime.recordOf().events, dueMsAfterTurn(runtime)]).toEqual([
      'ok',
      ['a', 'b'],
      [],
      retryMs,
    ])
  })

  test.each([
    [11_000, 'deferred', 0],
    [11_001, 'ok', 1],
  ])('that are %i runs behind run 1,000 times in a turn, and a deletion is %s', (nowMs, result, reportCount) => {
    const { runtime, fired } = withTimers({ a: 0 }, nowMs, ({ a }) => ({ state: { a: a! + 1 } }))
    expect([runtime.run({ delete: true }), fired.length, runtime.reports.length]).toEqual([result, 1000, reportCount])
  })

  test('of a large state run less often in a turn, and other commands are refused meanwhile', () => {
    const padding = 'x'.repeat(1_000_000)
    const { runtime, fired } = withTimers({ a: 0 }, 10, ({ a }) => ({ state: { a: a! + 1, padding } }))
    expect([runtime.run(), fired.length]).toEqual(['OVERLOADED', 5])
  })

  test('that a full outbox blocks are reported, and only handlers and deletions pass them', () => {
    const { runtime } = withTimers({ a: 10 }, 10, () => ({ state: {}, events }))
    runtime.edit(outboxOf(limit))
    expect(dueMsAfterTurn(runtime)).toBe(1010)
    expect([runtime.run(), runtime.run({}, fromHandler), runtime.run({ delete: true })]).toEqual([
      'OVERLOADED',
      'ok',
      'ok',
    ])
    expect([runtime.recordOf().timers, runtime.reports[0]]).toEqual([
      {},
      expect.stringContaining('"a" of "x" is blocked'),
    ])
  })

  test('that wait behind a blocked timer are reported, too, because a deletion passes them', () => {
    const { runtime } = withTimers({ a: 9, b: 10 }, 10, () => ({ state: {}, events }))
    runtime.edit(outboxOf(limit))
    expect([runtime.run({ delete: true }), runtime.reports[0]]).toEqual([
      'ok',
      expect.stringContaining('also blocks "b"'),
    ])
  })

  test.each([
    [10, []],
    [30_000, ['a']],
  ])('that a command makes due wait for its commit only after a failover (%i ms ago)', (nowMs, names) => {
    const { runtime, fired } = withTimers({}, nowMs)
    const activation = runtime.activate()
    activation.run(callOf({ state: { a: nowMs } }))
    activation.run(callOf({}))
    runtime.edit(activation.record)
    expect(fired).toEqual(names)
    expect([runtime.run(), fired]).toEqual(['ok', ['a']])
  })

  test('that delete their entity ignore a full outbox', () => {
    const { runtime } = withTimers({ a: 10 }, 10, () => ({ delete: true, events }))
    runtime.edit(outboxOf(limit))
    expect([runtime.run(), runtime.recordOf().state]).toEqual(['ok', null])
  })

  test('share one alarm, which follows the earliest time and checks the clock every 10 s', () => {
    const runtime = new TestRuntime()
    const alarms = new Alarms(runtime.context)
    const rings: string[] = []
    const wait = () => alarms.next$().subscribe(() => rings.push(`${runtime.scheduler.now()} ${alarms.takeDue()}`))
    wait()
    alarms.set('late', 50_000)
    alarms.set('removed', 20)
    alarms.set('early', 10)
    alarms.set('removed', Infinity)
    runtime.advanceBy(10)
    wait()
    runtime.advanceBy(10_000)
    expect(rings).toEqual(['10 early', '10010 undefined'])
  })
})

describe('in a record that another release has written,', () => {
  test('an unknown timer keeps its time while the known ones change, and ends with the entity', () => {
    const { runtime } = withTimers({ a: 10 }, 0)
    runtime.edit({ timers: { a: 10, unknown: 30 } })
    runtime.run({ state: { b: 20 } })
    expect(runtime.recordOf().timers).toEqual({ b: 20, unknown: 30 })
    runtime.run({ delete: true })
    expect(runtime.recordOf().timers).toEqual({})
  })

  test('an unknown timer that is due is reported, stays due, and blocks nothing', () => {
    const { runtime, fired } = withTimers({ a: 10 }, 10)
    runtime.edit({ timers: { a: 10, unknown: 5 } })
    expect([runtime.run(), fired, runtime.recordOf().timers]).toEqual(['ok', ['a'], { unknown: 5 }])
    expect(runtime.reports).toEqual([expect.stringContaining('no such timer')])
  })

  test('a turn without a change of the state adds missing timers, and corrects the others', () => {
    const { runtime } = withTimers({ a: 10, b: 20 }, 0)
    runtime.edit({ timers: { a: 99 } })
    runtime.run()
    expect(runtime.recordOf().timers).toEqual({ a: 10, b: 20 })
  })

  test('the timers follow the migrated state', () => {
    const runtime = new TestRuntime({ migrate: (seconds) => Number(seconds) * 1000, timers: { apply: Number } })
    runtime.edit({ state: '2' })
    expect(runtime.activate().record.timers).toEqual({ apply: 2000 })
  })

  test('a state that cannot be migrated keeps its timers', () => {
    const migrate = (): never => {
      throw new Error('too new')
    }
    const runtime = new TestRuntime({ migrate, timers: { apply: Number } })
    runtime.edit({ state: '2', timers: { apply: 10 } })
    expect([runtime.run(), runtime.recordOf().timers]).toEqual(['MIGRATION_FAILED', { apply: 10 }])
  })

  test('a timer whose time cannot be computed is reported, and backs off from its first failure', () => {
    const { runtime } = withTimers({}, 10)
    runtime.edit({ state: '{"a":"soon"}' })
    expect([runtime.run(), runtime.reports]).toEqual(['ok', [expect.stringContaining('must return a Date')]])
    runtime.advanceBy(5000)
    expect(dueMsAfterTurn(runtime)).toBe(10_010)
  })
})

describe('a timer that was due before its owner changed', () => {
  const processes = ['p2 a', 'p3 b', 'p4 c']
  const inherited = (attemptCount: number, runA?: () => CommandOutcome<Times>) => {
    const { runtime, fired } = withTimers({ a: 10, b: 100_000 }, 10, runA)
    const attempts = processes.slice(0, attemptCount).map((process) => ({ process, atMs: 10 }))
    runtime.placement.changedMs = 10
    if (attemptCount > 0) runtime.edit({ poisonTimers: [{ name: 'a', dueMs: 10, attempts }] })
    return { runtime, fired }
  }

  test('runs only after its attempt is recorded, and commands wait for it', () => {
    const { runtime, fired } = inherited(0)
    expect([runtime.run(), runtime.recordOf().poisonTimers]).toMatchObject([
      'deferred',
      [{ attempts: [{ process: self }] }],
    ])
    expect(fired).toEqual([])
    expect([runtime.run(), fired, runtime.recordOf().poisonTimers]).toEqual(['ok', ['a'], []])
  })

  test('records only one attempt if it keeps failing, and loses its count', () => {
    const { runtime } = inherited(2, () => ({}))
    expect([runtime.run(), runtime.run()]).toEqual(['deferred', 'ok'])
    const record = runtime.recordOf()
    expect([runtime.run(), runtime.recordOf() === record, record.poisonTimers[0]?.attempts]).toEqual(['ok', true, []])
  })

  test.each([
    [1, 'deferred'],
    [2, 'OVERLOADED'],
  ])('runs in isolation only at its last attempt (%i before it)', (attemptCount, result) => {
    const { runtime } = inherited(attemptCount)
    runtime.edit(runtime.recordOf(), 'y')
    expect([runtime.run(), runtime.run({}, { id: 'y' }), runtime.run()]).toEqual(['deferred', result, 'ok'])
    runtime.advanceBy(1)
    expect([runtime.run({}, { id: 'y' }), runtime.context.isolation.hasRoom]).toEqual(['ok', true])
  })

  test('keeps its count of crashes on a release that does not define it', () => {
    const record = inherited(2).runtime.recordOf()
    const runtime = new TestRuntime()
    runtime.advanceBy(10)
    runtime.edit(record)
    expect([runtime.run(), runtime.run(), runtime.recordOf().poisonTimers]).toEqual(['ok', 'ok', record.poisonTimers])
  })

  test('is not quarantined for the attempts of a process that stays alive', () => {
    const { runtime } = inherited(3)
    runtime.placement.live.push(processes[2]!)
    runtime.advanceBy(29_999)
    expect(runtime.run()).toBe('OVERLOADED')
    runtime.advanceBy(1)
    expect(runtime.run()).toBe('deferred')
  })

  test('is not quarantined while unknown processes, such as those of another cluster, may still run it', () => {
    const { runtime } = inherited(3)
    runtime.advanceBy(4999)
    expect([runtime.run(), runtime.recordOf().events]).toEqual(['OVERLOADED', []])
    runtime.advanceBy(1)
    expect([runtime.run(), runtime.recordOf().poisonTimers]).toMatchObject(['ok', [{ isQuarantined: true }]])
  })

  test('is quarantined at once if its processes have restarted under the same names', () => {
    const { runtime } = inherited(3)
    runtime.placement.live.push(...processes.map((process) => `new-${process}`))
    expect([runtime.run(), runtime.recordOf().poisonTimers]).toMatchObject(['ok', [{ isQuarantined: true }]])
  })

  test('is quarantined after three lost attempts, until a command changes its time', () => {
    const { runtime, fired } = inherited(3)
    runtime.placement.isGone = () => true
    expect([runtime.run(), runtime.run(), dueMsAfterTurn(runtime), fired]).toEqual(['ok', 'ok', 100_000, []])
    runtime.advanceBy(5)
    expect([runtime.deadLetters, runtime.reports]).toMatchObject([
      [{ kind: 'a' }],
      [expect.stringContaining('"a" of "x" is quarantined')],
    ])
    runtime.run({ state: { a: 11 } })
    expect([runtime.run(), fired, runtime.recordOf().poisonTimers]).toEqual(['ok', ['a'], []])
  })
})

test.each([
  ['an event', limit - 1, '1', { events }, {}, 'ok'],
  ['an event', limit, '1', { events }, {}, 'OVERLOADED'],
  ["a handler's event", 8 * limit - 1, '1', { events }, fromHandler, 'ok'],
  ["a handler's event", 8 * limit, '1', { events }, fromHandler, 'OVERLOADED'],
  ['a change', 8 * limit, '1', { state: 2 }, {}, 'ok'],
  ['a deletion', 8 * limit, '1', { delete: true, events }, {}, 'ok'],
  ['a second deletion', limit, null, { delete: true, events }, {}, 'OVERLOADED'],
  ['a creation', 8 * limit - 1, null, { state: 1 }, {}, 'ok'],
  ['a creation', 8 * limit, null, { state: 1 }, {}, 'OVERLOADED'],
])('the bound of an outbox applies to %s at %i characters', (_, length, state, outcome, call, result) => {
  const runtime = new TestRuntime()
  runtime.edit({ state, ...outboxOf(length) })
  expect(runtime.run(outcome, call)).toBe(result)
})

test('only a returned state creates an entity, and an invalid outcome changes nothing', () => {
  const runtime = new TestRuntime()
  const badEvents = ['', 'x'.repeat(201), '\0', 1].map((kind) => ({ state: 1, events: [{ kind }] }))
  for (const outcome of [{ state: 1, delete: true }, { delete: 1 }, { count: 1 }, [], ...badEvents])
    expect(runtime.run(outcome as never)).toBe('HANDLER_FAILED')
  expect([runtime.run(), runtime.recordOf()]).toEqual(['ok', absent])
  expect([runtime.run({ state: 0 }), runtime.recordOf().state]).toEqual(['ok', '0'])
})

test('ids and values are limited in characters and in bytes', () => {
  for (const id of ['x'.repeat(1000), 'é'.repeat(1000), '😀']) checkId(id, 'a call')
  for (const id of ['', 'x'.repeat(1001), '€'.repeat(667), '\0', '\ud83d'])
    expect(() => checkId(id, 'a call')).toThrow('an id must')
  const largest = `${'€'.repeat(349_524)}xx`
  expect(Buffer.byteLength(toJsonString(largest))).toBe(1024 * 1024)
  expect(() => toJsonString(`${largest}x`)).toThrow('the limit is')
})

test('a command fails if it would make a timer invalid, but passes one that is invalid already', () => {
  const runtime = new TestRuntime({ timers: { apply: (state) => state as number } })
  expect([runtime.run({ state: '2030-01-01' }), runtime.recordOf()]).toEqual(['HANDLER_FAILED', absent])
  runtime.edit({ state: '"from another release"' })
  expect(runtime.run({ state: '2030-01-01' })).toBe('ok')
})

describe('a record', () => {
  const newEvents = (length: number) => Array.from({ length }, () => ({ key: 'k', kind: 'mail', json: '{}' }))
  const before = appendEvents({ ...absent, state: '1' }, newEvents(3), 0)
  const changes: EntityRecord = {
    state: null,
    timers: { a: 1 },
    events: before.events.slice(1),
    lastSequence: 9,
    delivery: { failures: 1 },
    timerSeeds: { a: 'seed' },
    poisonTimers: [{ name: 'a', dueMs: 1, attempts: [] }],
    usedKeys: { ...absent.usedKeys, applied: [{ key: 'k', fingerprint: 'f', expiresAtMs: 1, result: '{}' }] },
  }

  test.each(Object.entries(changes))('keeps a change of %s in its encoding', (field, value: unknown) => {
    const after = { ...before, [field]: value }
    const row = { ...noRow, version: 1, record: after }
    expect(decodeRow(encodeRow('x', row))).toEqual({ kind: 'row', row })
    const isEffect = ['state', 'lastSequence', 'usedKeys'].includes(field)
    expect([isSameRecord(before, after), hasEffect(before, after)]).toEqual([false, isEffect])
  })
})
