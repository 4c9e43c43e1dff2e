// The dispatcher and its command queue. The test plays the owner, and answers each batch by hand.
import { getEventListeners } from 'node:events'
import type { DispatchOptions, EntityError } from 'grapevine-rx/entities'
import { memoryStore, SimulatedCluster } from 'grapevine-rx/testing'
import { of, Subject, take } from 'rxjs'
import { z } from 'zod'
import { CommandCounter } from '../../../../src/features/entities/client/command-counter.js'
import {
  type BatchResponse,
  EntityRoute,
  type OpenBatch,
} from '../../../../src/features/entities/client/entity-route.js'
import { Dispatcher } from '../../../../src/features/entities/client/dispatcher.js'
import type { EntitiesContext } from '../../../../src/features/entities/context.js'
import { decodeCall } from '../../../../src/features/entities/runtime/commands.js'
import { settingsOf } from '../../../../src/features/entities/settings.js'

const settings = settingsOf({
  store: memoryStore(),
  initial: 0,
  commands: { add: () => ({}), sum: () => ({}) },
  schema: { sum: z.array(z.object({ n: z.number() })) },
  timeoutMs: 3000,
})

afterEach(() => jest.restoreAllMocks())

const setUp = (maxPendingLength?: number) => {
  const time = new SimulatedCluster()
  const attempts: { batch: OpenBatch; respond: (answer: BatchResponse) => void }[] = []
  const owners = new Subject<string>()
  let isRetry = false
  const nextTarget$ = jest.spyOn(EntityRoute.prototype, 'nextTarget$')
  nextTarget$.mockImplementation(() => (isRetry ? owners.pipe(take(1)) : of('a')))
  jest
    .spyOn(EntityRoute.prototype, 'send')
    .mockImplementation((_, batch, respond) => void attempts.push({ batch, respond }))
  const warn = jest.fn()
  const context = {
    ...settings,
    scheduler: time.scheduler,
    clock: () => ({ wallMs: 0 }),
    placement: { incompatiblePeers: [] },
    reports: { warn },
  } as unknown as EntitiesContext
  const counter = new CommandCounter()
  counter.expect(['add'])
  const dispatcher = new Dispatcher({ client: {} } as never, counter, context, maxPendingLength)
  const answer = (response: BatchResponse): void => {
    isRetry = response.kind !== 'done'
    attempts.at(-1)!.respond(response)
  }
  /** Resolves with the reply or the error code. */
  const add = (input: unknown, options?: DispatchOptions) =>
    dispatcher.dispatch('x', 'add', input, options).catch((error: unknown) => (error as EntityError).code)
  return {
    time,
    nextTarget$,
    owners,
    dispatcher,
    counter,
    warn,
    /** How many queues the entity has had. Each has a route of its own. */
    queueCount: () => new Set(nextTarget$.mock.contexts).size,
    answer,
    add,
    addMany: (count: number, input: unknown = 0) => Array.from({ length: count }, () => add(input)),
    reply: (...replies: unknown[]) => answer({ kind: 'done', response: replies.map((reply) => ({ reply })) }),
    /** The number and the inputs of each batch that was sent. */
    sent: () =>
      attempts.map(
        ({ batch }) => `${batch.number}:${batch.commands.map(({ json }) => decodeCall(json).input).join('')}`,
      ),
    lastBatchSize: () => attempts.at(-1)!.batch.commands.length,
    pendingCount: () => dispatcher.pendingCommands().length,
  }
}

