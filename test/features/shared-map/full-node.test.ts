import { config } from 'rxjs'
import { ValueError } from 'grapevine-rx'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'

afterEach(() => {
  config.onUnhandledError = null
})

test('a map on a node at its key limit reports limit-exceeded, and becomes ready once keys are freed', async () => {
  const unhandled = jest.fn()
  config.onUnhandledError = unhandled
  const cluster = new SimulatedCluster({ options: { limits: { maxKeysPerPeer: 30 } } })
  const gossip = cluster.start('a', { seeds: ['b'] })
  const map = createSharedMap(gossip, 'flags')
  const kinds = new Set<string>()
  const ready = jest.fn()
  gossip.diagnostics$.subscribe(({ kind }) => kinds.add(kind))
  const fillers = Array.from({ length: 30 }, (_, i) => gossip.namespace(`filler-${i}`))
  expect(() => fillers.forEach((filler) => filler.set('key', true))).toThrow(ValueError)
  const whenReady = map.ready().then(ready)
  cluster.start('b', { seeds: [] })
  await cluster.runUntilAsync(() => kinds.has('limit-exceeded'), 20_000, 100)
  expect(ready).not.toHaveBeenCalled()

  for (const filler of fillers) filler.delete('key')
  await cluster.settle(whenReady)
  // RxJS reports unhandled errors from a timer, so wait for it to fire.
  await new Promise((resolve) => setTimeout(resolve, 0))
  expect(unhandled).not.toHaveBeenCalled()
})
