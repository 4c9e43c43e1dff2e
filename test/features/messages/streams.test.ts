import {
  catchError,
  EMPTY,
  finalize,
  forkJoin,
  map,
  NEVER,
  type Observable,
  range,
  retry,
  Subject,
  switchMap,
  takeUntil,
  throwError,
} from 'rxjs'
import { type RunHelpers, TestScheduler } from 'rxjs/testing'
import { advanceAsync, attach, numbers, outcomeOf, silenceDials, startThree } from './simulated.js'

type Three = ReturnType<typeof startThree>

interface Stage extends RunHelpers, Three {
  /** Serves an Observable on `b`, and returns it as `a` sees it. Errors are reduced to their codes. */
  readonly remote: (source: Observable<unknown>) => Observable<unknown>
}

/** Wraps a marble test. Each frame is one millisecond of cluster time, which is also the network's one-way latency. */
const marbles = (draw: (stage: Stage) => void) => (): void => {
  const three = startThree()
  const { cluster, a, b } = three
  const scheduler = new TestScheduler((actual, expected) => expect(actual).toEqual(expected))
  const remote: Stage['remote'] = (source) => {
    b.answerStream('values', () => source)
    return a
      .stream(b.name, 'values')
      .pipe(catchError((error: unknown) => throwError(() => new Error((error as { code: string }).code))))
  }
  scheduler.run((helpers) => {
    for (let frame = 1; frame < 100; frame++) scheduler.schedule(() => cluster.advanceBy(1), frame)
    draw({ ...helpers, ...three, remote })
  })
}

// prettier-ignore
describe('a remote Observable', () => {
  test("forwards values and completion", marbles(({ cold, remote, expectObservable, expectSubscriptions }) => {
    const source = cold(' --a-b--c-|')
    const subscribed = ' -^--------!'
    const expected = '   ----a-b--c-|'
    expectObservable(remote(source)).toBe(expected)
    expectSubscriptions(source.subscriptions).toBe(subscribed)
  }))

  test("forwards an error after the values that preceded it", marbles(({ cold, remote, expectObservable }) => {
    const source = cold(' --a-b-#')
    const expected = '   ----a-b-#'
    expectObservable(remote(source)).toBe(expected, undefined, new Error('HANDLER_FAILED'))
  }))

  test("subscribes to the source once per subscriber", marbles(({ cold, remote, expectObservable }) => {
    const values = remote(cold('-a-b|'))
    expectObservable(values, '^   ').toBe('---a-b|')
    expectObservable(values, '---^').toBe('------a-b|')
  }))

  test("unsubscribes from the source when takeUntil fires", marbles(({ cold, hot, remote, expectObservable, expectSubscriptions }) => {
    const source = cold(' --a--b--c--d')
    const stop = hot('   --------x')
    const subscribed = ' -^-------!'
    const expected = '   ----a--b|'
    expectObservable(remote(source).pipe(takeUntil(stop))).toBe(expected)
    expectSubscriptions(source.subscriptions).toBe(subscribed)
  }))

  test("drops in-flight values when switchMap switches", marbles(({ cold, hot, remote, expectObservable, expectSubscriptions }) => {
    const source = cold(' --a--b--c|')
    const trigger = hot('x-----y|')
    const first = '      -^-----!'
    const second = '     -------^--------!'
    const expected = '   ----a-----a--b--c|'
    const values = remote(source)
    expectObservable(trigger.pipe(switchMap(() => values))).toBe(expected)
    expectSubscriptions(source.subscriptions).toBe([first, second])
  }))

  test("resubscribes to the source on retry", marbles(({ cold, remote, expectObservable }) => {
    const source = cold(' -a-#')
    const expected = '   ---a----a-#'
    expectObservable(remote(source).pipe(retry(1))).toBe(expected, undefined, new Error('HANDLER_FAILED'))
  }))

  test("delivers values emitted during a receiver's pause afterwards, in order", marbles(({ cold, hot, remote, cluster, expectObservable }) => {
    const source = cold(' -a--b-c-------d|')
    const pause = hot('  ----p-----r')
    const expected = '   ---a------(bc)--d|'
    pause.subscribe((event) => (event === 'p' ? cluster.pause('a') : cluster.resume('a')))
    expectObservable(remote(source)).toBe(expected)
  }))

  test('errors with UNAVAILABLE when the peer closes', marbles(({ cold, hot, remote, b, expectObservable }) => {
    const source = cold(' -a------b')
    const close = hot('  -----x')
    const expected = '   ---a--#'
    close.subscribe(() => void b.close())
    expectObservable(remote(source)).toBe(expected, undefined, new Error('UNAVAILABLE'))
  }))
})

test('an infinite synchronous Observable delivers what fits in the queue, then errors with OVERLOADED', () => {
  const { cluster, a, b } = startThree({ maxUnackedBytes: 4096 })
  b.answerStream('count', () => range(0, Infinity))
  const outcome = outcomeOf(a.stream(b.name, 'count'))
  cluster.advanceBy(100)
  expect(outcome).toEqual([...numbers(34), 'OVERLOADED'])
})

