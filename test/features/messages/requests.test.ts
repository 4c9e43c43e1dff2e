import { AsyncLocalStorage } from 'node:async_hooks'
import { LifecycleError, ValueError } from 'grapevine-rx'
import type { MessagesOptions } from 'grapevine-rx/messages'
import {
  catchError,
  EMPTY,
  firstValueFrom,
  map,
  NEVER,
  type Observable,
  of,
  type Subscription,
  throwError,
  timer,
} from 'rxjs'
import { advanceAsync, type Member, numbers, outcomeOf, startThree } from './simulated.js'

type Three = ReturnType<typeof startThree>

/** Collects a call's values, followed by its full error object if it fails. */
const endOf = (call$: Observable<unknown>): unknown[] =>
  outcomeOf(call$.pipe(catchError((error: unknown) => of(error))))

/** Registers a `wait` handler that never answers. Returns an array that collects each call's abort signal. */
const neverAnswer = (member: Member): AbortSignal[] => {
  const signals: AbortSignal[] = []
  member.answer('wait', (_, { signal }) => {
    signals.push(signal)
    return NEVER
  })
  return signals
}

test('requests and responses arrive intact, whether the handler returns a value or a promise', async () => {
  const { cluster, a, b } = startThree()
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
  [
    'rejects with an object without a prototype',
    () => Promise.reject(Object.create(null) as Error),
    'an object with the keys []',
  ],
  ['returns an empty Observable', () => EMPTY, 'without a value'],
])('a request fails with HANDLER_FAILED and the reason if its handler %s', async (_, handler, reason) => {
  const { cluster, a, b } = startThree()
  b.answer('x', handler)
  const error = firstValueFrom(a.request(b.name, 'x')).catch((cause: unknown) => cause)
  await advanceAsync(cluster, 30)
  expect(await error).toMatchObject({ code: 'HANDLER_FAILED', message: expect.stringContaining(reason) as string })
})

test('a topic allows one handler, and removing it lets running calls finish but fails new ones with NO_HANDLER', async () => {
  const { cluster, a, b } = startThree()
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
  ["the caller's leave() times out", ({ cluster }) => cluster.gossip('a').leave({ timeoutMs: 500 }), 1000],
  ['the caller restarts', ({ cluster }) => cluster.restart('a'), 5000],
  ['the answering node closes', ({ b }) => b.close(), 0],
])("a handler's signal aborts when %s", async (_, end, withinMs) => {
  const three = startThree()
  const { cluster, a, b } = three
  const signals = neverAnswer(b)
  const call = a.request(b.name, 'wait', null, { timeoutMs: 20_000 }).subscribe({ error: () => {} })
  cluster.advanceBy(100)
  expect(signals[0]!.aborted).toBe(false)
  end(three, call)
  cluster.advanceBy(withinMs)
  expect(signals[0]!.aborted).toBe(true)
})

test('a request runs once and is answered even if its connections are reset', async () => {
  const { cluster, a, b } = startThree()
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
  ['UNAVAILABLE', 60_000],
])(
  "a request that failed with %s during a partition isn't delivered after it heals [slow]",
  async (code, timeoutMs) => {
    const { cluster, a, b } = startThree()
    const signals = neverAnswer(b)
    cluster.network.partition(['b'])
    const outcome = outcomeOf(a.request(b.name, 'wait', null, { timeoutMs }))
    a.send(b.name, 'x', 'a message')
    cluster.advanceBy(10_000)
    expect(outcome).toEqual([code])
    cluster.network.heal()
    cluster.advanceBy(10_000)
    expect([signals, b.received]).toEqual([[], ['a message']])
  },
)

test('a request fails immediately with OVERLOADED if it or its response hits a full queue', async () => {
  const { cluster, a, b, c } = startThree({ maxUnackedBytes: 4096 })
  const long = 'x'.repeat(5000)
  for (const member of [b, c]) member.answer('x', () => long)
  const outcomes = [
    a.request(b.name, 'x'),
    a.request(b.name, 'x'),
    a.request(c.name, 'x', long),
    a.request(c.name, 'x'),
  ].map(endOf)
  cluster.advanceBy(5)
  expect(outcomes.flat()).toMatchObject([
    long,
    { code: 'OVERLOADED', isRetrySafe: false },
    long,
    { code: 'OVERLOADED', isRetrySafe: true },
  ])
})

