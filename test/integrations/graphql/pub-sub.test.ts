import { ConfigError, LifecycleError, ValueError } from 'grapevine-rx'
import { createPubSub, type PubSubOptions } from 'grapevine-rx/graphql'
import { SimulatedCluster } from 'grapevine-rx/testing'
import type { GraphQLError } from 'graphql'
import { PubSub, type PubSubEngine, withFilter } from 'graphql-subscriptions'

const startTwo = (options: PubSubOptions = {}) => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
  const [a, b] = cluster.startMany(['a', 'b']).map((gossip) => createPubSub(gossip, options))
  cluster.advanceBy(5000)
  return { cluster, a: a!, b: b! }
}

/** Collects an iterator's values into an array, as a resolver would read them. If it throws, appends the error code. */
const collect = (iterator: AsyncIterable<unknown>): unknown[] => {
  const seen: unknown[] = []
  const read = async (): Promise<void> => {
    for await (const value of iterator) seen.push(typeof value === 'object' ? { ...value } : value)
  }
  read().catch((error: unknown) => seen.push((error as GraphQLError).extensions.code))
  return seen
}

test("local and remote subscribers receive the same events as with graphql-subscriptions' own PubSub", async () => {
  const { cluster, a, b } = startTwo()
  const play = async (publisher: PubSubEngine, subscriber: PubSubEngine) => {
    const called: unknown[] = []
    const id = await subscriber.subscribe('x', (payload: unknown) => called.push(payload), {})
    const ended = subscriber.asyncIterableIterator('x')
    const odd = withFilter(
      () => subscriber.asyncIterableIterator<number>('x'),
      (n?: number) => n === 1 || n === 3,
    )
    const iterated = [subscriber.asyncIterableIterator(['x', 'y']), ended, await odd()].map(collect)
    for (const [n, trigger] of ['x', 'x', 'y'].entries()) await publisher.publish(trigger, n)
    await publisher.publish('other', undefined)
    await cluster.advanceByAsync(100)
    subscriber.unsubscribe(id)
    await ended.return()
    await publisher.publish('x', 3)
    await cluster.advanceByAsync(100)
    return [called, ...iterated]
  }
  const own = new PubSub()
  const expected = await play(own, own)
  expect(expected.map(String)).toEqual(['0,1', '0,1,2,3', '0,1', '1,3'])
  expect(await play(a, a)).toEqual(expected)
  expect(await play(a, b)).toEqual(expected)
})

test('publish serializes payloads as JSON, preserving Dates, even locally, and rejects unserializable ones', async () => {
  const { cluster, a, b } = startTwo()
  const seen = [a, b].map((pubsub) => collect(pubsub.asyncIterableIterator('x')))
  await expect(a.publish('x', 1n)).rejects.toThrow('BigInt')
  await a.publish('x', { at: [new Date(0)], text: '\0' + new Date(0).toJSON(), absent: undefined })
  await cluster.advanceByAsync(100)
  expect(seen).toEqual(Array(2).fill([{ at: [new Date(0)], text: '\u00001970-01-01T00:00:00.000Z' }]))
})

test('a reviver restores custom types, and an event that makes it throw counts as missed', async () => {
  const { cluster, a, b } = startTwo({ reviver: (key, value) => (key === 'page' ? new URL(value as string) : value) })
  const seen = collect(b.asyncIterableIterator('x'))
  await a.publish('x', { page: new URL('http://a/'), at: new Date(0) })
  await a.publish('x', { page: 'no URL' })
  await cluster.advanceByAsync(100)
  expect(seen).toEqual([{ page: new URL('http://a/'), at: new Date(0) }, 'MISSED_EVENTS'])
})

test.each([
  ['loss', ['MISSED_EVENTS']],
  ['never', []],
] as const)(
  'with failsOn "%s", an unreadable event affects at most its own trigger\'s iterator (expected output: %j)',
  async (failsOn, own) => {
    const { cluster, a, b } = startTwo({ failsOn, reviver: (_, value) => new URL(value as string).host })
    const seen = ['x', 'y'].map((trigger) => collect(b.asyncIterableIterator(trigger)))
    await a.publish('x', 'no URL')
    await a.publish('y', 'http://host/')
    await cluster.advanceByAsync(100)
    expect(seen).toEqual([own, ['host']])
  },
)

test("publish rejects a trigger that isn't a string", async () => {
  await expect(startTwo().a.publish(7 as never, 1)).rejects.toThrow(ValueError)
})

test('an iterator that falls 16 MiB behind drops its events and throws, without affecting other iterators [slow]', async () => {
  const { cluster, a } = startTwo()
  const stalled = a.asyncIterableIterator('x')
  void stalled.next()
  const seen = collect(a.asyncIterableIterator('x'))
  for (let i = 0; i < 18; i++) {
    await a.publish('x', 'x'.repeat(2 ** 20))
    await cluster.advanceByAsync(100)
  }
  const late = collect(stalled)
  await cluster.advanceByAsync(100)
  expect([seen.length, late.length]).toEqual([18, 1])
  expect(late).toEqual(['MISSED_EVENTS'])
})

