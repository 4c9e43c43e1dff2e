// Under overload, messaging should do less work rather than more.
import { SimulatedCluster } from 'grapevine-rx/testing'
import { NEVER, of, take } from 'rxjs'
import { attach, numbers, outcomeOf, startThree } from './simulated.js'

/** Returns a function that counts the message and relay connections dialled by any node from now on. */
const watchDials = (cluster: SimulatedCluster): (() => number) => {
  const spies = cluster.names.map((name) =>
    jest.spyOn(cluster.network.transportAt(cluster.gossip(name).address)!.connections!, 'dial$'),
  )
  return () => spies.flatMap(({ mock }) => mock.calls).length
}

/** Starts nodes with messaging enabled, but with no message connections open yet. */
const startQuiet = (size: number) => {
  const cluster = new SimulatedCluster({ seed: 7, link: { latencyMs: 1 }, inputCostMs: 0.001 })
  const names = numbers(size).map((i) => `n${i}`)
  cluster.startMany(names)
  const members = names.map((name) => attach(cluster, name))
  cluster.advanceBy(5000)
  return { cluster, members, first: members[0]!, second: members[1]! }
}

/** Returns how many extra network messages and timers the nodes handle because of `act` and the `ms` that follow it. */
const costOf = (size: number, ms: number, act: (nodes: ReturnType<typeof startQuiet>) => void): number => {
  const inputsOf = (action: typeof act): number => {
    const nodes = startQuiet(size)
    const { core } = nodes.cluster
    const beforeMs = core.busyMs
    action(nodes)
    nodes.cluster.advanceBy(ms)
    return (core.busyMs - beforeMs) / core.costMs
  }
  return Math.round(inputsOf(act) - inputsOf(() => undefined))
}

describe('on a slow link,', () => {
  const text = 'x'.repeat(600_000)

  test('a message that takes a minute to send arrives without a reconnect', () => {
    const { cluster, a, b } = startThree()
    cluster.network.setLink('a', 'b', { bytesPerSecond: 10_000 })
    const dials = watchDials(cluster)
    a.send(b.name, 'x', text)
    cluster.advanceBy(70_000)
    expect([b.received.length, a.lost, a.diagnostics, dials()]).toEqual([1, [], [], 0])
  })

  test('a large message also arrives through a relay [slow]', () => {
    const { cluster, a, b } = startThree()
    cluster.network.cut('a', 'b')
    a.send(b.name, 'x', 'first')
    cluster.runUntil(() => b.received.length === 1, 10_000)
    cluster.network.setLink('a', 'c', { bytesPerSecond: 20_000 })
    a.send(b.name, 'x', text)
    cluster.advanceBy(35_000)
    expect([b.received.length, a.lost]).toEqual([2, []])
  })

  test('the sender switches to a relay if the link is cut in the middle of a message', () => {
    const { cluster, a, b } = startThree()
    cluster.network.setLink('a', 'b', { bytesPerSecond: 10_000 })
    a.send(b.name, 'x', text)
    cluster.advanceBy(3000)
    cluster.network.cut('a', 'b')
    cluster.advanceBy(10_000)
    expect(b.received.length).toBe(1)
  })
})

describe('when a dial is slow,', () => {
  test("the sender probes the busy peer once, but doesn't look for a relay", () => {
    const { cluster, first, second } = startQuiet(3)
    const dials = watchDials(cluster)
    const suspect = jest.spyOn(cluster.gossip('n0'), 'suspect')
    cluster.pause('n1')
    first.send(second.name, 'x', 1)
    cluster.advanceBy(3100)
    cluster.resume('n1')
    cluster.advanceBy(100)
    expect([second.received, dials(), suspect.mock.calls.length]).toEqual([[1], 1, 1])
  })

  test("the sender doesn't redial if all nodes were paused at the same time", () => {
    const { cluster, first, second } = startQuiet(3)
    // A pause only counts from the first late timer, so start it with the next heartbeat due well within a second.
    cluster.advanceBy(500)
    const dials = watchDials(cluster)
    first.send(second.name, 'x', 1)
    for (const name of cluster.names) cluster.pause(name)
    cluster.advanceBy(5500)
    for (const name of cluster.names) cluster.resume(name)
    cluster.advanceBy(100)
    expect([second.received, dials()]).toEqual([[1], 1])
  })
})