describe("a failed request's error", () => {
  const errorFor = (thrown: unknown, options?: MessagesOptions): unknown => {
    const { cluster, a, b } = startThree(options)
    b.answer('open', () => throwError(() => thrown as Error))
    const outcome = endOf(a.request(b.name, 'open'))
    cluster.advanceBy(10)
    expect(outcome[0]).toMatchObject({ code: 'HANDLER_FAILED', peer: b.name, topic: 'open', isRetrySafe: false })
    return outcome[0]
  }
  const notFound = (data: unknown) => Object.assign(new RangeError('no such document'), { code: 404, data })

  test("has the name, message, code and data of the handler's error in its cause", () => {
    const data = { id: 7, hash: Buffer.of(1) }
    expect(errorFor(notFound(data))).toHaveProperty('cause', {
      name: 'RangeError',
      message: 'no such document',
      code: 404,
      data,
    })
  })

  test('exposes a thrown non-Error value as cause.data', () => {
    expect(errorFor({ status: 'error' })).toMatchObject({ cause: { data: { status: 'error' } } })
  })

  test.each([new Map(), 'x'.repeat(5000)])(
    "keeps the code and notes the omission if the data can't be sent (%#)",
    (data) => {
      const error = errorFor(notFound(data), { maxPayloadBytes: 4096 })
      expect(error).toHaveProperty('cause', { name: 'RangeError', message: 'no such document', code: 404 })
      expect(String(error)).toContain('could not send the full error')
    },
  )

  test("sets isRetrySafe only if the handler can't have run", () => {
    const { cluster, a, b, c } = startThree()
    b.answer('map', () => new Map())
    neverAnswer(b)
    cluster.crash('c')
    cluster.advanceBy(5000)
    const calls = [
      a.request(b.name, 'unknown'),
      a.request(c.name, 'x'),
      a.request(b.name, 'wait'),
      a.request(b.name, 'map'),
    ]
    const outcomes = calls.map(endOf)
    cluster.advanceBy(10_000)
    expect(outcomes.flat()).toMatchObject([
      { code: 'NO_HANDLER', isRetrySafe: true },
      { code: 'UNAVAILABLE', isRetrySafe: true },
      { code: 'TIMEOUT', isRetrySafe: false },
      { code: 'HANDLER_FAILED', isRetrySafe: false },
    ])
  })
})

test('headers reach request handlers, stream handlers and message subscribers', () => {
  const { cluster, a, b } = startThree()
  const headers = { tenant: 'acme' }
  b.answer('request', (_, caller) => caller.headers)
  b.answerStream('stream', (_, caller) => of(caller.headers))
  const outcomes = [
    a.request(b.name, 'request', 1, { headers }),
    a.stream(b.name, 'stream', 1, { headers }),
    a.request(b.name, 'request'),
    b.of$('note'),
    a.of$('note'),
  ].map(outcomeOf)
  a.broadcast('note', 1, { headers, includeSelf: true })
  cluster.advanceBy(10)
  const note = { peer: a.name, value: 1, headers }
  expect(outcomes.flat()).toEqual([headers, headers, {}, note, note])
  expect(() => a.broadcast('note', 1, { headers: { tenant: 7 as never } })).toThrow(ValueError)
  expect(() => a.send(b.name, 'note', 1, { includeSelf: true } as never)).toThrow(ValueError)
})

test("handlers and subscribers run in an empty async context, while a request's observer keeps the caller's", () => {
  const { cluster, a } = startThree()
  const tenant = new AsyncLocalStorage<string>()
  const seen: unknown[] = []
  a.of$('note').subscribe(() => seen.push(['subscriber', tenant.getStore()]))
  a.answer('work', (name: string) => {
    seen.push(['handler', tenant.getStore()])
    tenant.enterWith(name)
  })
  for (const name of ['ann', 'bob']) {
    tenant.run(name, () => a.request(a.name, 'work', name).subscribe(() => seen.push([name, tenant.getStore()])))
  }
  a.send(a.name, 'note')
  tenant.run('eve', () => cluster.advanceBy(10))
  expect(seen).toEqual([
    ['handler', undefined],
    ['handler', undefined],
    ['subscriber', undefined],
    ['ann', 'ann'],
    ['bob', 'bob'],
  ])
})

test("peers$ subscribers don't run in the async context that calls close()", () => {
  const { a } = startThree()
  const tenant = new AsyncLocalStorage<string>()
  const seen: unknown[] = []
  a.peers$.subscribe(() => seen.push(tenant.getStore()))
  void tenant.run('ann', a.close)
  expect(seen).toEqual([undefined, undefined])
})

