import { farFutureMs, makeGeneration } from '../../../../src/gossip/core/state/generation.js'
import { simulationEpochMs } from '../../../../src/tools/testing/index.js'
import { row, set } from '../../core/support/make.js'
import { RecordedCluster } from '../recorded-cluster.js'

const year = 365 * 86_400_000

describe('a node with a wrong wall clock', () => {
  it.each([40, -40])('joins normally if the clock is off by %i years', (years) => {
    const cluster = new RecordedCluster()
    const a = cluster.add('a')
    const wrong = cluster.add('wrong', { clockOffsetMs: years * year })
    wrong.gossip.set('k', 1)
    cluster.advanceBy(2000)
    expect([a.valuesOf('wrong'), wrong.statuses]).toEqual([{ k: 1 }, { a: 'alive' }])
  })

  it('is ignored, and reported once, if the clock is more than 100 years ahead', () => {
    const cluster = new RecordedCluster()
    const a = cluster.add('a')
    cluster.add('wrong', { clockOffsetMs: 101 * year })
    cluster.advanceBy(20_000)
    expect(a.statuses).toEqual({})
    expect(a.reported('clock-skew')).toMatchObject([{ peer: 'wrong' }])
  })
})

test.each([
  ['immediately', 0],
  ['after they were declared failed', 5000],
  ['after they were forgotten', 25_000],
])(
  'two of three nodes rejoin within 10 s if their clocks are set back two years and they restart %s [slow]',
  (_, awayMs) => {
    const cluster = new RecordedCluster({ failedGraceMs: 20_000 })
    const a = cluster.add('a')
    for (const name of ['b', 'c']) cluster.add(name, { clockOffsetMs: 2 * year })
    cluster.advanceBy(5000)
    for (const name of ['b', 'c']) {
      cluster.crash(name)
      cluster.advanceBy(awayMs)
      cluster.restart(name).set('back', true)
      cluster.until(() => a.valuesOf(name)?.back === true, 10_000)
    }
    expect(a.statuses).toEqual({ b: 'alive', c: 'alive' })
  },
)

test.each([2, -2])(
  "a wall clock jump of %i years on a running node causes no failures and doesn't delay writes",
  (years) => {
    const cluster = new RecordedCluster()
    const [a, b, c] = cluster.join('a', 'b', 'c')
    cluster.time('b').step(years * year)
    for (const { gossip } of [a, b]) gossip.set('k', 1)
    cluster.advanceBy(1000)
    expect([b.valuesOf('a'), a.valuesOf('b')]).toEqual([{ k: 1 }, { k: 1 }])
    cluster.advanceBy(10_000)
    for (const { events } of [a, b, c]) expect(events.filter(({ kind }) => kind !== 'joined')).toEqual([])
  },
)

describe('if a forged message about a live node', () => {
  it.each([
    ['two years ahead', makeGeneration(simulationEpochMs + 2 * year, () => 0)],
    ['the highest that peers accept', makeGeneration(simulationEpochMs + 5000 + farFutureMs, () => 0.9999)],
    ['the largest safe integer', Number.MAX_SAFE_INTEGER],
  ])("has a generation that is %s, the node isn't locked out [slow]", (_, generation) => {
    const cluster = new RecordedCluster()
    const [a, b] = cluster.join('a', 'b', 'c')
    const forged = b.delta({ generation, entries: [set(1, 'k')] })
    for (const node of [a, b]) node.tell(forged)
    b.gossip.set('k', 'honest')
    cluster.advanceBy(40_000)
    expect([a.statuses, a.valuesOf('b')]).toEqual([{ b: 'alive', c: 'alive' }, { k: 'honest' }])
  })

  it('has the maximum heartbeat, the node raises its generation and stays alive', () => {
    const cluster = new RecordedCluster()
    const [a, b, c] = cluster.join('a', 'b', 'c')
    const forged = row({ name: 'b', generation: b.sender.generation, heartbeat: Number.MAX_SAFE_INTEGER })
    for (const node of [a, c]) node.replyTo([forged])
    cluster.advanceBy(40_000)
    expect([a.statuses.b, c.statuses.b, b.reported('generation-raised').length]).toEqual(['alive', 'alive', 1])
  })
})

describe("when a node's wall clock jumps forward, its values with a TTL", () => {
  const stepped = (stepMs: number) => {
    const cluster = new RecordedCluster()
    const [owner, peer] = cluster.join('owner', 'peer')
    owner.gossip.set('tag', 1, { ttlMs: 30_000 })
    owner.gossip.set('lasting', 1)
    cluster.advanceBy(1000)
    cluster.time('owner').step(stepMs)
    cluster.advanceBy(5000)
    return { cluster, owner, peer }
  }

  it.each([1500, 20_000, year])("aren't emitted again, and expire once, on time (jump of %i ms)", (stepMs) => {
    const { cluster, owner, peer } = stepped(stepMs)
    cluster.advanceBy(23_500)
    expect(peer.updatesOf('owner')).toEqual(['set tag@1', 'set lasting@2'])
    cluster.advanceBy(1000)
    expect([owner.valuesOf('owner'), peer.valuesOf('owner')]).toEqual([{ lasting: 1 }, { lasting: 1 }])
    cluster.advanceBy(5000)
    expect(peer.updatesOf('owner').slice(2)).toEqual(['expired tag@1'])
  })
})
