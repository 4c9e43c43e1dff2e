import { LifecycleError } from 'grapevine-rx'
import { EMPTY, firstValueFrom, map, NEVER, type Subscription, timer } from 'rxjs'
import { advanceAsync, type Member, numbers, outcomeOf, startThree } from './simulated.js'

type Three = Awaited<ReturnType<typeof startThree>>

/** Adds a handler for `wait` that never answers. Returns the signals of its calls. */
const neverAnswer = (member: Member): AbortSignal[] => {
  const signals: AbortSignal[] = []
  member.answer('wait', (_, { signal }) => {
    signals.push(signal)
    return NEVER
  })
  return signals
}

test('questions and answers arrive whole, whether the handler returns a value or a promise', async () => {
  const { cluster, a, b } = await startThree()
  const values = ['hello', ['ann', 'bob'], [], Buffer.from('abc'), 0, { price: 3 }, null, undefined]
  b.answer('value', (value) => value)
  b.answer('promise', (value) => Promise.resolve(value))
  for (const topic of ['value', 'promise']) {
    const outcomes = values.map((value) => outcomeOf(a.request(b.name, topic, value)))
    await advanceAsync(cluster, 30)
    expect(outcomes).toEqual(values.map((value) => [value]))
  }
})

test.each<[string, () => unknown, string]>([
  ['throws', () => BigInt('many'), 'Cannot convert many'],
  ['rejects', () => Promise.reject(new Error('out of stock')), 'out of stock'],
  ['rejects with an object without a prototype', () => Promise.reject(Object.create(null) as Error), '{}'],
  ['returns a value that cannot travel', () => 1n, 'BigInt'],
  ['returns an empty Observable', () => EMPTY, 'without a value'],
])('a request is REFUSED with the reason if its handler %s', async (_, handler, reason) => {
  const { cluster, a, b } = await startThree()
  b.answer('x', handler)
  const error = firstValueFrom(a.request(b.name, 'x')).catch((cause: unknown) => cause)
  await advanceAsync(cluster, 30)
  expect(await error).toMatchObject({ code: 'REFUSED', message: expect.stringContaining(reason) as string })
})

test('a topic has one handler; after its removal running calls finish, and new ones fail with NO_HANDLER', async () => {
  const { cluster, a, b } = await startThree()
  const handler = b.answer('x', () => timer(500, cluster.scheduler))
  expect(() => b.answer('x', () => 1)).toThrow(LifecycleError)
  const running = outcomeOf(a.request(b.name, 'x'))
  cluster.advanceBy(100)
  handler.unsubscribe()
  const late = outcomeOf(a.request(b.name, 'x'))
  cluster.advanceBy(1000)
  expect([running, late]).toEqual([[0], ['NO_HANDLER']])
})

test.each<[string, (three: Three, call: Subscription) => unknown, number]>([
  ['the caller unsubscribes', (_, call) => call.unsubscribe(), 10],
  ['the request times out', () => undefined, 20_000],
  ['the request times out behind a cut link', ({ cluster }) => cluster.network.cut('a', 'b'), 20_000],
  ['the caller crashes', ({ cluster }) => cluster.crash('a'), 5000],
  ['the caller leaves after its timeout', ({ cluster }) => cluster.gossip('a').leave({ timeoutMs: 500 }), 1000],
  ['the caller restarts', ({ cluster }) => cluster.restart('a'), 5000],
  ['the answering node closes', ({ b }) => b.close(), 0],
])("a handler's signal aborts when %s", async (_, end, withinMs) => {
  const three = await startThree()
  const { cluster, a, b } = three
  const signals = neverAnswer(b)
  const call = a.request(b.name, 'wait', null, { timeoutMs: 20_000 }).subscribe({ error: () => {} })
  cluster.advanceBy(100)
  expect(signals[0]!.aborted).toBe(false)
  end(three, call)
  cluster.advanceBy(withinMs)
  expect(signals[0]!.aborted).toBe(true)
})

test('a request runs once and gets its answer although its connections are reset', async () => {
  const { cluster, a, b } = await startThree()
  const handler = jest.fn(() => 'done')
  b.answer('x', handler)
  const outcome = outcomeOf(a.request(b.name, 'x'))
  cluster.advanceBy(1)
  cluster.resetConnections('b')
  cluster.advanceBy(1000)
  expect([outcome, handler.mock.calls.length]).toEqual([['done'], 1])
})