describe('batches', () => {
  test('one batch is in flight at a time, and the commands without a result go into the next', async () => {
    const { add, reply, sent } = setUp()
    const calls = [add('a'), add('b'), add('c')]
    reply(1)
    reply(2)
    reply(3)
    expect([await Promise.all(calls), sent()]).toEqual([
      [1, 2, 3],
      ['1:a', '2:bc', '3:c'],
    ])
  })

  test('a queue is dropped when it has neither a command nor a batch in flight', () => {
    const { add, reply, time, queueCount } = setUp()
    void add('a')
    time.advanceBy(3000)
    void add('b')
    reply('too late')
    reply(2)
    expect(queueCount()).toBe(1)
    void add('c')
    expect(queueCount()).toBe(2)
  })

  test.each([
    { limit: '500 commands', input: 0, size: 500 },
    { limit: '64 KiB', input: 'x'.repeat(32_768 - '["x","add",0,""]'.length), size: 2 },
  ])('a batch ends at $limit', ({ input, size }) => {
    const { addMany, reply, lastBatchSize } = setUp()
    void addMany(size + 2, input)
    reply(0)
    expect(lastBatchSize()).toBe(size)
  })

  test.each<[Exclude<BatchResponse['kind'], 'done'>[], string[], string]>([
    [['refused', 'refused'], ['1:a', '2:ab'], 'UNAVAILABLE'],
    [['inDoubt', 'refused'], ['1:a', '1:a'], 'OUTCOME_UNKNOWN'],
    [['gone', 'refused'], ['1:a', '1:a'], 'OUTCOME_UNKNOWN'],
  ])('the answers %j lead to the attempts %j, and a timeout gives %s', async ([first, second], attempts, code) => {
    const { add, answer, owners, sent, time } = setUp()
    const call = add('a')
    answer({ kind: first! })
    void add('b')
    expect(sent()).toEqual(['1:a'])
    owners.next('b')
    answer({ kind: second! })
    time.advanceBy(3000)
    expect([await call, sent(), owners.observed]).toEqual([code, attempts, false])
  })

  test('a retried batch that is answered in part continues under a new number', () => {
    const { addMany, answer, reply, owners, sent } = setUp()
    void addMany(3)
    reply(1)
    answer({ kind: 'gone' })
    owners.next('b')
    reply(2)
    expect(sent()).toEqual(['1:0', '2:00', '2:00', '3:0'])
  })

  test('a command that the owner has left out of its answer has certainly not run', async () => {
    const { addMany, reply, nextTarget$, dispatcher } = setUp()
    const calls = addMany(3)
    reply(1)
    nextTarget$.mockReturnValue(new Subject())
    reply(2)
    dispatcher.close()
    expect(await Promise.all(calls)).toEqual([1, 2, 'CLOSED'])
  })

  test('a batch is given up when two different owners have failed with it', async () => {
    const { add, answer, owners, sent } = setUp()
    const poison = add('p')
    void add('q')
    for (const next of ['a', 'b', 'c']) {
      answer({ kind: 'gone' })
      owners.next(next)
    }
    expect([await poison, sent()]).toEqual(['OUTCOME_UNKNOWN', ['1:p', '1:p', '1:p', '2:q']])
  })

  test('an outage fails the commands that have waited for a third of their timeout and have certainly not run', async () => {
    const { add, answer, dispatcher, time } = setUp()
    const calls = [add('in doubt'), add('patient', { timeoutMs: 3003 }), add('old')]
    time.advanceBy(1)
    calls.push(add('young'))
    time.advanceBy(999)
    answer({ kind: 'gone', failure: { code: 'STORE_FAILED', cause: 'down' } })
    dispatcher.close()
    expect(await Promise.all([...calls, add('late')])).toEqual([
      'OUTCOME_UNKNOWN',
      'CLOSED',
      'STORE_FAILED',
      'CLOSED',
      'CLOSED',
    ])
  })
})

