// Each of these settings would have no effect, or the opposite one, unless it's refused.
import { createRateLimitStore, createThrottlerStorage } from '../../../src/features/rate-limit/index.js'
import { shutDownOnSignal } from '../../../src/gossip/index.js'
import { checked } from '../../../src/integrations/angular/feed-options.js'
import { Gossiper } from '../../../src/integrations/gossiper/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

const oneNode = () => new SimulatedCluster().start('a')

describe("a rate limit's window", () => {
  test.each(['1m', '', NaN, undefined])('is refused if it is %p', async (window) => {
    const gossip = oneNode()
    expect(() => createRateLimitStore(gossip, 'api').init({ windowMs: window as never })).toThrow(
      '"windowMs" must be a number of milliseconds',
    )
    await expect(createThrottlerStorage(gossip, 'api').increment('ada', window as never, 5, 0, 'a')).rejects.toThrow(
      '"ttl" must be a number of milliseconds',
    )
  })

  test('can be a number in a string', async () => {
    const cluster = new SimulatedCluster()
    const store = createRateLimitStore(cluster.start('a'), 'api')
    store.init({ windowMs: '60000' as never })
    await cluster.settle(store.ready())
    await cluster.settle(store.increment('ada'))
    cluster.advanceBy(59_000)
    expect(await cluster.settle(store.increment('ada'))).toMatchObject({ totalHits: 2 })
  })
})

test('shutDownOnSignal refuses a misspelled signal [needs Linux]', () => {
  expect(() => shutDownOnSignal(oneNode(), { signals: ['SIGTERN'] })).toThrow('must be an array of signal names')
})

test.each([
  [true, 'must be an object'],
  [{ handover: true }, 'did you mean "isHandover"?'],
  [{ isHandover: 'false' }, 'must be true or false'],
])('delayLeave refuses the options %j', (options, message) => {
  expect(() => oneNode().delayLeave('work', Promise.resolve(), options as never)).toThrow(message)
})

test.each([
  [{ legacy: 'true' }, 'option "legacy" must be true or false'],
  [{ legacy: true, seeds: '127.0.0.1:9001' }, 'needs "seeds" as an array'],
])('Gossiper refuses %j, with which it would never contact its old peers', (options, message) => {
  expect(() => new Gossiper({ port: 9000, ...(options as object) })).toThrow(message)
})

test('provideGossip refuses a string for withCredentials', () => {
  expect(() => checked({ url: '/feed', withCredentials: 'true' as never })).toThrow('must be true or false')
})
