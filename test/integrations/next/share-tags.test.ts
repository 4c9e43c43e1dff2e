import { shareTags, type TagHandler } from 'grapevine-rx/next'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { SharedTags } from '../../../src/integrations/next/shared-tags.js'
import { unhandledDuring } from '../../support/unhandled.js'

const start = () => {
  const cluster = new SimulatedCluster({ seed: 1, options: { limits: { maxKeysPerPeer: 10 } } })
  const [a, b] = cluster.startMany(['a', 'b'])
  const received: unknown[] = []
  new SharedTags(b, 5).received$.subscribe(({ tag, durations }) => received.push([tag, durations]))
  cluster.advanceBy(5000)
  return { cluster, a, tags: new SharedTags(a, 5), received }
}

test('an instance can revalidate more tags than it may have keys, and each tag again', () => {
  const { cluster, tags, received } = start()
  const names = [...Array.from({ length: 30 }, (_, i) => `product-${i}`), 'again', 'again', 'long'.repeat(250)]
  for (const name of names) {
    tags.publish(name, undefined)
    cluster.advanceBy(1000)
  }
  expect(received).toEqual(names.map((name) => [name, undefined]))
})

test('an instance that was cut off catches up, and a busy tag displaces no other', () => {
  const { cluster, tags, received } = start()
  cluster.network.partition(['b'])
  cluster.advanceBy(60_000)
  tags.publish('rare', { expire: 60 })
  for (let i = 0; i < 20; i++) tags.publish('busy', { expire: undefined })
  cluster.advanceBy(5000)
  cluster.network.heal()
  cluster.advanceBy(60_000)
  expect(received).toEqual([
    ['rare', { expire: 60 }],
    ['busy', {}],
  ])
})

test('shareTags starts no node during next build', () => {
  const environment = jest.replaceProperty(process, 'env', { NEXT_PHASE: 'phase-production-build' })
  const handler: TagHandler = { updateTags: () => Promise.resolve() }
  expect(shareTags(handler, { cluster: 'shop' })).toBe(handler)
  environment.restore()
})

test("an instance ignores a peer's value that is not a revalidation", async () => {
  const { cluster, a, tags, received } = start()
  a.set('tag/null', null)
  a.set('tag/number', { tag: 1 })
  tags.publish('valid', undefined)
  expect(await unhandledDuring(() => cluster.advanceBy(1000))).toEqual([])
  expect(received).toEqual([['valid', undefined]])
})

test('a cache handler that throws causes a warning, and does not end the process', async () => {
  const { cluster, tags } = start()
  Object.assign(globalThis, { [Symbol.for('grapevine-rx/next')]: new SharedTags(cluster.gossip('b')) })
  const emitWarning = jest.spyOn(process, 'emitWarning').mockImplementation()
  shareTags({ updateTags: () => JSON.parse('') as never }, { cluster: 'shop' })
  tags.publish('prices', undefined)
  expect(await unhandledDuring(() => cluster.advanceBy(1000))).toEqual([])
  expect(emitWarning.mock.calls[0]?.[0]).toContain('cannot revalidate prices: SyntaxError')
  emitWarning.mockRestore()
})
