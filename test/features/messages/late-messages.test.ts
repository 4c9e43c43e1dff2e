import { NEVER } from 'rxjs'
import { createMessages } from '../../../src/features/messages/index.js'
import { hostFor } from '../../../src/gossip/for-features.js'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'

const startTwo = () => {
  const deployment = new SimulatedDeployment(({ gossip }) => createMessages(gossip), { link: { latencyMs: 10 } })
  deployment.startAll(['a', 'b'], 4000)
  const { cluster } = deployment
  return { deployment, cluster, a: deployment.on('a'), b: deployment.on('b'), nameOfA: cluster.gossip('a').name }
}

test('a subscriber can still reply while close() waits for acknowledgments', () => {
  const { cluster, a, b, nameOfA } = startTwo()
  const onPong = jest.fn()
  a.of$('ping').subscribe(({ peer }) => a.send(peer, 'pong', 0))
  b.of$('pong').subscribe(onPong)
  b.send(nameOfA, 'ping', 0)
  a.broadcast('news', 0)
  void a.close()
  cluster.advanceBy(1000)
  expect(onPong).toHaveBeenCalledTimes(1)
})

test('in the last stage of a leave, the sender learns that a message is lost and a request is safe to retry', async () => {
  const { cluster, a, b, nameOfA } = startTwo()
  const onMessage = jest.fn()
  const onLost = jest.fn()
  a.of$('order').subscribe(onMessage)
  a.answer('price', onMessage)
  b.lost$.subscribe(onLost)
  hostFor(cluster.gossip('a')).delayLeaveAt('seal', 'a slow map', NEVER)
  void cluster.gossip('a').leave({ timeoutMs: 3000 })
  cluster.advanceBy(2000)
  b.send(nameOfA, 'order', 0)
  await expect(cluster.settle(b.request(nameOfA, 'price', 0))).rejects.toMatchObject({ isRetrySafe: true })
  cluster.advanceBy(3000)
  expect([onMessage.mock.calls.length, onLost.mock.calls.length]).toEqual([0, 1])
})

test('only the first refused message is reported', async () => {
  const { deployment, a } = startTwo()
  await deployment.leave('a')
  for (const value of [1, 2]) expect(() => a.broadcast('news', value)).toThrow('is closed')
  expect(deployment.diagnosticsOf('write-refused')).toHaveLength(1)
})
