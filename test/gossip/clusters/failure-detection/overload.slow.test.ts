import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { MembershipLog } from '../../../support/membership-log.js'
import { messagesWithin } from '../../../support/messages-within.js'

const nodes = 100
const names = Array.from({ length: nodes }, (_, i) => `n${i}`)

/**
 * Starts a cluster on one shared core, then slows the core down. If it were slow from the start, the seed would need a
 * long turn for every new node.
 */
const started = (inputCostMs: number) => {
  const log = new MembershipLog()
  const cluster = new SimulatedCluster({ link: { latencyMs: 2, jitterMs: 2 }, watch: log.watch })
  cluster.startMany(names)
  cluster.runUntilSettled()
  cluster.advanceBy(10_000)
  cluster.core.costMs = inputCostMs
  return { cluster, log }
}

/** Runs for 20 s, and returns the messages per node per second and the core's utilization. */
const inAWhile = (cluster: SimulatedCluster) => {
  const { busyMs } = cluster.core
  const messages = messagesWithin(cluster, 20_000) / (20 * nodes)
  return { messages, coreShare: (cluster.core.busyMs - busyMs) / 20_000 }
}

describe('nodes that share one CPU core', () => {
  it('recover from a temporary overload without false failures', () => {
    const { cluster, log } = started(1.8)
    cluster.advanceBy(20_000)
    const before = inAWhile(cluster)
    expect(before.coreShare).toBeGreaterThan(0.4) // 0.7 if the nodes didn't rest
    cluster.core.costMs = 10
    cluster.advanceBy(20_000)
    expect(cluster.core.lateMs).toBeGreaterThan(1000)
    cluster.core.costMs = 1.8
    cluster.advanceBy(40_000)
    const after = inAWhile(cluster)
    expect(after.coreShare).toBeLessThan(0.9)
    expect(after.messages).toBeLessThan(1.15 * before.messages)
    expect(log.of('failed')).toEqual([])
  })

  it('slow down under sustained overload without false failures', () => {
    const { cluster, log } = started(3.8)
    cluster.advanceBy(60_000)
    const { messages, coreShare } = inAWhile(cluster)
    expect(coreShare).toBeGreaterThan(0.95)
    expect(messages).toBeLessThan(1.5) // 1.1 at rest, and 2 if false alarms ended the rest
    expect(log.of('failed')).toEqual([])
    cluster.crash('n7')
    expect(cluster.runUntil(() => log.of('failed').length === nodes - 1, 90_000)).toBeDefined()
    expect(new Set(log.of('failed'))).toEqual(new Set(['n7:7000']))
  })
})

test.each([1, 2, 3])(
  'a CPU-throttled node declares a paused peer failed within 3 s of the other nodes (seed %i)',
  (seed) => {
    const log = new MembershipLog()
    const cluster = new SimulatedCluster({ seed, link: { latencyMs: 1, jitterMs: 1 }, watch: log.watch })
    const others = names.slice(0, 8)
    cluster.startMany([...others, 'throttled', 'paused'])
    cluster.advanceBy(20_000)
    const runOneQuotaPeriod = (): void => {
      cluster.pause('throttled')
      cluster.advanceBy(1450)
      cluster.resume('throttled')
      cluster.advanceBy(50)
    }

    cluster.pause('paused')
    for (let i = 0; i < 10 && log.of('failed').length < others.length; i++) runOneQuotaPeriod()
    runOneQuotaPeriod()

    expect(log.of('failed')).toEqual(Array(others.length + 1).fill('paused:7000'))
  },
)

test("every node pushes the failures it declares, so throttled nodes don't have to wait for a gossip round", () => {
  const cluster = new SimulatedCluster()
  cluster.startMany(['a', 'b', 'c', 'paused'])
  cluster.advanceBy(5000)
  const senders = new Set<string>()
  cluster.network.tap((message) => {
    const isDeclaration = message.type === 'rumor' && message.deltas.some(({ status }) => status === 'failed')
    if (isDeclaration) senders.add(message.sender.name)
  })
  cluster.pause('paused')
  cluster.advanceBy(10_000)
  expect(senders.size).toBe(3)
})
