import { createMessages } from '../../src/messages/index.js'
import { Store } from '../../src/shared-map/store.js'
import { MapCluster } from './support.js'

afterEach(() => jest.restoreAllMocks())

test('new holders do not name a holder that has gone to each other', async () => {
  const cluster = new MapCluster({ seed: 1, link: { latencyMs: 2 } })
  const open = (name: string) => cluster.open(name, {}, { seeds: ['seed'] })
  const ghost = createMessages(cluster.start('seed'), { namespace: 'map:flags' })
  open('old')
  cluster.advanceBy(4000)
  cluster.pause('old')
  const maps = [open('new-1')]
  cluster.advanceBy(300)
  await cluster.settle(ghost.request('new-1:7000', 'compare', { root: 0, id: 123 }))
  await cluster.settle(ghost.close())
  for (const name of ['new-2', 'new-3']) {
    cluster.advanceBy(700)
    maps.push(open(name))
  }
  cluster.advanceBy(300)
  cluster.crash('old')
  expect(cluster.runUntil(() => maps.every(({ isReady }) => isReady), 30_000, 500)).toBeDefined()
})

test('a writer does not send its entries again while their confirmation is late', async () => {
  const cluster = new MapCluster({ options: { tuning: { roundIntervalMs: 60_000, heartbeatIntervalMs: 60_000 } } })
  const [a] = cluster.joinAll('a', 'b')
  a.set('first', 1)
  await cluster.settle(a.replicated())
  const put = jest.spyOn(Store.prototype, 'put')
  cluster.network.setLink('b', 'a', { latencyMs: 6000 })
  cluster.network.setLink('a', 'b', { latencyMs: 6000 })
  a.set('x', 1)
  cluster.advanceBy(11_000)
  cluster.network.setLink('b', 'a', { latencyMs: 1 })
  cluster.network.setLink('a', 'b', { latencyMs: 1 })
  cluster.advanceBy(15_000)
  expect(put).toHaveBeenCalledTimes(2) // once on each node
})
