// From ten seconds after a link is cut, the cut should no longer make any request, stream or broadcast fail.
import { SimulatedCluster } from 'grapevine-rx/testing'
import { interval } from 'rxjs'
import { attach, numbers, outcomeOf } from './simulated.js'

type Fault = (cluster: SimulatedCluster) => void
const cut: Fault = ({ network }) => network.cut('a', 'b')
const nothing: Fault = () => undefined

/** The relay that `a` most recently reported using. */
let relay = ''

describe.each([1, 80])('at %i ms latency, requests, stream values and broadcasts all arrive', (latencyMs) => {
  test.each<[string, Fault, Fault]>([
    [
      'a one-way cut that heals',
      ({ network }) => network.setLink('b', 'a', { loss: 1 }),
      ({ network }) => network.heal(),
    ],
    [
      'a blocked port followed by a deploy',
      ({ network }) => network.blockInbound('b'),
      (cluster) => cluster.leave('c'),
    ],
    [
      'a port that refuses connections, followed by a deploy',
      ({ network }) => network.blockInbound('b', 'reject'),
      (cluster) => cluster.leave('c'),
    ],
    ['two blocked ports', ({ network }) => ['a', 'b'].forEach((host) => network.blockInbound(host)), nothing],
    ['a cut link whose relay then crashes', cut, (cluster) => cluster.crash(relay)],
    ['a cut link whose relay then becomes unreachable', cut, ({ network }) => network.partition([relay])],
  ])('despite %s', (_, first, second) => {
    const cluster = new SimulatedCluster({ link: { latencyMs } })
    cluster.startMany(['c', 'd', 'a', 'b'])
    const a = attach(cluster, 'a')
    const b = attach(cluster, 'b')
    cluster.gossip('a').diagnostics$.subscribe(({ message }) => {
      relay = /through (\w)/.exec(message)?.[1] ?? relay
    })
    b.answer('echo', (value) => value)
    b.answerStream('ticks', () => interval(1000, cluster.scheduler))
    cluster.advanceBy(8000)
    const ticks = outcomeOf(a.stream(b.name, 'ticks'))
    cluster.advanceBy(1000)

    const replies: unknown[][] = []
    first(cluster)
    for (const i of numbers(35)) {
      if (i === 20) second(cluster)
      a.broadcast('x', i)
      if (i >= 10) replies.push(outcomeOf(a.request(b.name, 'echo', i)))
      cluster.advanceBy(1000)
    }
    cluster.advanceBy(900)
    expect(replies.flat()).toEqual(numbers(35).slice(10))
    expect([ticks, b.received, a.lost]).toEqual([numbers(36), numbers(35), []])
  })
})

/** Starts three nodes, and has `a` send a request to `b` so that their connections are open. */
const startCalling = (latencyMs: number) => {
  const cluster = new SimulatedCluster({ link: { latencyMs } })
  const relayed: string[] = []
  for (const gossip of cluster.startMany(['c', 'a', 'b']))
    gossip.namespace('relay').updates$.subscribe(({ peer }) => relayed.push(peer))
  const a = attach(cluster, 'a')
  const b = attach(cluster, 'b')
  b.answer('echo', (value) => value)
  cluster.advanceBy(20_000)
  const ask = (timeoutMs = 10_000): unknown[] => outcomeOf(a.request(b.name, 'echo', 'hello', { timeoutMs }))
  ask()
  cluster.advanceBy(6000)
  return { cluster, ask, relayed }
}

test("a response reuses its request's relay, so a request sent right after a cut doesn't time out", () => {
  const { cluster, ask } = startCalling(80)
  cut(cluster)
  const outcome = ask()
  cluster.advanceBy(10_000)
  expect(outcome).toEqual(['hello'])
})

test('at 300 ms latency, nodes only look for a relay once a link is cut, and then find one', () => {
  const { cluster, ask, relayed } = startCalling(300)
  expect(relayed).toEqual([])
  cut(cluster)
  const outcome = ask(25_000)
  cluster.advanceBy(25_000)
  expect(outcome).toEqual(['hello'])
})

test.each([1, 2, 3])(
  'twelve namespaces all recover within 10 s of a port being blocked, at 80 ms latency (seed %i)',
  (seed) => {
    const cluster = new SimulatedCluster({ seed, link: { latencyMs: 80 } })
    cluster.startMany(['c', 'a', 'b'])
    const calls = numbers(12).map((i) => {
      const options = { namespace: `library-${i}` }
      const a = attach(cluster, 'a', options)
      const b = attach(cluster, 'b', options)
      b.answer('echo', (value) => value)
      return a.request(b.name, 'echo', i)
    })
    cluster.advanceBy(8000)
    calls.forEach(outcomeOf)
    cluster.advanceBy(2000)
    cluster.network.blockInbound('b')
    const outcomes = calls.map(outcomeOf)
    cluster.advanceBy(10_000)
    expect(outcomes.flat()).toEqual(numbers(12))
  },
)
