import { of, Subject } from 'rxjs'
import { BatchNumbers, type BatchResponse, EntityRoute } from '../../../../src/features/entities/client/entity-route.js'
import { CacheEntry } from '../../../../src/features/entities/owner/cache-entry.js'
import { Poller } from '../../../../src/features/entities/owner/poller.js'
import { encodeRow, noRow, type Row } from '../../../../src/features/entities/rows/row.js'
import type { Submission, SubmitResponse, WakeOutcome } from '../../../../src/features/entities/cluster/rpcs.js'
import { SharedPoll } from '../../../../src/features/entities/rows/shared-poll.js'
import { Transaction } from '../../../../src/features/entities/owner/transaction.js'
import { sharedTurns, TurnQueue } from '../../../../src/features/entities/owner/turn-queue.js'
import { encodeCall } from '../../../../src/features/entities/runtime/commands.js'
import { callOf, self, TestRuntime } from '../runtime/test-runtime.js'

const batchOf = (fields: Partial<Submission> = {}): Submission => ({
  id: 'x',
  caller: 'c',
  number: 1000,
  calls: [encodeCall(callOf({ state: 1, reply: 1 }))],
  isRetry: false,
  canServe: true,
  maxWaitMs: 25_000,
  isFailingRow: false,
  ...fields,
})

/** A runtime on a process that is neither the owner nor the runner-up. */
const besideOwner = (): TestRuntime => {
  const runtime = new TestRuntime()
  Object.assign(runtime.placement, {
    isSelfLive: true,
    pollers: [self],
    ownerOf: () => 'owner',
    substituteFor: () => 'runner-up',
  })
  return runtime
}

describe('a transaction', () => {
  const run = (row: Row, fields: Partial<Submission>, nowMs = 0) => {
    const runtime = new TestRuntime()
    runtime.advanceBy(nowMs)
    const transaction = new Transaction('x', row, runtime.context)
    return { response: transaction.run(batchOf(fields)), next: transaction.finish() }
  }
  const used: Row = {
    ...noRow,
    watermark: 20,
    deduplicationRecords: [{ caller: 'c', number: 10, results: 'first', untilMs: 50 }],
  }
  const applied = { kind: 'results', results: '[{"reply":1}]' }

  test.each([
    ['c', 9, { kind: 'too-old', watermark: 10 }],
    ['c', 10, { kind: 'results', results: 'first' }],
    ['c', 11, applied],
    ['other', 20, { kind: 'too-old', watermark: 20 }],
    ['other', 21, applied],
  ])('deduplicates the batch of %s with the number %i', (caller, number, response) => {
    expect(run(used, { caller, number }).response).toEqual(response)
  })

  test.each([
    [49, 5, 5, 2],
    [50, 5, 10, 1],
    [50, 20, 20, 1],
  ])('at %i ms moves a watermark of %i to %i', (nowMs, watermark, after, recordCount) => {
    const { next } = run({ ...used, watermark }, { caller: 'other' }, nowMs)
    expect([next.watermark, next.deduplicationRecords.length]).toEqual([after, recordCount])
  })

  test.each([
    [0, 60_007],
    [30, 60_030],
  ])('keeps one record for a caller, for two timeouts after the later clock (own: %i ms)', (nowMs, untilMs) => {
    expect(run(used, { number: 7000 }, nowMs).next.deduplicationRecords).toMatchObject([{ number: 7000, untilMs }])
  })

  test.each([true, false])('records a batch without an effect only if it is a retry (%s)', (isRetry) => {
    expect(run(noRow, { calls: [encodeCall(callOf({}))], isRetry }).next !== noRow).toBe(isRetry)
  })

  test.each([
    [true, 'unknown-command'],
    [false, 'results'],
  ])('leaves an unknown command to a caller that can serve (%s)', (canServe, kind) => {
    const calls = [...batchOf().calls, encodeCall(callOf({}, { name: 'new' }))]
    expect(run(noRow, { calls, canServe }).response).toMatchObject({ kind })
  })

  test.each([{ reply: 'x'.repeat(33_000) }, { state: 'x'.repeat(525_000) }])(
    'cuts a batch off after large outputs (%#)',
    (outcome) => {
      const { response } = run(noRow, { calls: Array<string>(3).fill(encodeCall(callOf(outcome))) })
      expect(JSON.parse((response as { results: string }).results)).toHaveLength(2)
    },
  )

  test('corrects a due time that has passed, and leaves one that is only too early', () => {
    const calls = [encodeCall(callOf({}))]
    expect([9, 10].map((nowMs) => run({ ...noRow, dueMs: 10 }, { calls }, nowMs).next.dueMs)).toEqual([10, null])
  })

  test.each([true, false])('records the attempt of a punctual timer unless it runs on the owner (%s)', (isOwner) => {
    const runtime = new TestRuntime({ commands: { end: () => ({ delete: true }) }, timers: { end: () => 0 } })
    runtime.placement.isOwnerOf = () => isOwner
    const row = { ...noRow, record: { ...noRow.record, state: '1' } }
    expect(new Transaction('x', row, runtime.context).activation.isTimerAwaitingCommit).toBe(!isOwner)
  })

  test('puts an unclaimed event into the queue of its kind, at the time of its retry', () => {
    const { next } = run(noRow, { calls: [encodeCall(callOf({ state: 1, events: [{ kind: 'mail' }] }))] }, 7)
    expect(encodeRow('x', next)).toMatchObject({ dueMs: null, eventKind: 'mail', eventDueMs: 7 })
    expect(encodeRow('x', { ...next, record: { ...next.record, delivery: { retryAtMs: 9 } } }).eventDueMs).toBe(9)
  })
})

