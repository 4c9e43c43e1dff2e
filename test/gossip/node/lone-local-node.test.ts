import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { record } from '../../support/virtual-cluster.js'

test.each([
  ['127.0.0.1', ['info memory-only']],
  ['10.0.0.1', ['warning not-handed-over']],
])('a lone node on %s that leaves with an in-memory map reports %j', async (host, expected) => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start(host)
  const diagnostics = record(gossip.diagnostics$, ({ severity, kind }) => `${severity} ${kind}`)
  createSharedMap(gossip, 'flags').set('isOpen', true)
  await cluster.settle(gossip.ready())
  await cluster.settle(gossip.leave())
  expect(diagnostics).toEqual(expected)
})
