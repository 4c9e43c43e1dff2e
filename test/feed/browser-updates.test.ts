import { SimulatedCluster, withCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { record } from '../support/virtual-cluster.js'
import { browserOf } from './browser.js'

const options = { nodes: ['server', 'worker'], columnMs: 1000 }

describe('updates$ of a browser', () => {
  test('emits what that of its server emits, for each way in which a value ends', () => {
    const cluster = new SimulatedCluster({ options: { tuning: { failedGraceMs: 5000 } } })
    const server = cluster.start('server', { options: { schema: { x: t.number } } })
    cluster.start('worker').set('x', 0)
    cluster.advanceBy(2000)
    // The clock of this browser stands still, so the feed must tell it of the expiry.
    const browser = browserOf(server, new SimulatedCluster().scheduler)
    const [ofServer, ofBrowser] = [server, browser].map(({ updates$ }) =>
      record(updates$, (update) => ({ ...update, expiresAt: typeof update.expiresAt })),
    )
    const ends = [
      () => cluster.gossip('worker').delete('x'),
      () => cluster.gossip('worker').set('x', 2, { ttlMs: 500 }),
      () => cluster.gossip('worker').set('x', 'no number'),
      () => cluster.restart('worker').set('x', 1),
      () => cluster.crash('worker'),
    ]
    for (const end of ends) {
      cluster.gossip('worker').set('x', 1)
      cluster.advanceBy(1000)
      end()
      cluster.advanceBy(8000)
    }
    const causes = ofBrowser!.filter(({ kind }) => kind !== 'set').map(({ kind, reason }) => reason ?? kind)
    expect(causes).toEqual(['deleted', 'expired', 'invalid', 'restarted', 'forgotten'])
    expect(ofBrowser).toEqual(ofServer)
  })

  test('ends a value at its expiresAt while the connection is lost, and not again after the reconnect', () =>
    withCluster(options, ({ cluster, timeline, expectStream }) => {
      const { updates$, disconnect, reconnect } = browserOf(cluster.gossip('server'))
      const expiresAt = Date.now() + 4000
      const actions = '-sd---r-'
      const updates = '-s--e---'
      timeline(actions, { s: () => cluster.gossip('server').set('x', 1, expiresAt), d: disconnect, r: reconnect })
      expectStream(updates$).toMatchObject(updates, {
        s: { kind: 'set', expiresAt: expect.closeTo(expiresAt, -1) as unknown },
        e: { kind: 'expired', previous: 1 },
      })
    }))

  test('emits a renewal, and repeats nothing after a reconnect', () =>
    withCluster(options, ({ cluster, timeline, expectStream }) => {
      const { updates$, reconnect } = browserOf(cluster.gossip('server'))
      const actions = '-s-sr---'
      const updates = '-s-s--e-'
      timeline(actions, { s: () => cluster.gossip('worker').set('x', [1], { ttlMs: 3000 }), r: reconnect })
      expectStream(updates$).toMatchObject(updates, { s: { kind: 'set' }, e: { kind: 'expired' } })
    }))

  test('ends the value of a peer that restarted while the connection was lost, although the new one equals it', () =>
    withCluster(options, ({ cluster, timeline, expectStream }) => {
      const { updates$, disconnect, reconnect } = browserOf(cluster.gossip('server'))
      const actions = '-n-dn-r----'
      const updates = '-s----(es)-'
      timeline(actions, { n: () => cluster.restart('worker').set('x', 1), d: disconnect, r: reconnect })
      expectStream(updates$).toMatchObject(updates, {
        s: { kind: 'set', previous: undefined },
        e: { reason: 'restarted' },
      })
    }))

  test('emits a write again if the next server decodes it differently', () => {
    const cluster = new SimulatedCluster()
    const old = cluster.start('old')
    const next = cluster.start('next', { options: { schema: { x: t.strict({ kept: t.number }) } } })
    old.set('x', { kept: 1, dropped: 2 })
    cluster.advanceBy(1000)
    const { updates$, connectTo } = browserOf(old, cluster.scheduler)
    const values = record(updates$, ({ value }) => value)
    connectTo(next)
    expect(values).toEqual([{ kept: 1, dropped: 2 }, { kept: 1 }])
  })

  test('ends a value within 10 s after the computer has slept through its expiry', () => {
    const server = new SimulatedCluster().start('server')
    server.set('x', 1, { ttlMs: 3_600_000 })
    jest.useFakeTimers({ now: 0 })
    const kinds = record(browserOf(server).updates$, ({ kind }) => kind)
    jest.setSystemTime(3_600_000)
    jest.advanceTimersByTime(10_000)
    jest.useRealTimers()
    expect(kinds).toEqual(['set', 'expired'])
  })

  test('repeats nothing when a reconnect sends the values in several pages [slow]', () => {
    const cluster = new SimulatedCluster()
    const server = cluster.start('server')
    for (let i = 0; i < 1500; i++) server.set(`key ${i}`, i, { ttlMs: 60_000 })
    const { updates$, reconnect } = browserOf(server, cluster.scheduler)
    const updates = record(updates$)
    cluster.advanceBy(500)
    reconnect()
    cluster.advanceBy(500)
    expect(updates.length).toBe(1500)
  })

  test('emits the writes of one message in their order', () => {
    const cluster = new SimulatedCluster()
    const server = cluster.start('server')
    const keys = record(browserOf(server, cluster.scheduler).updates$, ({ key }) => key)
    for (const key of ['b', 'c', 'a']) server.set(key, 1)
    cluster.advanceBy(200)
    expect(keys).toEqual(['b', 'c', 'a'])
  })
})