describe('the route of an entity', () => {
  const failure = {
    kind: 'store-failed',
    reason: 'down',
    isInDoubt: false,
    isFailingRow: true,
    isPermanent: false,
  } as const
  const results = { kind: 'results', results: '[]' } as const
  const setUp = () => {
    const runtime = besideOwner()
    const numbers = new BatchNumbers(runtime.context.clock)
    const route = new EntityRoute('x', numbers, runtime.context)
    /** Makes one attempt that gets this response, and then lets 2.5 s pass. */
    const attempt = (response: SubmitResponse, isInDoubt = false) => {
      const seen: { to?: string; waitMs?: number; sent?: Submission; answer?: BatchResponse } = {}
      const startMs = runtime.scheduler.now()
      const ask = (to: string, _: unknown, sent: Submission, respond: (answer: unknown) => void): void => {
        Object.assign(seen, { to, sent, waitMs: runtime.scheduler.now() - startMs })
        respond({ kind: 'done', response })
      }
      Object.assign(runtime.context.rpcs, { ask })
      const batch = { commands: [{ json: '', startMs: 0, timeoutMs: 30_000 }], isInDoubt } as never
      route.nextTarget$().subscribe((to) => route.send(to, batch, (answer) => Object.assign(seen, { answer })))
      runtime.advanceBy(2500)
      return seen
    }
    return { runtime, numbers, attempt }
  }

  test.each([
    [true, self],
    [false, 'runner-up'],
  ])('alternates with backoff, and starts afresh after results (can serve: %s)', (isSelfLive, substitute) => {
    const { runtime, attempt } = setUp()
    Object.assign(runtime.placement, { isSelfLive })
    const attempts = [failure, { ...failure, isFailingRow: false }, failure, failure, results, failure].map(
      (response) => attempt(response),
    )
    expect(
      attempts.map(({ to, waitMs, sent, answer }) => [to, waitMs, sent?.isFailingRow, answer?.failure?.code]),
    ).toEqual([
      ['owner', 0, false, undefined],
      [substitute, 0, true, undefined],
      ['owner', 16, true, undefined],
      [substitute, 32, true, 'STORE_FAILED'],
      ['owner', 64, true, undefined],
      ['owner', 0, false, undefined],
    ])
  })

  test.each([
    { gapMs: 12_000, isInDoubt: false, code: undefined },
    { gapMs: 16_000, isInDoubt: true, code: undefined },
    { gapMs: 16_000, isInDoubt: false, code: 'STORE_FAILED' },
  ])('takes two failures for an outage only if a retry risks an unknown outcome (%j)', ({ gapMs, isInDoubt, code }) => {
    const { runtime, attempt } = setUp()
    attempt(failure)
    runtime.advanceBy(gapMs - 2500)
    expect(attempt(failure, isInDoubt).answer?.failure?.code).toBe(code)
  })

  test('calls a batch refused only if no attempt can have been applied', () => {
    const { numbers, attempt } = setUp()
    const tooOld = { kind: 'too-old', watermark: 1e9 } as const
    expect([failure, { ...failure, isInDoubt: true }, tooOld].map((one) => attempt(one).answer?.kind)).toEqual([
      'refused',
      'inDoubt',
      'refused',
    ])
    expect(attempt({ ...tooOld, watermark: 1 }, true)).toMatchObject({
      sent: { isRetry: true },
      answer: { response: [{ code: 'OUTCOME_UNKNOWN' }] },
    })
    expect([numbers.next(), numbers.next()]).toEqual([1e9 + 1, 1e9 + 2])
  })
})

