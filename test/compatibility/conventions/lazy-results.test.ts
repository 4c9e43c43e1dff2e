// A callback never counts as finished while it has returned work that nothing has started.
import { createMessages } from 'grapevine-rx/messages'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { defer, noop, type Observer, of } from 'rxjs'
import { featureRows } from './callbacks/features.js'
import { harmlessResults, lazyResults, OtherCopy } from './callbacks/lazy-results.js'
import { nodeRows } from './callbacks/node.js'
import { attempt, type Case, type Later, type Observe } from './callbacks/row.js'

const rows = { ...nodeRows, ...featureRows }

describe.each([
  'Jobs.once(work)',
  'Jobs.schedule(work)',
  'ShutdownOptions.cleanup',
  'ShutdownOptions.closeServer',
  'GossipPubSub.subscribe(onMessage)',
  'TagHandler.updateTags',
  'Transport.close',
])('%s', (name) => {
  const { observe, outcome } = rows[name] as Case & { observe: Observe }
  const outcomeOf = async (result: () => unknown) =>
    JSON.stringify(await attempt(() => observe(() => result() as never)))

  test.each(Object.entries(lazyResults))('fails if it returns %s', async (_, result) => {
    expect(await outcomeOf(result)).toContain('returned a lazy value that was never started')
  })

  test.each(Object.entries(harmlessResults))('finishes if it returns %s', async (_, result) => {
    expect(await outcomeOf(result)).toEqual(await outcomeOf(() => undefined))
  })

  test('runs an Observable from another copy of RxJS whose pipe returns a new object', async () => {
    const later = (produce: () => unknown) => new OtherCopy(defer(() => of(produce())))
    expect(await observe(later as Later)).toEqual(outcome)
  })

  test('runs an Observable from a copy of RxJS that loaded after Symbol.observable was polyfilled', async () => {
    const symbol = Symbol('observable')
    const later = (produce: () => unknown): unknown => {
      const source$ = defer(() => of(produce()))
      return Object.create({
        lift: noop,
        subscribe: (observer: Observer<unknown>) => source$.subscribe(observer),
        [symbol]: noop,
      })
    }
    Reflect.set(Symbol, 'observable', symbol)
    const observed = await attempt(() => observe(later as Later))
    Reflect.deleteProperty(Symbol, 'observable')
    expect(observed).toEqual(outcome)
  })
})

test.each(Object.entries(lazyResults))('a request fails if its handler returns %s', async (_, result) => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a')
  const messages = createMessages(gossip)
  messages.answer('price', result as () => never)
  await expect(cluster.settle(messages.request(gossip.name, 'price'))).rejects.toThrow('cannot send')
})

test.each(Object.entries(lazyResults))('delayReady accepts a promise that resolves with %s', async (_, result) => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.prepare('a')
  gossip.delayReady('opening the feed', Promise.resolve(result()))
  cluster.run('a')
  await cluster.advanceByAsync(1000)
  expect(gossip.status).toBe('ready')
})
