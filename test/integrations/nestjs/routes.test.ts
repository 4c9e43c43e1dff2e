import { SimulatedCluster } from 'grapevine-rx/testing'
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

describe('takeStoppedQueues', () => {
  const billing = { pattern: 'order.*', queue: 'billing' }

  /** Starts a caller, and then a replica of the `billing` queue for each name. */
  const withReplicas = (...names: string[]) => {
    const cluster = new SimulatedCluster({ options: { tuning: { failedGraceMs: 30_000 } } })
    const routes = brokerOf(cluster.start('caller'), {})
    const startReplica = (name: string, route = billing) => {
      const withdraw = brokerOf(cluster.start(name), {}).publish({ ...route, takesCalls: false })
      cluster.advanceBy(3000)
      return withdraw
    }
    const withdrawals = names.map((name) => startReplica(name))
    const stoppedAfter = (ms: number, subject = 'order.paid') => {
      cluster.advanceBy(ms)
      return routes.takeStoppedQueues(subject)
    }
    return { cluster, startReplica, withdrawals, stoppedAfter }
  }

  test('returns a queue once per outage, after its last replica has gone', () => {
    const { cluster, startReplica, withdrawals, stoppedAfter } = withReplicas('a', 'b')
    withdrawals[0]!()
    expect(stoppedAfter(3000)).toEqual([])
    cluster.leave('b')
    expect(stoppedAfter(3000, 'user.created')).toEqual([])
    expect(stoppedAfter(0)).toEqual([billing])
    expect(stoppedAfter(0, 'order.shipped')).toEqual([])
    const withdraw = startReplica('b')
    expect(stoppedAfter(0)).toEqual([])
    withdraw()
    expect(stoppedAfter(3000)).toEqual([billing])
  })

  test('returns a queue whose last replica has restarted, but has not published its routes yet', () => {
    const { cluster, stoppedAfter } = withReplicas('a')
    cluster.crash('a')
    cluster.start('a')
    expect(stoppedAfter(3000)).toEqual([billing])
  })

  test("returns a crashed replica's queue only once it's forgotten, since events are still sent until then", () => {
    const { cluster, stoppedAfter } = withReplicas('a')
    cluster.crash('a')
    expect(stoppedAfter(20_000)).toEqual([])
    expect(stoppedAfter(30_000)).toEqual([billing])
  })

  test('skips a queue that gets the event through another pattern after a deploy', () => {
    const { cluster, startReplica, stoppedAfter } = withReplicas('old')
    startReplica('next', { pattern: 'order.paid', queue: 'billing' })
    cluster.leave('old')
    expect(stoppedAfter(3000)).toEqual([])
    expect(stoppedAfter(0, 'order.shipped')).toEqual([billing])
  })

  test('returns a queue that the node knew of before its broker was created', () => {
    const { cluster, routes, withdrawals } = twoNodes({ ...billing, takesCalls: false })
    withdrawals[0]!()
    cluster.advanceBy(3000)
    expect(routes.takeStoppedQueues('order.paid')).toEqual([billing])
  })
})