test('a CPU-throttled sender keeps its connection to a busy peer', () => {
  const { cluster, first, second } = startQuiet(2)
  first.send(second.name, 'x', 1)
  cluster.advanceBy(100)
  const dials = watchDials(cluster)
  cluster.pause('n1')
  first.send(second.name, 'x', 2)
  for (let period = 0; period < 3; period++) {
    cluster.pause('n0')
    cluster.advanceBy(1450)
    cluster.resume('n0')
    cluster.advanceBy(10)
  }
  cluster.resume('n1')
  cluster.advanceBy(100)
  expect([second.received, dials()]).toEqual([[1, 2], 0])
})

test('high latency postpones reconnecting and the delay warning, but not the loss report', () => {
  const { cluster, first, second } = startQuiet(2)
  cluster.network.setLink('n0', 'n1', { latencyMs: 750, mtuBytes: 5000 })
  cluster.advanceBy(20_000)
  const dials = watchDials(cluster)
  first.send(second.name, 'x', 'x'.repeat(6000))
  cluster.advanceBy(8000)
  expect(dials()).toBe(1)
  cluster.advanceBy(17_000)
  expect(first.diagnostics).toEqual([])
  cluster.advanceBy(21_000)
  expect(first.diagnostics).toMatchObject([{ kind: 'messages-delayed' }, { kind: 'messages-lost' }])
})

describe('overhead:', () => {
  test('a request over open connections costs two messages, two acknowledgements and their timers', () => {
    const requests = (count: number): number =>
      costOf(2, 0, ({ cluster, first, second }) => {
        second.answer('echo', (value) => value)
        for (const i of numbers(20)) {
          if (i < count) outcomeOf(first.request(second.name, 'echo', i))
          cluster.advanceBy(300)
        }
      })
    expect(requests(20) - requests(10)).toBe(10 * 6)
  })

  test("unsubscribing at a stream's last value sends nothing", () => {
    const streams = (count: number): number =>
      costOf(2, 0, ({ cluster, first, second }) => {
        second.answerStream('echo', (value) => of(value))
        for (const i of numbers(10)) {
          outcomeOf(first.stream(second.name, 'echo', i).pipe(take(count)))
          cluster.advanceBy(300)
        }
      })
    expect(streams(1)).toBe(streams(2))
  })

  test('an extra connection only costs its handshake and close, with no timers while idle [slow]', () => {
    const sends = (peers: number): number =>
      costOf(5, 12_000, ({ first, members }) =>
        first.send(
          members.slice(1, 1 + peers).map(({ name }) => name),
          'x',
        ),
      )
    // One of the 12 inputs per connection is the turn in which the peer accepts it.
    expect(sends(4) - sends(1)).toBeLessThanOrEqual(3 * 12)
  })

  test('requests waiting for a handler share one timer', () => {
    const cost = costOf(2, 1000, ({ first }) => numbers(100).forEach(() => outcomeOf(first.requestAny('nobody'))))
    expect(cost).toBeLessThanOrEqual(10)
  })

  test('a stream queues only one liveness check for an unreachable peer', () => {
    const { cluster, a, b } = startThree()
    b.answerStream('never', () => NEVER)
    outcomeOf(a.stream(b.name, 'never'))
    cluster.advanceBy(100)
    const stringify = jest.spyOn(JSON, 'stringify')
    cluster.network.setLink('a', 'b', { mtuBytes: 5000 })
    a.send(b.name, 'x', 'x'.repeat(6000))
    cluster.advanceBy(21_000)
    const checks = stringify.mock.calls.filter(([json]) => Array.isArray(json) && json[0] === 'check')
    stringify.mockRestore()
    expect(checks).toHaveLength(1)
  })
})

test('a sender dials only one connection to a peer that hangs for 40 s', () => {
  const { cluster, first, second } = startQuiet(2)
  const dials = watchDials(cluster)
  cluster.pause('n1')
  first.send(second.name, 'x', 'waits')
  cluster.advanceBy(40_000)
  expect(dials()).toBe(1)
  cluster.resume('n1')
  cluster.advanceBy(2000)
  expect(second.received).toContain('waits')
})
