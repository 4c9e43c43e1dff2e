import { SimulatedCluster } from 'grapevine-rx/testing'
import { Subject } from 'rxjs'
import { brokerOf, type HandlerRoute } from '../../../src/integrations/nestjs/microservices/broker.js'

const twoNodes = (...published: HandlerRoute[]) => {
  const cluster = new SimulatedCluster()
  const [caller, service] = cluster.startMany(['caller', 'service'])
  const serviceRoutes = brokerOf(service, {})
  const withdrawals = published.map((route) => serviceRoutes.publish(route))
  cluster.advanceBy(3000)
  return { cluster, withdrawals, routes: brokerOf(caller, {}) }
}

test.each([
  ['a.*', ['a.b', 'a.*'], ['a', 'a.b.c', 'b.b']],
  ['*.b.*', ['a.b.c'], ['a.b', 'a.c.c']],
  ['a.>', ['a.b', 'a.b.c'], ['a', 'b.a']],
  ['>', ['a', 'a.b'], []],
  ['a*', ['a*'], ['ab']],
  ['a.>.c', ['a.>.c'], ['a.b.c']],
])('the route pattern %s matches %j but not %j', (pattern, matched, others) => {
  const { routes } = twoNodes({ pattern, takesCalls: false })
  expect([...matched, ...others].filter((subject) => routes.matching(subject).length === 1)).toEqual(matched)
})

test("a failed peer's routes still match events, but no longer accept calls", () => {
  const { cluster, routes } = twoNodes(
    { pattern: 'a.b', takesCalls: true },
    { pattern: 'a.*', takesCalls: true, queue: 'mail' },
  )
  expect(routes.matching('a.b')).toHaveLength(2)
  cluster.crash('service')
  cluster.advanceBy(20_000)
  expect(routes.matching('a.b')).toEqual([
    { pattern: 'a.b', takesCalls: false },
    { pattern: 'a.*', takesCalls: false, queue: 'mail' },
  ])
})

test('a route stops matching when its process withdraws it', () => {
  const { cluster, routes, withdrawals } = twoNodes({ pattern: 'a', takesCalls: true })
  expect(routes.matching('a')).toHaveLength(1)
  for (const withdraw of withdrawals) withdraw()
  cluster.advanceBy(1000)
  expect(routes.matching('a')).toEqual([])
})

test('a route matches 1,100 different subjects, and is removed once its crashed process is forgotten', () => {
  const cluster = new SimulatedCluster({ options: { tuning: { failedGraceMs: 10_000 } } })
  const [caller, service] = cluster.startMany(['caller', 'service'])
  brokerOf(service, {}).publish({ pattern: 'user.*', takesCalls: false })
  const routes = brokerOf(caller, {})
  cluster.advanceBy(3000)
  const subjects = [...Array(1100).keys(), 0].map((id) => `user.${id}`)
  expect(subjects.filter((subject) => routes.matching(subject).length !== 1)).toEqual([])
  cluster.crash('service')
  cluster.advanceBy(20_000)
  expect(routes.matching('user.0')).toEqual([])
})

test('a ready process only needs its own event while something subscribes to the topic', () => {
  const { cluster, routes } = twoNodes({ pattern: 'a', takesCalls: false })
  cluster.advanceBy(5000)
  expect(routes.mayListenTo('a')).toBe(false)
  const subscription = routes.messages.of$('a').subscribe()
  expect(['a', 'b'].map(routes.mayListenTo)).toEqual([true, false])
  subscription.unsubscribe()
  expect(routes.mayListenTo('a')).toBe(false)
})

test('a process with a wrapper always needs its own events, because the wrapper may rename topics', () => {
  const cluster = new SimulatedCluster()
  const routes = brokerOf(cluster.start('caller'), { messages: { wrap: (messages) => ({ ...messages }) } })
  cluster.advanceBy(10_000)
  expect(routes.mayListenTo('a')).toBe(true)
})

test('a starting process needs its own events, because its handlers may come later', () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.prepare('caller')
  const routes = brokerOf(gossip, {})
  const startup = new Subject<void>()
  gossip.delayReady('the handlers', startup)
  cluster.run('caller')
  cluster.advanceBy(5000)
  expect(routes.mayListenTo('a')).toBe(true)
  startup.complete()
  cluster.advanceBy(5000)
  expect(routes.mayListenTo('a')).toBe(false)
})

describe('a queue whose replicas have stopped', () => {
  const billing = { pattern: 'order.*', queue: 'billing', takesCalls: false }

  /** Starts a caller, and then a replica of the `billing` queue. */
  const withReplica = () => {
    const cluster = new SimulatedCluster({ options: { tuning: { failedGraceMs: 30_000 } } })
    const routes = brokerOf(cluster.start('caller'), {})
    const startReplica = (name: string, route = billing) => {
      const withdraw = brokerOf(cluster.start(name), {}).publish(route)
      cluster.advanceBy(3000)
      return withdraw
    }
    startReplica('old')
    const matchingAfter = (ms: number, subject = 'order.paid') => {
      cluster.advanceBy(ms)
      return routes.matching(subject)
    }
    return { cluster, routes, startReplica, matchingAfter }
  }

  test("keeps matching until it's forgotten, once per outage", () => {
    const { cluster, routes, startReplica, matchingAfter } = withReplica()
    cluster.leave('old')
    expect(matchingAfter(3000, 'user.created')).toEqual([])
    expect([matchingAfter(0), routes.hasReplica(billing)]).toEqual([[billing], false])
    expect([routes.forgetQueue(billing), routes.forgetQueue(billing)]).toEqual([true, false])
    expect(matchingAfter(0)).toEqual([])
    const withdraw = startReplica('next')
    expect([matchingAfter(0), routes.hasReplica(billing)]).toEqual([[billing], true])
    withdraw()
    expect(matchingAfter(3000)).toEqual([billing])
  })

  test('matches while its restarted replica has not published its routes yet', () => {
    const { cluster, matchingAfter } = withReplica()
    cluster.crash('old')
    cluster.start('old')
    expect(matchingAfter(3000)).toEqual([billing])
  })

  test('still counts a crashed replica until the node forgets it, since it may recover', () => {
    const { cluster, routes, matchingAfter } = withReplica()
    cluster.crash('old')
    expect([matchingAfter(20_000), routes.hasReplica(billing)]).toEqual([[billing], true])
    expect([matchingAfter(30_000), routes.hasReplica(billing)]).toEqual([[billing], false])
  })

  test("doesn't match an event that it gets through another pattern after a deploy", () => {
    const { cluster, startReplica, matchingAfter } = withReplica()
    const narrower = { ...billing, pattern: 'order.paid' }
    startReplica('next', narrower)
    cluster.leave('old')
    expect(matchingAfter(3000)).toEqual([narrower])
    expect(matchingAfter(0, 'order.shipped')).toEqual([billing])
  })

  test('matches if the node knew of it before its broker was created, but takes no calls', () => {
    const { cluster, routes, withdrawals } = twoNodes({ ...billing, takesCalls: true })
    withdrawals[0]!()
    cluster.advanceBy(3000)
    expect(routes.matching('order.paid')).toEqual([billing])
  })
})
