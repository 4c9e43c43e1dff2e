import { fromEvent, map, NEVER, take, timer } from 'rxjs'
import { Refusal } from '../../../../src/features/entities/errors.js'
import { applyProgress } from '../../../../src/features/entities/runtime/outbox/progress.js'
import type { DeliveryState } from '../../../../src/features/entities/runtime/record.js'
import { Semaphore } from '../../../../src/features/entities/runtime/semaphore.js'
import type { AnyOptions } from '../../../../src/features/entities/settings.js'
import type { EventContext } from '../../../../src/features/entities/types.js'
import { callOf, self, TestRuntime } from './test-runtime.js'
import { StartQueue } from '../../../../src/features/entities/runtime/outbox/start-queue.js'

/** `pay` takes 100 ms unless the test has its own handler, and `mail` takes no time. */
const setUp = (options: Partial<AnyOptions> = {}, pay?: (context: EventContext) => unknown) => {
  const calls: EventContext[] = []
  const log: string[] = []
  const handle = ({ kind }: { kind: string }, context: EventContext): unknown => {
    calls.push(context)
    log.push(`${kind} ${context.id}`)
    if (kind === 'mail') return undefined
    return pay ? pay(context) : timer(100, runtime.scheduler)
  }
  const runtime: TestRuntime = new TestRuntime({ onEvent: { pay: handle, mail: handle }, ...options })
  /** Gives an entity the events and the delivery state that a previous owner has left, and then a turn. */
  const inherit = (id: string, delivery: DeliveryState, kinds = ['pay']): void => {
    const events = kinds.map((kind, i) => ({
      key: `${id}${i}`,
      kind,
      json: JSON.stringify({ kind }),
      sequence: i + 1,
      atMs: 0,
    }))
    runtime.edit({ events, delivery, lastSequence: events.length }, id)
    runtime.emit(id)
  }
  const claimed = (): string[] =>
    [...runtime.records].filter(([, { delivery }]) => delivery.claim?.runner === self).map(([id]) => id)
  const logAfter = (ms: number): string[] => {
    runtime.advanceBy(ms)
    return log.splice(0)
  }
  return { runtime, relay: runtime.context.relay, calls, logAfter, inherit, claimed }
}

const fail = (): never => {
  throw new Error('declined')
}
const claim = { id: 'other', runner: 'p2 other', atMs: 0 }