describe('requestAny', () => {
  const startService = () => {
    const three = startThree()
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

  test('round-robins among the nodes that handle the topic, including the caller', async () => {
    const { a, askInTurn } = startService()
    expect(askInTurn(4).sort().join('')).toBe('bbcc')
    a.answer('who', () => 'a')
    expect(askInTurn(6).sort().join('')).toBe('aabbcc')
  })

  test('still round-robins after calls to 1,100 other topics [slow]', () => {
    const { cluster, a, askInTurn } = startService()
    askInTurn(1)
    const outcomes = numbers(1100).map((i) => outcomeOf(a.requestAny(`unknown-${i}`, 1, { timeoutMs: 10 })))
    cluster.advanceBy(100)
    expect([new Set(outcomes.flat()), askInTurn(4).sort().join('')]).toEqual([new Set(['NO_HANDLER']), 'bbcc'])
  })

  test("avoids a node that hasn't answered an earlier request yet", async () => {
    const { cluster, askInTurn } = startService()
    cluster.pause('b')
    expect(askInTurn(6).join('')).toBe('ccccc')
  })

  test.each([2, 3000])(
    'sends fewer calls to a node whose handler fails fast (one call every %i ms) [slow]',
    (pauseMs) => {
      const { cluster, a, b, c } = startThree()
      for (const member of [a, b]) member.answer('price', () => timer(25 * pauseMs, cluster.scheduler))
      c.answer('price', () => BigInt('no database'))
      cluster.advanceBy(2000)
      const outcomes = numbers(60).map(() => {
        cluster.advanceBy(pauseMs)
        return outcomeOf(a.requestAny('price', 1, { timeoutMs: 100_000 }))
      })
      expect(outcomes.flat().filter((outcome) => outcome === 'HANDLER_FAILED').length).toBeLessThan(10)
    },
  )

  test('gives a node its full share of calls again once one of them succeeds', () => {
    const { b, handlers, askInTurn } = startService()
    handlers[0].unsubscribe()
    const broken = b.answer('who', () => BigInt('no database'))
    askInTurn(100)
    broken.unsubscribe()
    b.answer('who', () => 'b')
    askInTurn(22)
    expect(askInTurn(4).sort().join('')).toBe('bbcc')
  })

  test('tries another node if the first has just removed its handler', async () => {
    const { handlers, askInTurn } = startService()
    handlers[0].unsubscribe()
    expect(askInTurn(4).join('')).toBe('cccc')
  })

  test("tries another node if it can't connect to the first", async () => {
    const { cluster, askInTurn } = startService()
    cluster.crash('b')
    cluster.advanceBy(30)
    expect(askInTurn(4).join('')).toBe('cccc')
  })

  test("doesn't try another node if the first may have started the handler", async () => {
    const { cluster, a, b, c } = startThree()
    const atB = neverAnswer(b)
    const atC = neverAnswer(c)
    cluster.advanceBy(2000)
    const outcome = outcomeOf(a.requestAny('wait'))
    cluster.advanceBy(2)
    cluster.crash(atB.length === 1 ? 'b' : 'c')
    cluster.advanceBy(9000)
    expect([outcome, atB.length + atC.length]).toEqual([['UNAVAILABLE'], 1])
  })

  test('waits for a node to handle the topic, and fails with NO_HANDLER on timeout', async () => {
    const { cluster, a, b } = startThree()
    const outcomes = [a.requestAny('soon'), a.requestAny('never')].map(outcomeOf)
    cluster.advanceBy(5000)
    b.answer('soon', () => timer(10, cluster.scheduler).pipe(map(() => 'b')))
    cluster.advanceBy(5000)
    expect(outcomes).toEqual([['b'], ['NO_HANDLER']])
  })
})

test("a request to a key's owner fails with UNAVAILABLE if there is no owner", async () => {
  const { cluster, a } = startThree()
  const outcome = outcomeOf(a.request(cluster.gossip('a').owner('order', { role: 'worker' }), 'order'))
  cluster.advanceBy(10)
  expect(outcome).toEqual(['UNAVAILABLE'])
})

test('a request and a message to a peer that has left and been forgotten fail within seconds', () => {
  const { cluster, a, b } = startThree({}, { options: { tuning: { failedGraceMs: 4000 } } })
  cluster.leave('b')
  cluster.advanceBy(10_000)
  expect(cluster.gossip('a').peers.has(b.name)).toBe(false)
  const outcome = outcomeOf(a.request(b.name, 'price'))
  a.send(b.name, 'x', 1)
  cluster.advanceBy(4000)
  expect([outcome, a.lost]).toMatchObject([['UNAVAILABLE'], [{ peer: b.name, reason: 'gone' }]])
})

test.each(['2000', null, true, NaN, -1, 2 ** 31])('request and requestAny reject timeoutMs: %p', (timeoutMs) => {
  const { a, b } = startThree()
  const options = { timeoutMs: timeoutMs as number }
  expect(() => a.request(b.name, 'ping', 0, options)).toThrow(ValueError)
  expect(() => a.requestAny('ping', 0, options)).toThrow('"timeoutMs" must be a number')
})

test('a request to an undefined peer fails with an error that explains when a key has an owner', async () => {
  const { cluster, a } = startThree()
  await expect(cluster.settle(a.request(undefined, 'order'))).rejects.toThrow(/owner .* role/)
})