test('an async iterable waits for a paused receiver, drops nothing, and stops on unsubscribe', async () => {
  const { cluster, a, b } = startThree({ maxUnackedBytes: 8 * 4096 })
  const source = { produced: 0, hasEnded: false }
  b.answerStream('count', async function* () {
    try {
      while (true) yield source.produced++
    } finally {
      source.hasEnded = true
    }
  })
  const stop = new Subject<void>()
  const outcome = outcomeOf(a.stream(b.name, 'count').pipe(takeUntil(stop)))
  cluster.pause('a')
  await advanceAsync(cluster, 1000)
  expect(source).toEqual({ produced: 17, hasEnded: false })
  cluster.resume('a')
  await advanceAsync(cluster, 1000)
  stop.next()
  await advanceAsync(cluster, 20)
  expect([outcome.slice(0, 200), source.hasEnded]).toEqual([numbers(200), true])
})

/** Starts `host` and returns a switch that silences its message connections. Its peers still see it as alive. */
const silenceConnectionsOf = (cluster: Three['cluster'], host: string) => {
  cluster.start(host)
  const link = { isSilent: false }
  silenceDials(cluster, host, () => () => link.isSilent)
  return link
}

test('an idle stream stays open, but errors with UNAVAILABLE if a live peer stops answering liveness checks [slow]', () => {
  const { cluster, a } = startThree()
  const link = silenceConnectionsOf(cluster, 'd')
  const d = attach(cluster, 'd')
  d.answerStream('quiet', () => NEVER)
  const outcome = outcomeOf(a.stream(d.name, 'quiet'))
  cluster.advanceBy(60_000)
  expect(outcome).toEqual([])
  link.isSilent = true
  cluster.advanceBy(41_000)
  expect([outcome, cluster.gossip('a').peers.get(d.name)?.status]).toEqual([['UNAVAILABLE'], 'alive'])
})

test('a stream of 20,000 500-byte rows arrives in full [slow]', () => {
  const { cluster, a, b } = startThree()
  b.answerStream('rows', () => range(0, 20_000).pipe(map(() => 'x'.repeat(500))))
  const outcome = outcomeOf(a.stream(b.name, 'rows'))
  cluster.advanceBy(2000)
  expect([outcome.length, new Set(outcome).size]).toEqual([20_000, 1])
})

test("an error thrown by a stream handler's teardown is reported as handler-failed", async () => {
  const { cluster, a, b } = startThree()
  b.answerStream('values', () => NEVER.pipe(finalize(() => BigInt('many'))))
  a.stream(b.name, 'values').subscribe().unsubscribe()
  await advanceAsync(cluster, 20)
  expect(b.diagnostics).toMatchObject([{ kind: 'handler-failed', peer: a.name }])
})

test('a stream fails if its topic has a request handler, or its handler returns a plain value', async () => {
  const { cluster, a, b } = startThree()
  b.answer('request', () => 1)
  b.answerStream('text', () => 'hello' as never)
  const outcomes = ['request', 'text'].map((topic) => outcomeOf(a.stream(b.name, topic)))
  cluster.advanceBy(20)
  expect(outcomes).toEqual([['NO_HANDLER'], ['HANDLER_FAILED']])
})

test('streamAny spreads streams across the nodes with a handler, and fails after 10 s if there are none', async () => {
  const { cluster, a, b, c } = startThree()
  for (const member of [b, c]) member.answerStream('name', () => range(0, 2).pipe(map(() => member.name)))
  const outcomes = ['name', 'unknown'].map((topic) => outcomeOf(a.streamAny(topic)))
  cluster.advanceBy(5000)
  outcomes.push(outcomeOf(a.streamAny('name')))
  cluster.advanceBy(4900)
  expect(outcomes[1]).toEqual([])
  cluster.advanceBy(200)
  expect(outcomes.sort()).toEqual([['NO_HANDLER'], [b.name, b.name], [c.name, c.name]])
})

test("a stream doesn't start if its subscriber is already closed", () => {
  const { cluster, a, b } = startThree()
  const handler = jest.fn(() => NEVER)
  b.answerStream('never', handler)
  forkJoin([EMPTY, a.stream(b.name, 'never')]).subscribe()
  cluster.advanceBy(100)
  expect(handler).not.toHaveBeenCalled()
})

test('streamAny fails with NO_HANDLER, like requestAny, if the queue to every candidate is full', () => {
  const { cluster, a, b } = startThree({ maxUnackedBytes: 4096 })
  b.answerStream('stream', () => NEVER)
  b.answer('request', () => NEVER)
  cluster.advanceBy(3000)
  silenceDials(cluster, 'a', () => () => true)
  cluster.advanceBy(15_000) // lets the idle connection close
  a.send(b.name, 'x', 'x'.repeat(5000))
  const outcomes = [a.stream(b.name, 'stream'), a.streamAny('stream'), a.requestAny('request')].map(outcomeOf)
  cluster.advanceBy(10_200)
  expect(outcomes).toEqual([['OVERLOADED'], ['NO_HANDLER'], ['NO_HANDLER']])
})