describe('a claim', () => {
  test.each([true, false])('starts its event only after a commit (committed: %s)', (isCommitted) => {
    const { runtime, relay, logAfter } = setUp()
    const activation = runtime.activate()
    activation.run(callOf({ events: [{ kind: 'pay' }] }))
    activation.finish()
    expect(logAfter(10)).toEqual([])
    activation.end(isCommitted)
    expect([logAfter(10), relay.isIdle]).toEqual(isCommitted ? [['pay x'], false] : [[], true])
  })

  test('runs events one at a time with rising numbers, and commits a slow success at once', () => {
    const { runtime, relay, calls, logAfter } = setUp()
    runtime.emit('x', 'pay', 'pay')
    runtime.emit('x', 'pay')
    expect([logAfter(99), logAfter(2), runtime.recordOf().events.length]).toEqual([['pay x'], ['pay x'], 2])
    runtime.advanceBy(200)
    expect([calls.map(({ sequence }) => sequence), runtime.recordOf().delivery, relay.isIdle]).toEqual([
      [1, 2, 3],
      {},
      true,
    ])
    runtime.records.clear()
    runtime.emit('x', 'pay')
    expect(runtime.recordOf().lastSequence).toBe(301_000)
  })

  test('collects fast successes for a second, and runs new events meanwhile', () => {
    const { runtime, logAfter } = setUp()
    runtime.emit('x', 'mail')
    logAfter(500)
    runtime.emit('x', 'mail')
    expect([logAfter(499), runtime.recordOf().events.length]).toEqual([['mail x'], 2])
    expect([logAfter(2), runtime.recordOf().events]).toEqual([[], []])
  })

  test('is held until its outcome is committed, and an outage releases the claims that have not started', () => {
    const { runtime, relay, logAfter } = setUp({ handlerConcurrency: 1 })
    for (const id of ['x', 'y', 'z']) runtime.emit(id, 'pay')
    runtime.isStoreDown = true
    expect([logAfter(1000), relay.holds(runtime.recordOf().delivery.claim?.id)]).toEqual([['pay x'], true])
    runtime.isStoreDown = false
    expect([logAfter(5000).sort(), relay.isIdle]).toEqual([['pay y', 'pay z'], true])
  })

  test('that was revoked stops the other claims of its process, but its success counts', () => {
    const { runtime, logAfter } = setUp({ handlerConcurrency: 1 })
    for (const id of ['x', 'y', 'z']) {
      runtime.emit(id, 'pay')
      runtime.edit({ delivery: { claim } }, id)
    }
    expect([logAfter(1000), runtime.recordOf().events, runtime.recordOf('z').delivery]).toEqual([
      ['pay x', 'pay y'],
      [],
      { claim },
    ])
  })

  test('that was revoked counts as no crash if its runner releases it, however often', () => {
    const { runtime } = setUp()
    runtime.emit('x', 'pay')
    runtime.edit({ delivery: { claim, crashes: 1 } })
    const crashesAfter = (kind: 'crashed' | 'released') => {
      runtime.edit(applyProgress(runtime.recordOf(), { claimId: claim.id, end: { kind } }, 0))
      return runtime.recordOf().delivery.crashes
    }
    expect([crashesAfter('crashed'), crashesAfter('released'), crashesAfter('released')]).toEqual([2, 1, 1])
  })

  test('that is revoked during each attempt counts the failures, so its event is not quarantined', () => {
    const { runtime, inherit } = setUp({ handlerTimeoutMs: 100, retry: { maxRetries: 4 } }, () => NEVER)
    inherit('x', {})
    for (let attempt = 1; attempt <= 5; attempt++) {
      const claimId = runtime.recordOf().delivery.claim!.id
      runtime.edit(applyProgress(runtime.recordOf(), { claimId, end: { kind: 'crashed' } }, 0))
      runtime.advanceBy(110)
      expect(runtime.recordOf().delivery.crashes).toBeUndefined()
      runtime.advanceBy(10_000)
      runtime.run()
    }
    expect(runtime.deadLetters).toMatchObject([{ reason: 'failed', attempts: 5 }])
  })

  test('of an unreachable runner outlasts the failure of the former runner, and their attempt counts once', () => {
    const { runtime, inherit, logAfter } = setUp({ handlerTimeoutMs: 5000 }, () => NEVER)
    inherit('x', {})
    runtime.runnerAnswer = { kind: 'refused' }
    runtime.edit({ delivery: { claim, crashes: 1, poisonUpTo: 1 } })
    expect([logAfter(10_000), runtime.recordOf().delivery]).toMatchObject([['pay x'], { claim, failures: 1 }])
    const end = { kind: 'failed', sequence: 1, attempt: 1, retryInMs: 10 } as const
    const { delivery } = applyProgress(runtime.recordOf(), { claimId: claim.id, end }, 10_000)
    expect(delivery).toEqual({ failures: 1, retryAtMs: 10_010, poisonUpTo: 1 })
  })

  test('counts no failure against the next event if a former runner has delivered the failed one', () => {
    const { runtime, calls, inherit, logAfter } = setUp({}, () => timer(100, runtime.scheduler).pipe(map(fail)))
    inherit('x', {}, ['pay', 'mail'])
    logAfter(50)
    runtime.edit(applyProgress(runtime.recordOf(), { claimId: claim.id, doneUpTo: 1 }, 50))
    expect([logAfter(60), calls[1]?.attempt]).toEqual([['mail x'], 1])
  })

  test('is released after its running handler when the entity moves', () => {
    const { runtime, relay, logAfter } = setUp()
    runtime.emit('x', 'pay', 'mail')
    logAfter(50)
    runtime.placement.isOwnerOf = () => false
    relay.setMode({ kind: 'ready' })
    expect([logAfter(50), logAfter(1)]).toEqual([[], ['mail x']]) // The second event has waited for a new claim.
  })

  test('of another runner blocks the events until that runner denies it, which counts no crash', () => {
    const { runtime, logAfter, inherit } = setUp()
    inherit('x', { claim })
    expect(logAfter(10_400)).toEqual([])
    runtime.runnerAnswer = { kind: 'done', response: false }
    expect([logAfter(110), runtime.recordOf().delivery.crashes]).toEqual([['pay x'], undefined])
  })

  test.each([
    ['is gone', { isGone: () => true }, 500],
    ['has failed to answer for 3 s', { live: [claim.runner] }, 3500],
  ])('counts a crash when its runner %s', (_, placement, ms) => {
    const { runtime, logAfter, inherit } = setUp()
    inherit('x', { claim, failures: 2, crashes: 1 })
    logAfter(5000)
    runtime.runnerAnswer = { kind: 'refused' }
    Object.assign(runtime.placement, placement)
    expect([logAfter(ms), logAfter(1)]).toEqual([[], ['pay x']])
    expect(runtime.recordOf().delivery).toMatchObject({ failures: 2, crashes: 2, poisonUpTo: 1 })
  })

  test('survives one failed question, even if a pause of the owner has made it slow', () => {
    const { runtime, logAfter, inherit } = setUp()
    const failure$ = timer(20_000, runtime.scheduler).pipe(map(() => ({ kind: 'refused' as const })))
    jest.spyOn(runtime.context.rpcs, 'ask$').mockReturnValueOnce(failure$)
    inherit('x', { claim })
    expect([logAfter(30_000), runtime.recordOf().delivery]).toEqual([[], { claim }])
  })

  test('ignores a duplicate report, and an attempt that ends clears the crashes', () => {
    const { runtime, inherit } = setUp()
    inherit('x', { claim, failures: 5, crashes: 3 }, ['pay', 'pay'])
    const failed = { claimId: claim.id, end: { kind: 'failed', sequence: 1, attempt: 6, retryInMs: 10 } } as const
    const once = applyProgress(runtime.recordOf(), failed, 5)
    expect(once.delivery).toEqual({ failures: 6, retryAtMs: 15 })
    expect(applyProgress(once, failed, 6)).toBe(once)
    expect(applyProgress(runtime.recordOf(), { claimId: claim.id, doneUpTo: 1 }, 5).delivery).toEqual({ claim })
  })
})

