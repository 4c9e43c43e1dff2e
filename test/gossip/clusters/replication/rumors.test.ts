import type { Message } from '../../../../src/gossip/core/state/messages/message.js'
import { set } from '../../core/support/make.js'
import { deltasIn, from, RecordedCluster, type Sent } from '../recorded-cluster.js'
import { hosts } from '../support.js'

/** Returns the entries in the given messages, as strings like `load=1`. */
const entriesIn = (sent: readonly Sent[]): string[] =>
  deltasIn(sent).flatMap(({ entries }) => entries.map(({ key, value }) => `${key}=${JSON.stringify(value)}`))

describe('a writer', () => {
  /** Returns halfway between two rounds, because an exchange that crosses a push carries the same write. */
  const writer = (...others: string[]) => {
    const cluster = new RecordedCluster({ roundJitterMs: 0 })
    const [{ gossip }, ...readers] = cluster.join('a', 'b', ...others)
    cluster.advanceBy(500)
    return { cluster, gossip, b: readers[0], readers, sent: cluster.recordMessages() }
  }

  test('pushes a write immediately, once to each peer', () => {
    const { cluster, gossip, readers, sent } = writer('c', 'd')
    gossip.set('load', 1)
    cluster.advanceBy(5) // a new connection takes a round trip
    for (const node of readers) expect(node.updatesOf('a')).toEqual(['set load@1'])
    cluster.advanceBy(3000)
    expect(entriesIn(sent)).toHaveLength(readers.length)
  })

  test("delivers steady writes with only the link's latency, and sends each one once", () => {
    const { cluster, gossip, b, sent } = writer()
    for (const load of [1, 2, 3]) {
      gossip.set('load', load)
      cluster.advanceBy(3)
      expect(b.valuesOf('a')).toEqual({ load })
    }
    cluster.advanceBy(100)
    expect(entriesIn(sent)).toEqual(['load=1', 'load=2', 'load=3'])
  })

  test("doesn't send a value that is overwritten synchronously, or one that hasn't changed", () => {
    const { cluster, gossip, sent } = writer()
    for (const load of [1, 2]) gossip.set('load', load)
    cluster.advanceBy(100)
    gossip.set('load', 2)
    cluster.advanceBy(100)
    expect(entriesIn(sent)).toEqual(['load=2'])
  })

  test("doesn't push writes that exceed a peer's window, so the peer pulls them instead", () => {
    const { cluster, gossip, b, sent } = writer()
    for (const key of hosts(10, 'k')) gossip.set(key, 'x'.repeat(8000))
    cluster.advanceBy(100)
    expect([b.updates.length, entriesIn(sent).length]).toEqual([10, 10])
    expect(entriesIn(sent.filter(({ message }) => message.type === 'rumor')).length).toBeLessThan(3)
  })

  test("doesn't lose a push if its timers fire early", () => {
    const { cluster, gossip, b } = writer()
    const time = cluster.time('a')
    const schedule = time.schedule.bind(time)
    jest
      .spyOn(time, 'schedule')
      .mockImplementation((work, ms = 0, state) => schedule(work, Math.max(0.01, 0.95 * ms), state))
    for (const load of [1, 2]) {
      gossip.set('load', load)
      cluster.advanceBy(1)
    }
    cluster.advanceBy(30)
    expect(b.valuesOf('a')).toEqual({ load: 2 })
  })
})

test.each([
  ["directly from the writer announces it to a peer that can't reach the writer", 'c', ['b']],
  ["from an exchange with a third node doesn't announce it", 'b', []],
])('a node that receives a write %s', (_, source, told) => {
  const cluster = new RecordedCluster()
  const [a, b, c] = cluster.join('a', 'b', 'c', 'd')
  cluster.network.cut('b', 'c')
  cluster.advanceBy(15_000)
  cluster.network.partition(['c'])
  c.gossip.set('k', 1)
  const sent = cluster.recordMessages()
  a.receive({ type: 'deltas', ...from((source === 'b' ? b : c).sender), deltas: [c.delta({ entries: [set(1, 'k')] })] })
  cluster.advanceBy(100)
  const rumors = sent.filter(({ from, message }) => from === 'a' && message.type === 'rumor')
  expect([...new Set(rumors.map(({ to }) => to))]).toEqual(told)
})

describe("a node that learns it's missing writes", () => {
  const pullsIn = (messages: readonly Message[]) => messages.filter((message) => message.type === 'pull')

  /** Partitions a, and returns an `announce` function that tells it about c's writes on behalf of b or d. */
  const lacking = () => {
    const cluster = new RecordedCluster()
    const [a, b, c, d] = cluster.join('a', 'b', 'c', 'd')
    cluster.network.partition(['a'])
    const announce = (by: typeof b, version: number): Message[] =>
      a.receive({ type: 'rumor', ...from(by.sender), deltas: [c.delta({ fromVersion: version })] })
    return { cluster, a, b, c, d, announce }
  }

  test('pulls them once, from the first node that announced them', () => {
    const { b, d, announce } = lacking()
    expect([announce(b, 7), announce(d, 7)]).toMatchObject([
      [{ type: 'pull', rows: [{ name: 'c', maxVersion: 0 }] }],
      [],
    ])
  })

  test('immediately pulls the rest of a truncated response', () => {
    const { a, b, c, announce } = lacking()
    const toB = announce(b, 7)
    const deltas = [c.delta({ entries: [set(3, 'k')], toVersion: 3, senderMaxVersion: 7 })]
    const further = a.receive({ type: 'deltas', ...from(b.sender), pull: pullsIn(toB)[0]!.pull, deltas })
    expect(pullsIn([...toB, ...further]).map(({ rows }) => rows[0]?.maxVersion)).toEqual([0, 3])
  })

  test("pulls from a less up-to-date node if the first doesn't respond, then falls back to gossip rounds [slow]", () => {
    const { cluster, b, d, announce } = lacking()
    const toB = announce(b, 7)
    const toD: Message[][] = []
    for (let i = 0; i < 10; i++) {
      cluster.advanceBy(100)
      toD.push(announce(d, 5))
    }
    cluster.advanceBy(5000)
    const pulls = (): number => pullsIn([...toB, ...toD.flat()]).length
    const before = pulls()
    cluster.advanceBy(10_000)
    expect(pullsIn(toD.flat()).length).toBeGreaterThan(0)
    expect(pulls()).toBe(before)
  })
})
