import { messageBytes } from '../../../../src/gossip/network/wire/codec.js'
import { differences } from '../../../../src/tools/testing/views.js'
import { delta, row } from '../../core/support/make.js'
import { RecordedCluster } from '../recorded-cluster.js'

const failedGraceMs = 60_000

/**
 * Creates three nodes, partitions the third, and runs until the others declare it failed. `early` holds the messages
 * sent before the partition.
 */
const withOneFailed = () => {
  const cluster = new RecordedCluster({ failedGraceMs })
  const sent = cluster.recordMessages()
  const [a, b, c] = cluster.join('a', 'b', 'c')
  c.gossip.set('k', 1)
  cluster.advanceBy(100)
  const early = [...sent]
  cluster.network.partition(['c'])
  cluster.until(() => a.statuses.c === 'failed' && b.statuses.c === 'failed', 15_000)
  cluster.network.tap(undefined)
  return { cluster, a, b, c, early }
}

describe('a failed peer', () => {
  it('is gossiped for half of `failedGraceMs`, and forgotten along with its entries when that period ends', () => {
    const { cluster, a, b } = withOneFailed()
    cluster.crash('c')
    cluster.advanceBy(failedGraceMs / 2 + 5000)
    expect(a.valuesOf('c')).toEqual({ k: 1 })
    const late = cluster.messagesWithin(failedGraceMs / 2)
    expect(JSON.stringify(late.filter(({ to }) => to !== 'c'))).not.toContain('"name":"c"')
    expect(late.filter(({ to }) => to === 'c').length).toBeGreaterThan(0) // it is still contacted
    for (const node of [a, b])
      expect([node.eventsOf('c'), node.valuesOf('c')]).toEqual([['joined', 'failed', 'forgotten'], undefined])
  })

  it('is hidden from a new node [slow]', () => {
    const { cluster } = withOneFailed()
    const newcomer = cluster.add('newcomer')
    cluster.advanceBy(5000)
    expect([newcomer.statuses, newcomer.eventsOf('c')]).toEqual([{ a: 'alive', b: 'alive', c: 'failed' }, []])
  })

  it('is forgotten on time, even if later gossip reports its failure as more recent (see chitchat 123) [slow]', () => {
    const { cluster, a } = withOneFailed()
    const { generation, heartbeat } = a.state.peers.get('c')!
    const report = (ageMs: number): void => {
      const failure = { name: 'c', generation, heartbeat, status: 'failed', ageMs } as const
      a.replyTo([row(failure)])
      a.tell(delta(failure))
    }
    report(40_000)
    report(failedGraceMs) // ignored, because the sender should have forgotten the peer at this age
    for (let second = 0; second < 22; second++) {
      if (second === 19) expect(a.statuses.c).toBe('failed')
      report(0)
      cluster.advanceBy(1000)
    }
    expect([a.statuses, a.eventsOf('c')]).toEqual([{ b: 'alive' }, ['joined', 'failed', 'forgotten']])
  })

  it('is not added if it failed `failedGraceMs` ago', () => {
    const a = new RecordedCluster({ failedGraceMs }).add('a')
    a.tell(delta({ status: 'failed', ageMs: failedGraceMs }))
    expect(a.statuses).toEqual({})
  })
})

describe('a forgotten peer (see chitchat issues 155, 161; piko 314)', () => {
  it('is not revived by old messages, but joins again with a newer heartbeat [slow]', () => {
    const { cluster, a, early } = withOneFailed()
    cluster.advanceBy(failedGraceMs + 10_000)
    for (const { to, message } of early) if (to === 'a') a.receive(message)
    expect([a.statuses, a.eventsOf('c')]).toEqual([{ b: 'alive' }, ['joined', 'failed', 'forgotten']])
    cluster.network.heal()
    cluster.advanceBy(10_000)
    expect([a.valuesOf('c'), a.eventsOf('c')]).toEqual([{ k: 1 }, ['joined', 'failed', 'forgotten', 'joined']])
  })

  it("isn't reintroduced by a node that has been paused since before the failure [slow]", () => {
    const cluster = new RecordedCluster({ failedGraceMs: 20_000 })
    const [a] = cluster.join('a', 'b', 'c', 'lagging')
    cluster.pause('lagging')
    cluster.advanceBy(2000)
    cluster.crash('c')
    cluster.advanceBy(30_000)
    cluster.resume('lagging')
    cluster.advanceBy(20_000)
    expect([a.statuses.c, a.eventsOf('c')]).toEqual([undefined, ['joined', 'failed', 'forgotten']])
  })
})

/**
 * Crashes the last node, which has 20 KB of state. The second node forgets it after 20 s, while the others gossip it
 * for 200 s and remember it for 400 s.
 */
const afterDeath = (count: number): { cluster: RecordedCluster; dead: string } => {
  const names = Array.from({ length: count }, (_, i) => `n${i}`)
  const cluster = new RecordedCluster({ failedGraceMs: 400_000 }, { seed: 2 })
  for (const name of names) cluster.start(name, name === 'n1' ? { settings: { failedGraceMs: 20_000 } } : {})
  cluster.advanceBy(10_000)
  const last = names.at(-1) as string
  for (let i = 0; i < 20; i++) cluster.gossip(last).set(`k${i}`, 'x'.repeat(1000))
  cluster.advanceBy(10_000)
  cluster.crash(last)
  cluster.advanceBy(40_000)
  return { cluster, dead: `${last}:7000` }
}

test("peers don't keep resending a failed node's map to a node that forgot it early (shorter failedGraceMs) [slow]", () => {
  const { cluster, dead } = afterDeath(6)
  expect(cluster.gossip('n0').peers.get(dead)?.status).toBe('failed')
  const bytes = cluster.messagesWithin(60_000).reduce((sum, { message }) => sum + messageBytes(message), 0)
  expect(cluster.gossip('n1').peers.has(dead)).toBe(false)
  expect(bytes / 60 / 5).toBeLessThan(1200)
  cluster.start('newcomer')
  cluster.until(() => differences(cluster).every((difference) => difference.includes(dead)), 3000)
})
