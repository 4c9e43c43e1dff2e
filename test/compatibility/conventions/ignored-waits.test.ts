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

test('leave says goodbye before it refuses a misspelled timeout', async () => {
  const cluster = new SimulatedCluster()
  const [a, b] = cluster.startMany(['a', 'b'])
  cluster.advanceBy(4000)
  const kinds: string[] = []
  b.membership$.subscribe(({ kind }) => kinds.push(kind))
  await expect(cluster.settle(a.leave({ timeout: 5000 } as never))).rejects.toThrow('did you mean "timeoutMs"?')
  cluster.advanceBy(100)
  expect(kinds).toEqual(['left'])
})

test.each(['SIGTERM', { type: 'abort', timeStamp: 1 }])('leave works as a listener that gets %j', async (event) => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a')
  await cluster.settle(gossip.leave(event as never))
  expect(gossip.status).toBe('stopped')
})