describe('a process', () => {
  test('runs 32 handlers and claims 1,000 more entities for each kind, and then serves the oldest waiter', () => {
    const { runtime, logAfter, claimed } = setUp({}, ({ id }) => (id === '0' ? timer(100, runtime.scheduler) : NEVER))
    for (let i = 0; i < 1034; i++) runtime.emit(String(i), 'pay')
    expect([logAfter(1).length, claimed().length]).toEqual([32, 1032])
    runtime.emit('x', 'mail', 'pay')
    expect(logAfter(99)).toEqual(['mail x', 'pay 32'])
    runtime.emit('new', 'pay')
    runtime.advanceBy(5)
    expect(claimed().slice(-2)).toEqual(['1031', '1032'])
  })

  test('claims nothing while it is paused, and finishes only its running handlers when it pauses again', () => {
    const { runtime, relay, logAfter, claimed, inherit } = setUp({ handlerConcurrency: 1 })
    relay.setMode({ kind: 'paused' })
    inherit('x', { crashes: 1 }, ['pay', 'mail'])
    runtime.emit('y', 'pay')
    expect([logAfter(10), claimed()]).toEqual([[], []])
    relay.setMode({ kind: 'ready' })
    expect(logAfter(10)).toEqual(['pay x'])
    relay.setMode({ kind: 'paused' })
    expect([logAfter(10), claimed(), relay.isIdle]).toEqual([[], ['x'], false])
    expect([logAfter(100), claimed(), relay.isIdle, runtime.recordOf().events.length]).toEqual([[], [], true, 1])
  })

  test('that is the last starts no handler that would outlast its deadline', () => {
    const { runtime, relay, logAfter } = setUp({ handlerConcurrency: 1 })
    relay.setMode({ kind: 'last', deadlineMs: 250 })
    for (const id of ['x', 'y', 'z']) runtime.emit(id, 'pay')
    expect([logAfter(250), relay.isIdle]).toEqual([['pay x', 'pay y'], true])
  })

  test('without the handler reports the event, and uses up no attempt', () => {
    const { runtime } = setUp()
    runtime.emit('x', 'mail', 'new')
    runtime.advanceBy(2000)
    const { events, delivery } = runtime.recordOf()
    expect([events.length, delivery, runtime.reports]).toEqual([1, {}, [expect.stringContaining('no such handler')]])
  })

  test('that closes aborts the signals of its running handlers, and of no others', () => {
    const { runtime, relay, calls } = setUp()
    runtime.emit('x', 'pay', 'pay')
    runtime.advanceBy(150)
    relay.close()
    expect(calls.map(({ signal }) => signal.aborted)).toEqual([false, true])
    expect(runtime.context.effectCounter.of('pay')).toMatchObject({ running: 0, succeeded: 1 })
  })
})