test('a turn queue starts with two turns of 50 entities, and fails a request that waits for longer than a call may take', () => {
  const runtime = new TestRuntime()
  const load$ = jest.fn((_: readonly string[]) => new Subject())
  const listener = { committed: jest.fn(), turnEnded: jest.fn() }
  const respond = jest.fn()
  const queue = new TurnQueue(sharedTurns, { load$, timeoutMs: 100 } as never, listener, runtime.context)
  queue.work$().subscribe()
  for (let i = 0; i < 101; i++)
    queue.add(
      Object.assign(new CacheEntry(String(i)), { requests: [{ batch: undefined, respond, sinceMs: 0, conflicts: 0 }] }),
    )
  runtime.advanceBy(100)
  queue.expire()
  expect([load$.mock.calls.map(([ids]) => ids.length), respond.mock.calls]).toEqual([[50, 50], []])
  runtime.advanceBy(1)
  queue.expire()
  expect([respond.mock.calls, listener.turnEnded.mock.calls.length]).toMatchObject([[[{ isInDoubt: false }]], 1])
})

describe('a poll', () => {
  const rowsOf = (length: number, eventKind: string | null, type = 'a') =>
    Array.from({ length }, (_, i) => ({ type, id: String(i), eventKind, dueMs: 3 + i }))
  const pollerWith = (answer: { kind: string; response?: WakeOutcome }) => {
    const runtime = besideOwner()
    const ask$ = jest.fn((_: string) => of(answer))
    Object.assign(runtime.context.rpcs, { ask$ })
    Object.assign(runtime.placement, { substituteFor: () => 'substitute' })
    return { runtime, ask$, poller: new Poller(runtime.context) }
  }

  test.each([
    ['queued', 1000, 500],
    ['stuck', 5000, 501],
  ] as const)('skips a %s row for %i ms, and asks for %i rows', (response, ms, limit) => {
    const { runtime, ask$, poller } = pollerWith({ kind: 'done', response })
    const counts: number[] = []
    for (const stepMs of [0, ms - 1, 1]) {
      runtime.advanceBy(stepMs)
      poller.wake$(rowsOf(1, 'mail')).subscribe()
      counts.push(ask$.mock.calls.length)
    }
    expect([counts, poller.limit, poller.oldestDue]).toEqual([[1, 1, 2], limit, { timerMs: Infinity, eventMs: 3 }])
  })

  test.each([
    ['refused', ['owner', 'substitute']],
    ['gone', ['owner']],
  ])('after the answer %s has asked %j', (kind, processes) => {
    const { ask$, poller } = pollerWith({ kind })
    poller.wake$(rowsOf(1, null)).subscribe()
    expect(ask$.mock.calls.map(([to]) => to)).toEqual(processes)
  })

  test.each(['served', 'queued'] as const)(
    'wakes a page of each queue, and wants more unless it is queued (%s)',
    (response) => {
      const { ask$, poller } = pollerWith({ kind: 'done', response })
      const wantsMore: boolean[] = []
      poller.wake$([...rowsOf(501, 'mail'), ...rowsOf(1, null)]).subscribe((value) => wantsMore.push(value))
      expect([ask$.mock.calls.length, wantsMore]).toEqual([501, [response === 'served', false]])
    },
  )

  test.each([
    [1, 1],
    [2, 4],
  ])('covers all active types in one query, and with %i of 2 rows runs %i times a second', (rowCount, pollCount) => {
    const runtime = new TestRuntime()
    const poll = new SharedPoll(runtime.context)
    const due$ = jest.fn((_: string[]) => of({ kind: 'value', value: rowsOf(rowCount, 'mail') }))
    const woken = new Set<string>()
    const join = (type: string) => {
      const wake$ = (rows: readonly unknown[]) => {
        woken.add(`${type} ${rows.length}`)
        return of(false)
      }
      return poll
        .join$({ type, client: { due$ } as never, poller: { isActive: type !== 'inactive', limit: 2, wake$ } })
        .subscribe()
    }
    for (const type of ['inactive', 'a', 'b']) join(type)
    join('closed').unsubscribe()
    runtime.advanceBy(1999)
    expect([due$.mock.calls.map(([types]) => types.join()), [...woken]]).toEqual([
      Array(pollCount).fill('a,b'),
      [`a ${rowCount}`, 'b 0'],
    ])
  })
})