test('next() calls made before the first event resolve with the events in order', async () => {
  const { cluster, a, b } = startTwo()
  const iterator = b.asyncIterableIterator<number>('x')
  const results = Promise.all([iterator.next(), iterator.next(), iterator.next()])
  for (const n of [1, 2, 3]) await a.publish('x', n)
  expect((await cluster.settle(results)).map(({ value }) => value as unknown)).toEqual([1, 2, 3])
})

test('closing the PubSub makes an iterator throw, even if withFilter drops every event, including the final error', async () => {
  const { cluster, a } = startTwo()
  const dropAll = jest.fn(() => false)
  const filtered = withFilter(() => a.asyncIterableIterator('x'), dropAll)
  const seen = collect(await filtered())
  await a.publish('x', 1)
  await cluster.advanceByAsync(100)
  expect(dropAll.mock.calls.length).toBe(1)
  void a.close()
  await cluster.advanceByAsync(1000)
  expect(dropAll.mock.calls.length).toBe(2)
  expect(seen).toEqual(['LIFECYCLE'])
})

test('PubSubs created at the same time can reach each other once ready() resolves', async () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
  const nodes = cluster.startMany(['a', 'b', 'c'])
  cluster.advanceBy(2000)
  const [first, ...others] = nodes.map((gossip) => createPubSub(gossip))
  const seen = others.map((pubsub) => collect(pubsub.asyncIterableIterator('x')))
  await cluster.settle(first!.ready().then(() => first!.publish('x', 1)))
  await cluster.advanceByAsync(100)
  expect(seen).toEqual([[1], [1]])
})

test.each([
  [{}, ['before', 'MISSED_EVENTS']],
  [{ failsOn: 'loss' }, ['before', 'MISSED_EVENTS']],
  [{ failsOn: 'never' }, ['before', 'after']],
] as const)(
  'if an iterator misses an event during a long partition, options %j result in %j [slow]',
  async (options, expected) => {
    const { cluster, a, b } = startTwo(options)
    const seen = collect(b.asyncIterableIterator('x'))
    await a.publish('x', 'before')
    cluster.advanceBy(100)
    cluster.network.partition(['a'], ['b'])
    await a.publish('x', 'missed')
    cluster.advanceBy(60_000)
    cluster.network.heal()
    cluster.advanceBy(30_000)
    await cluster.advanceByAsync(0)
    // The iterator throws without waiting for another event.
    expect(seen).toEqual(expected.filter((value) => value !== 'after'))
    await a.publish('x', 'after')
    await cluster.advanceByAsync(1000)
    expect(seen).toEqual(expected)
  },
)

test.each([
  [{}, ['before', 'MISSED_EVENTS']],
  [{ failsOn: 'loss' }, ['before', 'after']],
] as const)(
  'if another process crashes while an iterator is open, options %j result in %j',
  async (options, expected) => {
    const { cluster, a, b } = startTwo(options)
    const seen = collect(b.asyncIterableIterator('x'))
    await a.publish('x', 'before')
    cluster.advanceBy(100)
    cluster.crash('a')
    cluster.advanceBy(60_000)
    await b.publish('x', 'after')
    await cluster.advanceByAsync(100)
    expect(seen).toEqual(expected)
  },
)

test("close makes both existing and future iterators throw, so clients don't hang", async () => {
  const { cluster, a } = startTwo()
  const earlier = collect(a.asyncIterableIterator('x'))
  void a.close()
  await cluster.advanceByAsync(1000)
  const later = collect(a.asyncIterableIterator('x'))
  await cluster.advanceByAsync(10)
  expect([earlier, later]).toEqual([['LIFECYCLE'], ['LIFECYCLE']])
})

test('createPubSub throws for a second PubSub on the same node, and for invalid options', () => {
  const gossip = startTwo().cluster.gossip('a')
  expect(() => createPubSub(gossip)).toThrow(LifecycleError)
  expect(() => createPubSub(gossip, { failOn: 'never' } as never)).toThrow(ConfigError)
  expect(() => createPubSub(gossip, { failsOn: false } as never)).toThrow(ConfigError)
})

test.each([
  ['throws', (text: unknown) => new URL(String(text))],
  ['rejects', (text: unknown) => Promise.resolve().then(() => new URL(String(text)))],
])('a subscribe callback that %s is reported as handler-failed and still receives the next event', async (_, parse) => {
  const cluster = new SimulatedCluster()
  const [gossip] = cluster.startMany(['a'])
  const kinds: string[] = []
  gossip.diagnostics$.subscribe(({ kind }) => kinds.push(kind))
  const pubsub = createPubSub(gossip)
  const onMessage = jest.fn<unknown, [unknown]>(parse)
  await pubsub.subscribe('link', onMessage)
  for (const text of ['no URL', 'http://a']) await pubsub.publish('link', text)
  await cluster.advanceByAsync(5000)
  expect([onMessage.mock.calls.length, kinds]).toEqual([2, ['handler-failed']])
})
