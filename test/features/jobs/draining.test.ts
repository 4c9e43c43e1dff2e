// Tests which runs a node still starts while it's draining.
import { createJobs } from 'grapevine-rx/jobs'
import { memoryStore, SimulatedCluster } from 'grapevine-rx/testing'
import { NEVER, timer } from 'rxjs'
import { JobFleet, kindsOf } from './fleet.js'

describe.each([true, false])('a draining node (with a store: %s)', (hasStore) => {
  const setUp = () => {
    const fleet = new JobFleet(() => undefined)
    const store = memoryStore()
    if (hasStore) fleet.storeFor = () => store
    fleet.startAll('ab', 4000)
    return { fleet, cluster: fleet.cluster, a: fleet.on('a'), b: fleet.on('b') }
  }

  test('runs a once job that a request is waiting for, then leaves', async () => {
    const { fleet, cluster, a, b } = setUp()
    void a.gossip.drain()
    const request = a.jobs.once('order', a.work(500))
    a.gossip.delayLeave('request', request)
    await cluster.settle(Promise.all([request, a.gossip.leave()]), 3000)
    await cluster.settle(b.jobs.once('order', b.work()))
    expect(fleet.calls).toMatchObject([{ node: 'a', attempt: 1 }])
  })

  test("doesn't abort a once job when the timeout of a completed drain elapses", async () => {
    const { fleet, cluster, a } = setUp()
    await cluster.settle(a.gossip.drain({ timeoutMs: 5000 }), 1000)
    await cluster.settle(a.jobs.once('order', a.work(6000)), 7000)
    expect(fleet.calls).toMatchObject([{ node: 'a', attempt: 1 }])
  })

  test('finishes a queued once job before drain() resolves', async () => {
    const { fleet, cluster, a } = setUp()
    await cluster.settle(a.gossip.drain())
    void a.jobs.once('order', a.work(500))
    await cluster.settle(a.gossip.drain({ timeoutMs: 25_000 }), 3000)
    expect(kindsOf(fleet.events)).toEqual(['started', 'completed'])
  })

  test('lets a ready peer run a once job that both have requested', async () => {
    const { fleet, cluster, a, b } = setUp()
    await cluster.settle(a.gossip.drain())
    await cluster.settle(Promise.all([a, b].map(({ jobs, work }) => jobs.once('order', work(500)))))
    expect(fleet.calls).toMatchObject([{ node: 'b' }])
  })

  test("doesn't wait for a once job that a peer claims", async () => {
    const { fleet, cluster, a, b } = setUp()
    await cluster.settle(a.gossip.drain())
    for (const { jobs, work } of [a, b]) void jobs.once('import', work(600_000)).catch(() => undefined)
    await cluster.settle(a.gossip.drain({ timeoutMs: 25_000 }), 400)
    cluster.advanceBy(2000)
    expect(fleet.calls).toMatchObject([{ node: 'b' }])
  })

  test("doesn't delay leave() for a once job that hasn't started", async () => {
    const { fleet, cluster, a } = setUp()
    const result = a.jobs.once('import', a.work(600_000)).catch((error: unknown) => error)
    await cluster.settle(a.gossip.leave(), 400)
    expect(await result).toMatchObject({ name: 'LifecycleError' })
    expect(fleet.calls).toEqual([])
  })

  test('waits for a run that it started after leave() was called', async () => {
    const { fleet, cluster, a } = setUp()
    const otherWork = a.gossip.delayLeave('other work', NEVER)
    const left = a.gossip.leave()
    const result = a.jobs.once('order', a.work(3000)).catch(() => undefined)
    fleet.untilNextCall()
    otherWork.unsubscribe()
    await cluster.settle(Promise.all([left, result]))
    expect(kindsOf(fleet.events)).toEqual(['started', 'completed'])
  })

  // Without a store, no peer would learn that the run had finished, so the next call would repeat the work.
  test.each([
    { when: 'just before', workMs: 100 },
    { when: 'during', workMs: 0 },
  ])("doesn't start a once job requested $when its handover", async ({ workMs }) => {
    const { fleet, cluster, a, b } = setUp()
    a.gossip.delayLeave('other work', timer(workMs, cluster.time('a')))
    a.gossip.delayLeave('slow handover', timer(2000, cluster.time('a')), { isHandover: true })
    const left = a.gossip.leave()
    cluster.advanceBy(50)
    const result = a.jobs.once('order', a.work(3000)).catch(String)
    await cluster.settle(left)
    await cluster.settle(b.jobs.once('order', b.work()))
    expect(fleet.calls).toMatchObject([{ node: 'b', attempt: 1 }])
    expect(await result).toContain('LifecycleError')
  })
})

test("a draining node doesn't start a once job requested during startup, such as a migration", async () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.prepare('a')
  gossip.delayReady('cache', NEVER)
  const jobs = createJobs(gossip)
  cluster.run('a')
  const migrate = jest.fn()
  const result = jobs.once('migration', migrate).catch(String)
  cluster.advanceBy(4000)
  void gossip.drain()
  cluster.advanceBy(3000)
  void gossip.leave()
  expect(await cluster.settle(result)).toContain('LifecycleError')
  expect(migrate).not.toHaveBeenCalled()
})

test("a node doesn't reclaim a once job that it released just before leave() timed out", async () => {
  const fleet = new JobFleet(() => undefined)
  const store = memoryStore()
  fleet.storeFor = () => store
  const { gossip, jobs, work } = fleet.start('a')
  fleet.cluster.advanceBy(4000)
  const result = jobs.once('import', work(600_000)).catch(String)
  gossip.delayLeave('request', result)
  fleet.untilNextCall()
  await fleet.cluster.settle(Promise.all([gossip.leave({ timeoutMs: 10_000 }), result]))
  expect(kindsOf(fleet.events)).toEqual(['started', 'aborted'])
})

test("drain() waits only 5 s for a once job whose store hangs, and a second drain() doesn't wait again", async () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a')
  const store = memoryStore()
  const jobs = createJobs(gossip, { store })
  await cluster.settle(jobs.ready())
  jest.spyOn(store, 'load').mockReturnValue(NEVER)
  const result = jobs.once('order', () => undefined).catch((error: unknown) => error)
  const startMs = cluster.now()
  await cluster.settle(gossip.drain({ timeoutMs: 25_000 }))
  await cluster.settle(gossip.drain({ timeoutMs: 25_000 }))
  await cluster.settle(gossip.leave())
  expect(cluster.now() - startMs).toBeCloseTo(5000, -3)
  expect(await result).toMatchObject({ name: 'LifecycleError' })
})
