import { config, NEVER } from 'rxjs'
import { type Gossip, ValueError } from 'grapevine-rx'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { CounterFleet } from './counter-fleet.js'

const options = { limits: { maxKeysPerPeer: 30 } }

/** Takes all free keys. Returns a function that frees them. */
const fill = (gossip: Gossip): (() => void) => {
  const spaces = Array.from({ length: 30 }, (_, i) => gossip.namespace(`filler-${i}`))
  expect(() => spaces.forEach((space) => space.set('key', true))).toThrow(ValueError)
  return () => spaces.forEach((space) => space.delete('key'))
}

const unhandled = jest.fn()
beforeAll(() => {
  config.onUnhandledError = unhandled
})
afterAll(() => {
  config.onUnhandledError = null
})
afterEach(async () => {
  await new Promise((resolve) => setTimeout(resolve, 5))
  expect(unhandled.mock.calls.splice(0)).toEqual([])
})

test('a node without room for its registration reports that, and serves entities once it has room', async () => {
  const fleet = new CounterFleet([], {}, { options })
  fleet.cluster.start('a', { seeds: ['b'] })
  fleet.create('a')
  const free = fill(fleet.cluster.gossip('a'))
  fleet.cluster.start('b', { seeds: [] })
  fleet.cluster.advanceBy(10_000)
  expect(fleet.diagnostics.map(({ kind }) => kind)).toContain('limit-exceeded')
  free()
  expect(await fleet.addToAll('a')).toEqual([1])
})

test('a deploy with a full new node and a crash loses no command, and the new node takes over once it has room [slow]', async () => {
  const fleet = new CounterFleet(['a', 'b', 'c'], {}, { options })
  expect(await fleet.addToAll('a')).toEqual([1])
  fleet.start('d')
  const free = fill(fleet.cluster.gossip('d'))
  fleet.crash('c')
  expect(await fleet.addToAll('a')).toEqual([2])
  expect(fleet.diagnostics.map(({ kind }) => kind)).toContain('limit-exceeded')
  free()
  await fleet.leave('a')
  await fleet.leave('b')
  expect(await fleet.addToAll('d')).toEqual([3])
  expect(fleet.problems).toEqual([])
})

test('a node that leaves without a registration does not publish one when it has room again', () => {
  const fleet = new CounterFleet([], {}, { options })
  const gossip = fleet.cluster.start('a', { seeds: ['b'] })
  fleet.create('a')
  const free = fill(gossip)
  fleet.cluster.start('b', { seeds: [] })
  fleet.cluster.advanceBy(10_000)
  gossip.delayLeave('another handover', NEVER, { isHandover: true })
  void gossip.leave()
  fleet.cluster.advanceBy(5000)
  free()
  fleet.cluster.advanceBy(5000)
  expect(gossip.status).toBe('draining')
  expect(gossip.namespace('entities').get('process/counter')).toBeUndefined()
})

test('a shared map on a node without room for its id reports that, and is ready once it has room', async () => {
  const cluster = new SimulatedCluster({ options })
  const gossip = cluster.start('a', { seeds: ['b'] })
  const map = createSharedMap(gossip, 'flags')
  const kinds = new Set<string>()
  const ready = jest.fn()
  gossip.diagnostics$.subscribe(({ kind }) => kinds.add(kind))
  const free = fill(gossip)
  const whenReady = map.ready().then(ready)
  cluster.start('b', { seeds: [] })
  await cluster.runUntilAsync(() => kinds.has('limit-exceeded'), 20_000, 100)
  expect(ready).not.toHaveBeenCalled()
  free()
  await cluster.settle(whenReady)
})
