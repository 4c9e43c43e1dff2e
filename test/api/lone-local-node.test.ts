import { createEntities, replicatedMemory } from '../../src/entities/index.js'
import { createSharedMap } from '../../src/shared-map/index.js'
import { SimulatedCluster } from '../../src/testing/index.js'
import { record } from '../support/virtual-cluster.js'

test.each([
  ['127.0.0.1', ['info memory-only', 'info memory-only', 'info memory-only']],
  ['10.0.0.1', ['warning entities-no-backup', 'warning not-handed-over', 'warning not-handed-over']],
])('a lone node on %s reports the entities and the map in its memory as %j', async (host, expected) => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start(host)
  const diagnostics = record(gossip.diagnostics$, ({ severity, kind }) => `${severity} ${kind}`)
  const commands = { add: (count: number) => ({ state: count + 1 }) }
  const likes = createEntities(gossip, 'likes', { store: replicatedMemory(), initial: 0, commands })
  createSharedMap(gossip, 'flags').set('isOpen', true)
  await cluster.settle(likes.dispatch('post', 'add'))
  await cluster.settle(gossip.leave())
  expect(diagnostics).toEqual(expected)
})
