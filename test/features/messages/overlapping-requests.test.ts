import { catchError, EMPTY, interval, mergeMap, switchMap, tap, timer } from 'rxjs'
import { createAdapterMessages } from '../../../src/features/messages/for-features.js'
import { advanceAsync, outcomeOf, startThree } from './simulated.js'

/**
 * Sends a request from `a` to `b` every 50 ms. The handler waits 200 ms, then makes its own request to `nestedHost`.
 */
const busy = (nestedHost: 'b' | 'c' = 'c') => {
  const { cluster, ...members } = startThree()
  const { a, b } = members
  const nested = members[nestedHost]
  const seen = { accepted: 0, responses: 0, errors: [] as unknown[] }
  const after$ = (ms: number) => timer(ms, cluster.scheduler)
  nested.answer('tax', () => 1)
  b.answer('price', () => {
    seen.accepted += 1
    return after$(200).pipe(switchMap(() => b.request(nested.name, 'tax')))
  })
  const response$ = a.request(b.name, 'price').pipe(
    catchError((error: unknown) => {
      seen.errors.push(error)
      return EMPTY
    }),
  )
  interval(50, cluster.scheduler)
    .pipe(mergeMap(() => response$))
    .subscribe(() => {
      seen.responses += 1
    })
  cluster.advanceBy(1000)
  /** Makes the hosts leave, and returns how long that took. */
  const leave = (...hosts: string[]) => {
    for (const host of hosts) cluster.leave(host)
    return cluster.runUntil(() => hosts.every((host) => !cluster.names.includes(host)), 30_000, 10)
  }
  return { cluster, ...members, seen, after$, leave }
}

describe('under a constant flow of overlapping requests,', () => {
  test.each([
    ['the caller', ['a'], 'c'],
    ['the server', ['b'], 'c'],
    ['a server that calls itself', ['b'], 'b'],
    ['both sides', ['a', 'b'], 'c'],
  ] as const)('%s can leave within a second, and every accepted request is answered', (_, hosts, nestedHost) => {
    const { cluster, seen, leave } = busy(nestedHost)
    expect(leave(...hosts)).toBeLessThan(1000)
    expect(seen.errors[0]).toMatchObject({ code: 'UNAVAILABLE', isRetrySafe: true })
    cluster.advanceBy(1000)
    expect(seen.responses).toBe(seen.accepted)
  })

  test.each([
    ['other work', 'a', false],
    ['other work', 'b', false],
    ['a handover', 'a', true],
  ])("no request is rejected while %s is delaying node %s's leave", (_, host, isHandover) => {
    const { cluster, seen, after$ } = busy()
    cluster.gossip(host).delayLeave('upload', after$(2000), { isHandover })
    cluster.leave(host)
    cluster.advanceBy(1990)
    expect(seen.errors).toEqual([])
  })

  test('a handover only starts after the last handler has finished', () => {
    const { cluster, seen, after$, leave } = busy()
    const responses: number[] = []
    const handover$ = after$(10).pipe(tap(() => responses.push(seen.responses)))
    cluster.gossip('b').delayLeave('state', handover$, { isHandover: true })
    leave('b')
    expect(responses).toEqual([seen.accepted])
  })

  test('a caller whose server hangs can leave after the server is declared failed', () => {
    const { cluster, leave } = busy()
    cluster.pause('b')
    expect(leave('a')).toBeLessThan(12_000)
  })

  test("drain({ timeoutMs }) waits only for in-flight requests, and doesn't reject new ones", async () => {
    const { cluster, seen } = busy()
    const drained = jest.fn()
    for (const host of ['a', 'b']) void cluster.gossip(host).drain({ timeoutMs: 5000 }).then(drained)
    await advanceAsync(cluster, 1000)
    expect([drained.mock.calls.length, seen.errors]).toEqual([2, []])
  })
})

describe('a request made while a leaving node waits for an earlier one', () => {
  test('finishes before the handovers start, because its response may change the state', () => {
    const { cluster, a, b } = startThree()
    const events: string[] = []
    b.answer('price', () => timer(1000, cluster.scheduler))
    const ask = () => a.request(b.name, 'price').subscribe(() => events.push('response'))
    const handover$ = timer(0, cluster.scheduler).pipe(tap(() => events.push('handover')))
    cluster.gossip('a').delayLeave('state', handover$, { isHandover: true })
    ask()
    cluster.leave('a')
    cluster.advanceBy(800)
    ask()
    cluster.advanceBy(3000)
    expect(events).toEqual(['response', 'response', 'handover'])
  })

  test.each(['a', 'b'])('is also answered when sent through an adapter (node %s leaves)', (host) => {
    const { cluster, b } = startThree()
    const caller = createAdapterMessages(cluster.gossip('a'), { namespace: 'adapter' })
    const server = createAdapterMessages(cluster.gossip('b'), { namespace: 'adapter' })
    server.answer('price', () => timer(1000, cluster.scheduler))
    cluster.advanceBy(3000)
    const first = outcomeOf(caller.request(b.name, 'price'))
    cluster.advanceBy(100)
    cluster.leave(host)
    cluster.advanceBy(800)
    const second = outcomeOf(caller.request(b.name, 'price'))
    cluster.advanceBy(3000)
    expect([first, second]).toEqual([[0], [0]])
  })
})

test('a leaving node delivers a message that it sends in reaction to its last response', () => {
  const { cluster, a, b, c } = startThree({}, { link: { latencyMs: 300 } })
  b.answer('price', () => timer(1000, cluster.scheduler))
  const forward = () => a.request(b.name, 'price').subscribe((price) => a.send(c.name, 'x', price))
  cluster.gossip('a').delayLeave('state', timer(0, cluster.scheduler).pipe(tap(forward)), { isHandover: true })
  cluster.leave('a')
  cluster.advanceBy(10_000)
  expect([c.received, a.lost]).toEqual([[0], []])
})

test('a leaving node still answers a peer that fetches its state during delayLeave work', () => {
  const { cluster, a, b } = startThree()
  const fetched: unknown[] = []
  a.answer('state', () => 7)
  b.answer('take over', () => b.request(a.name, 'state').pipe(tap((state) => fetched.push(state))))
  cluster.gossip('a').delayLeave('state', a.request(b.name, 'take over'))
  cluster.leave('a')
  cluster.advanceBy(1000)
  expect(fetched).toEqual([7])
})
