// Tests which runs start while nodes stand down.
import { memoryStore } from 'grapevine-rx/testing'
import { NEVER } from 'rxjs'
import { JobFleet, kindsOf, range } from './fleet.js'

describe.each([true, false])('standing down (with a store: %s)', (hasStore) => {
  const setUp = (main: ConstructorParameters<typeof JobFleet>[0] = () => undefined) => {
    const fleet = new JobFleet(main)
    const store = memoryStore()
    if (hasStore) fleet.storeFor = () => store
    fleet.startAll('ab', 4000)
    return { fleet, cluster: fleet.cluster, a: fleet.on('a'), b: fleet.on('b') }
  }

  test('lets a running attempt finish, and moves later runs to a peer until the node returns', () => {
    const { fleet, cluster } = setUp(({ jobs, work }) => jobs.schedule('report', '*/10 * * * * *', work(3000)))
    const first = fleet.untilNextCall()
    const reason = fleet.on(first.node).gossip.standDown('maintenance')
    cluster.advanceBy(25_000)
    reason.unsubscribe()
    cluster.advanceBy(10_000)
    expect(fleet.calls.map(({ node }) => node === first.node)).toEqual([true, false, false, true])
    expect([fleet.seconds, kindsOf(fleet.events).slice(0, 2)]).toEqual([
      [10, 20, 30, 40],
      ['started', 'completed'],
    ])
  })

  test.each([
    { catchUpMs: 100_000, seconds: range(1, 6), isSkipped: false },
    { catchUpMs: 20_000, seconds: range(4, 6), isSkipped: true },
  ])(
    'on every node makes runs wait, then catch up within catchUpMs = $catchUpMs',
    ({ catchUpMs, seconds, isSkipped }) => {
      const { fleet, cluster, a, b } = setUp(({ jobs, work }) =>
        jobs.schedule('report', '*/10 * * * * *', work(), { catchUpMs }),
      )
      const reason = a.gossip.standDown('database')
      b.gossip.standDown('database')
      cluster.advanceBy(60_000)
      expect(fleet.calls).toEqual([])
      expect(fleet.messagesOf('job-late')).toContainEqual(expect.stringContaining('this node is standing down'))
      reason.unsubscribe()
      cluster.advanceBy(5000)
      expect(fleet.seconds).toEqual(seconds.map((tens) => 10 * tens))
      expect(fleet.diagnosticsOf('job-skipped').length > 0).toBe(isSkipped)
    },
  )

  test('with flapping runs each scheduled run exactly once', () => {
    const { fleet, cluster, a, b } = setUp(({ jobs, work }) =>
      jobs.schedule('report', '*/10 * * * * *', work(100), { catchUpMs: 100_000 }),
    )
    while (fleet.nowMs < 42_000) {
      const reasons = [a, b].filter(() => cluster.random() < 0.5).map(({ gossip }) => gossip.standDown('overload'))
      cluster.advanceBy(1 + Math.floor(200 * cluster.random()))
      for (const reason of reasons) reason.unsubscribe()
    }
    cluster.advanceBy(7000)
    expect(fleet.seconds).toEqual([10, 20, 30, 40])
  })

  test('keeps a once job from starting, even after the node drains', async () => {
    const { fleet, cluster, a } = setUp()
    a.gossip.standDown('database')
    a.jobs.once('order', a.work()).catch(() => undefined)
    cluster.advanceBy(3000)
    await cluster.settle(a.gossip.leave(), 3000)
    expect(fleet.calls).toEqual([])
  })

  test('delays a whileStarting job until the stand-down ends', async () => {
    const { fleet, cluster } = setUp()
    const gossip = cluster.prepare('c')
    gossip.delayReady('cache', NEVER)
    const reason = gossip.standDown('database')
    const { jobs, work } = fleet.create('c')
    const migration = jobs.once('migration', work(), { whileStarting: true })
    cluster.run('c')
    cluster.advanceBy(5000)
    expect(fleet.calls).toEqual([])
    reason.unsubscribe()
    await cluster.settle(migration, 5000)
    expect([fleet.calls.length, gossip.status]).toEqual([1, 'starting'])
  })
})