test.each([
  ['TIMEOUT', 1000],
  ['GONE', 60_000],
])('a request that has failed with %s in a partition is not delivered afterwards', async (code, timeoutMs) => {
  const { cluster, a, b } = await startThree()
  const signals = neverAnswer(b)
  cluster.network.partition(['b'])
  const outcome = outcomeOf(a.request(b.name, 'wait', null, { timeoutMs }))
  a.send(b.name, 'x', 'a message')
  cluster.advanceBy(10_000)
  expect(outcome).toEqual([code])
  cluster.network.heal()
  cluster.advanceBy(10_000)
  expect([signals, b.received]).toEqual([[], ['a message']])
})

test('a caller gets OVERFLOW at once if its question or its answer finds a full queue', async () => {
  const { cluster, a, b, c } = await startThree({ maxQueuedBytes: 4096 })
  const long = 'x'.repeat(5000)
  for (const member of [b, c]) member.answer('x', () => long)
  const outcomes = [
    a.request(b.name, 'x'),
    a.request(b.name, 'x'),
    a.request(c.name, 'x', long),
    a.request(c.name, 'x'),
  ].map(outcomeOf)
  cluster.advanceBy(5)
  expect(outcomes.flat()).toEqual([long, 'OVERFLOW', long, 'OVERFLOW'])
})

describe('requestAny', () => {
  const startService = async () => {
    const three = await startThree()
    const { cluster, a, b, c } = three
    const handlers = [b.answer('who', () => 'b'), c.answer('who', () => 'c')] as const
    cluster.advanceBy(2000)
    const askInTurn = (count: number): unknown[] =>
      numbers(count).flatMap(() => {
        const outcome = outcomeOf(a.requestAny('who'))
        cluster.advanceBy(10)
        return outcome
      })
    return { ...three, handlers, askInTurn }
  }

  test('takes turns among the nodes that answer the topic, including the caller', async () => {
    const { a, askInTurn } = await startService()
    expect(askInTurn(4).sort().join('')).toBe('bbcc')
    a.answer('who', () => 'a')
    expect(askInTurn(6).sort().join('')).toBe('aabbcc')
  })

  test('avoids a node that has not answered an earlier request yet', async () => {
    const { cluster, askInTurn } = await startService()
    cluster.pause('b')
    expect(askInTurn(6).join('')).toBe('ccccc')
  })

  test('tries another node if the first has just removed its handler', async () => {
    const { handlers, askInTurn } = await startService()
    handlers[0].unsubscribe()
    expect(askInTurn(4).join('')).toBe('cccc')
  })

  test('tries another node if it cannot connect to the first', async () => {
    const { cluster, askInTurn } = await startService()
    cluster.crash('b')
    cluster.advanceBy(30)
    expect(askInTurn(4).join('')).toBe('cccc')
  })

  test('does not try another node if the first may have started', async () => {
    const { cluster, a, b, c } = await startThree()
    const [atB, atC] = [neverAnswer(b), neverAnswer(c)]
    cluster.advanceBy(2000)
    const outcome = outcomeOf(a.requestAny('wait'))
    cluster.advanceBy(2)
    cluster.crash(atB.length === 1 ? 'b' : 'c')
    cluster.advanceBy(9000)
    expect([outcome, atB.length + atC.length]).toEqual([['GONE'], 1])
  })

  test('waits for a node that answers the topic, and fails with NO_HANDLER at its timeout', async () => {
    const { cluster, a, b } = await startThree()
    const outcomes = [a.requestAny('soon'), a.requestAny('never')].map(outcomeOf)
    cluster.advanceBy(5000)
    b.answer('soon', () => timer(10, cluster.scheduler).pipe(map(() => 'b')))
    cluster.advanceBy(5000)
    expect(outcomes).toEqual([['b'], ['NO_HANDLER']])
  })
})

test('a request to the owner of a key fails with GONE while there is no owner', async () => {
  const { cluster, a } = await startThree()
  const outcome = outcomeOf(a.request(cluster.gossip('a').owner('order', { role: 'worker' }), 'order'))
  cluster.advanceBy(10)
  expect(outcome).toEqual(['GONE'])
})