describe('backpressure', () => {
  test('after two slow batches, the queue sheds what would wait for over a third of the timeout', async () => {
    const { add, addMany, reply, time, pendingCount, warn } = setUp()
    const calls = addMany(20)
    const counts = [100, 500, 100].map((delayMs) => {
      time.advanceBy(delayMs)
      reply(0)
      return pendingCount()
    })
    expect([counts, await calls.at(-1)]).toEqual([[19, 18, 10], 'OVERLOADED'])
    void add('fits')
    expect([await add('too many'), pendingCount(), warn.mock.calls.length]).toEqual(['OVERLOADED', 11, 1])
  })

  test('an overloaded queue sheds the commands near their timeout first, which makes room for new ones', async () => {
    const { add, addMany, reply, time } = setUp()
    const old = addMany(6)
    reply(0)
    time.advanceBy(1600)
    reply(1)
    const young = add('young')
    time.advanceBy(401)
    reply(2)
    const next = add('next')
    reply(3)
    reply(4)
    expect(await Promise.all([young, next])).toEqual([3, 4])
    expect(await Promise.all(old)).toEqual([0, 1, 2, 'OVERLOADED', 'OVERLOADED', 'OVERLOADED'])
  })

  test('full batches count as a backlog, even if the owner answers all their commands', () => {
    const { addMany, reply, time, pendingCount } = setUp()
    void addMany(8, 'x'.repeat(65_536))
    for (let batch = 0; batch < 3; batch++) {
      time.advanceBy(400)
      reply(0)
    }
    expect(pendingCount()).toBe(3)
  })

  test('the memory of pending commands is bounded, and each result frees its share', async () => {
    const { add, addMany, reply } = setUp(2 * ('["x","add",0,0]'.length + 200))
    for (let round = 0; round < 20; round++) {
      const calls = [add(0, { timeoutMs: 10 }), ...addMany(2)]
      reply(1)
      reply(2)
      expect(await Promise.all(calls)).toEqual([1, 2, 'OVERLOADED'])
    }
  })
})

describe('the end of a wait', () => {
  test('each command times out at its own deadline, and the dispatcher is idle after the last', () => {
    const { add, time, pendingCount, dispatcher, counter, reply } = setUp()
    const idleAtMs: number[] = []
    const startMs = time.scheduler.now()
    dispatcher.becameIdle$.subscribe(() => idleAtMs.push(time.scheduler.now() - startMs))
    for (const timeoutMs of [undefined, 5000, 200]) void add('a', { timeoutMs })
    time.advanceBy(100)
    void add('d')
    const counts = [99, 1, 2799, 1, 99, 1, 1899, 1].map((stepMs) => {
      time.advanceBy(stepMs)
      return pendingCount()
    })
    expect(counts).toEqual([4, 3, 3, 2, 2, 1, 1, 0])
    reply('too late')
    expect(idleAtMs).toEqual([5000])
    counter.expect(['add'])
    expect(counter.byName.get('add')).toMatchObject({
      results: { OK: 0, OUTCOME_UNKNOWN: 1, UNAVAILABLE: 3 },
      durationMs: 11_200,
    })
  })

  test('an abort withdraws the commands that were not sent, and only these are safe to retry', async () => {
    const { dispatcher, reply, sent } = setUp()
    const controller = new AbortController()
    const { signal } = controller
    const call = () => dispatcher.dispatch('x', 'add', 0, { signal }).catch((error: unknown) => error)
    const calls = [call(), call()]
    expect(getEventListeners(signal, 'abort')).toHaveLength(1)
    controller.abort()
    reply(1)
    expect(await Promise.all([...calls, call()])).toMatchObject([
      { code: 'OUTCOME_UNKNOWN', isRetrySafe: false },
      { code: 'ABORTED', isRetrySafe: true },
      { code: 'ABORTED' },
    ])
    expect([sent(), getEventListeners(signal, 'abort')]).toEqual([['1:0'], []])
  })

  test('an idempotency key makes an unknown outcome safe to retry', async () => {
    const { dispatcher } = setUp()
    const call = dispatcher.dispatch('x', 'add', 0, { idempotencyKey: 'k'.repeat(255), timeoutMs: 300_000 })
    dispatcher.close()
    await expect(call).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN', isRetrySafe: true })
  })
})

describe('validation', () => {
  test('dispatch refuses invalid options', async () => {
    const { add } = setUp()
    const mistakes = [
      { timeoutMs: 0 },
      { timeoutMs: 300_001 },
      { timeout: 1 },
      { signal: new AbortController() },
      { idempotencyKey: '' },
      { idempotencyKey: 7 },
      { idempotencyKey: 'é'.repeat(128) },
      null,
    ]
    for (const options of mistakes) expect(await add(0, options as never)).toBe('INVALID_INPUT')
  })

  test('an invalid input lists its first 100 issues', async () => {
    const issues = Array.from({ length: 100 }, (_, i) => ({ path: [i, 'n'] }))
    await expect(setUp().dispatcher.dispatch('x', 'sum', Array(101).fill({}))).rejects.toMatchObject({
      code: 'INVALID_INPUT',
      id: 'x',
      issues,
    })
  })
})
