import { contentOf, MapDeployment } from './support.js'

test('a peer that stands down confirms writes, until it drains', async () => {
  const deployment = new MapDeployment()
  const { cluster } = deployment
  const [a, b] = deployment.joinAll('a', 'b')
  cluster.gossip('b').standDown('maintenance')
  cluster.advanceBy(1000)
  a.set('first', 1)
  expect(await cluster.settle(a.replicated({ peers: 1 }), 1000)).toBe(1)
  expect(contentOf(b)).toEqual({ first: 1 })

  void cluster.gossip('b').drain()
  cluster.advanceBy(1000)
  a.set('second', 2)
  await expect(cluster.settle(a.replicated({ peers: 1, timeoutMs: 1000 }))).rejects.toThrow('0 of 1 peers')
})

test('a leaving node hands its map to a peer that stands down', async () => {
  const deployment = new MapDeployment()
  const [a, b] = deployment.joinAll('a', 'b')
  deployment.cluster.gossip('b').standDown('maintenance')
  deployment.cluster.advanceBy(1000)
  a.set('last', 1)
  await deployment.leave('a')
  expect([contentOf(b), deployment.messagesOf('not-handed-over')]).toEqual([{ last: 1 }, []])
})
