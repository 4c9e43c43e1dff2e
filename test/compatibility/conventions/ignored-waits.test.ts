// A wait that ignored these options would resolve before the work was done or the writes were copied.
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

test.each([
  [5000, 'must be an object'],
  [{ timeout: 5000 }, 'has no option "timeout"'],
])('drain and replicated refuse the options %j', async (options, message) => {
  const gossip = new SimulatedCluster().start('a')
  await expect(createSharedMap(gossip, 'flags').replicated(options as never)).rejects.toThrow(message)
  await expect(gossip.drain(options as never)).rejects.toThrow(message)
})