describe('a handler', () => {
  test('is retried with backoff and without a claim, until its last attempt makes a dead letter', () => {
    const { runtime, calls, logAfter } = setUp({ retry: { maxRetries: 2 } }, fail)
    runtime.emit('x', 'pay', 'mail')
    for (const delayMs of [1000, 2000]) {
      expect(logAfter(delayMs)).toEqual(['pay x'])
      runtime.run()
      expect([runtime.recordOf().delivery.claim, logAfter(1)]).toEqual([undefined, []])
      runtime.run()
    }
    runtime.advanceBy(5)
    expect(calls.map(({ key, attempt, isLastAttempt }) => `${key} ${attempt} ${isLastAttempt}`)).toEqual([
      'k1 1 false',
      'k1 2 false',
      'k1 3 true',
      'k2 1 false',
    ])
    expect(runtime.deadLetters).toMatchObject([{ reason: 'failed', attempts: 3 }])
    expect(runtime.context.effectCounter.of('pay')).toEqual({ running: 0, succeeded: 0, retries: 2, deadLetters: 1 })
  })

  test.each([
    [12_000, []],
    [12_001, ['pay x']],
  ])('is retried at once if only a wrong clock explains a retry in %i ms', (retryAtMs, log) => {
    const { inherit, logAfter } = setUp()
    inherit('x', { failures: 2, retryAtMs })
    expect(logAfter(1)).toEqual(log)
  })

  test('that refuses gets no retry, and the next event waits for the dead letter', () => {
    const { runtime, logAfter } = setUp({}, () => {
      throw new Refusal('NO')
    })
    runtime.emit('x', 'pay', 'mail')
    expect([logAfter(0), logAfter(1), runtime.deadLetters]).toMatchObject([
      ['pay x'],
      ['mail x'],
      [{ reason: 'refused' }],
    ])
  })

  test('fails 20 s after its own start, even if its Observable completes at the abort', () => {
    const { runtime, calls } = setUp({ handlerConcurrency: 1 }, ({ signal }) =>
      fromEvent(signal, 'abort').pipe(take(1)),
    )
    for (const id of ['x', 'y']) runtime.emit(id, 'pay')
    runtime.advanceBy(39_999)
    expect([calls.map(({ signal }) => signal.aborted), runtime.recordOf().delivery.failures]).toEqual([
      [true, false],
      1,
    ])
  })

  test.each([
    ['succeeds late', 1, { events: [] }],
    ['is given up', 2, { delivery: { failures: 1 } }],
  ])('whose promise outlasts the timeout keeps its permit until it %s', async (_, calledAfter, record) => {
    const resolvers: ((value: unknown) => void)[] = []
    const { runtime, calls, logAfter } = setUp(
      { handlerConcurrency: 1, handlerTimeoutMs: 100 },
      () => new Promise((resolve) => resolvers.push(resolve)),
    )
    for (const id of ['x', 'y']) runtime.emit(id, 'pay')
    expect([logAfter(198 + calledAfter).length, calls[0]!.signal.aborted]).toEqual([calledAfter, true])
    resolvers[0]!(undefined)
    await Promise.resolve()
    runtime.advanceBy(5)
    expect(runtime.recordOf()).toMatchObject(record)
  })
})

describe('after crashes,', () => {
  test.each([
    [0, 3],
    [1, 2],
    [2, 1],
    [3, 1],
  ])('here %i, a process with two handlers claims %i of three entities at a time', (crashes, count) => {
    const { inherit, claimed, logAfter } = setUp({ handlerConcurrency: 2 })
    for (const id of ['x', 'y', 'z']) inherit(id, { crashes, poisonUpTo: 1 })
    expect([claimed().length, logAfter(400).length]).toEqual([count, 3])
  })

  test('each success of a possible poison event is committed before the next event starts', () => {
    const { inherit, logAfter } = setUp()
    inherit('x', { crashes: 1, poisonUpTo: 2 }, ['mail', 'mail', 'mail', 'mail'])
    expect([0, 1, 1].map((ms) => logAfter(ms).length)).toEqual([1, 1, 2])
  })

  test('here 4, the event is quarantined without a call, and the next one runs', () => {
    const { runtime, inherit, logAfter } = setUp()
    inherit('x', { crashes: 4, poisonUpTo: 2 }, ['pay', 'mail'])
    expect([logAfter(10), runtime.deadLetters]).toMatchObject([['mail x'], [{ kind: 'pay', reason: 'quarantined' }]])
  })
})

test('a semaphore passes an unused reservation on, and skips a cancelled waiter', () => {
  const runtime = new TestRuntime()
  const semaphore = new Semaphore(() => 1)
  const granted: string[] = []
  semaphore.reserve('a', timer(5, runtime.scheduler))
  for (const key of ['b', 'c', 'd']) semaphore.acquire(key, () => granted.push(key))
  semaphore.cancel('b')
  expect([semaphore.tryAcquire('e'), granted]).toEqual([undefined, []])
  runtime.advanceBy(5)
  expect(granted).toEqual(['c'])
})

test.each([
  [0, 1000],
  [150, 2],
])('handlers that block for %i ms yield to the event loop after %i starts', (blockMs, count) => {
  const { scheduler } = new TestRuntime()
  const queue = new StartQueue(scheduler)
  const log: string[] = []
  for (let i = 0; i <= count; i++)
    queue.add(() => {
      scheduler.frame += blockMs
      log.push('start')
    })
  scheduler.schedule(() => log.push('other work'))
  scheduler.flush()
  expect(log.slice(count)).toEqual(['other work', 'start'])
})
