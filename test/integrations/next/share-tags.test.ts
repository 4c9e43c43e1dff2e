import { ConfigError } from 'grapevine-rx'
import { shareTags, type TagHandler } from 'grapevine-rx/next'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { everything, SharedTags } from '../../../src/integrations/next/shared-tags.js'

type NodeOptions = Parameters<SimulatedCluster['start']>[1]

let cluster: SimulatedCluster
let warnings: string[]
/** A build time that's later than the start of instance "a". */
let builtAt: number

/**
 * Starts an instance that keeps at most 10 tags. `atStart` holds the tags that it expires before serving any requests.
 */
const start = async (name: string, buildTime: number | undefined, options: NodeOptions = {}) => {
  const gossip = cluster.start(name, { seeds: cluster.names, ...options })
  const tags = new SharedTags(gossip, (problem) => warnings.push(problem), 10)
  const calls: Parameters<TagHandler['updateTags']>[] = []
  void tags.connect({ updateTags: (...call) => Promise.resolve(void calls.push(call)) }, buildTime)
  await cluster.runUntilAsync(() => calls.length > 0, 6000)
  return { tags, atStart: calls.shift()?.[0], calls }
}

let a: Awaited<ReturnType<typeof start>>

const revalidate = async (instance: typeof a, ...parameters: Parameters<SharedTags['publish']>): Promise<void> => {
  let isDone = false
  void instance.tags.publish(...parameters).then(() => {
    isDone = true
  })
  await cluster.runUntilAsync(() => isDone, 2000, 5)
}

const products = (count: number): string[] => Array.from({ length: count }, (_, i) => `product-${i}`)

beforeEach(async () => {
  cluster = new SimulatedCluster()
  warnings = []
  a = await start('a', undefined)
  await revalidate(a, ['before the build'], undefined)
  cluster.advanceBy(11_000)
  builtAt = cluster.time('a').clock().wallMs
})

describe('a new SharedTags instance', () => {
  it('expires tags revalidated since its build, even if their writer crashed a week ago [slow]', async () => {
    const editor = await start('editor', builtAt)
    await revalidate(editor, ['price', 'long'.repeat(250)], { expire: 3600 })
    cluster.crash('editor')
    cluster.advanceBy(7000)
    const clockOffsetMs = 7 * 86_400_000
    cluster.time('a').step(clockOffsetMs)
    const { atStart } = await start('new', builtAt, { clockOffsetMs })
    expect(atStart?.toSorted()).toEqual(['long'.repeat(250), 'price'])
    expect(warnings).toEqual([])
  })

  it('also expires tags revalidated up to 10 s before its build, to allow for clock skew', async () => {
    await revalidate(a, ['price'], undefined)
    expect((await start('near', builtAt + 9000)).atStart).toEqual(['price'])
    expect((await start('far', builtAt + 11_000)).atStart).toEqual([])
  })

  it('expires everything if its build time is unknown', async () => {
    expect((await start('new', undefined)).atStart).toEqual([everything])
  })

  it('expires everything after a full cluster restart, as do later instances of the same build', async () => {
    cluster.crash('a')
    expect((await start('first', builtAt)).atStart).toEqual([everything])
    expect((await start('second', builtAt)).atStart).toEqual([everything])
  })

  it('expires everything if its only peer crashes before sending all the tags', async () => {
    await revalidate(a, ['price'.repeat(30_000)], undefined)
    cluster.network.setLinks({ mtuBytes: 50_000 })
    cluster.scheduler.schedule(() => cluster.crash('a'), 200)
    expect((await start('new', builtAt)).atStart).toEqual([everything])
  })

  it('shares revalidations with a later instance after losing its only source partway through the copy [slow]', async () => {
    const long = products(8).map((tag) => tag.repeat(5000))
    await revalidate(a, long, undefined)
    cluster.network.setLinks({ latencyMs: 5, bytesPerSecond: 100_000 })
    cluster.scheduler.schedule(() => cluster.network.partition(['a']), 1000)
    const copier = await start('copier', builtAt)
    expect(copier.atStart).toEqual([everything])
    cluster.advanceBy(15_000)
    const later = await start('later', builtAt, { seeds: ['copier'] })
    await revalidate(later, ['price'], undefined)
    await revalidate(copier, ['stock'], undefined)
    expect(copier.calls).toContainEqual([['price']])
    expect(later.calls).toContainEqual([['stock']])
    expect([later.atStart, warnings]).toEqual([[everything], []])

    copier.calls.length = 0
    await revalidate(a, ['during the partition'], undefined)
    cluster.network.heal()
    await cluster.advanceByAsync(30_000)
    expect(copier.calls).toContainEqual([['during the partition']])
  })

  it("expires everything if it can't reach the cluster, and receives later revalidations once it can", async () => {
    cluster.network.partition(['a'])
    const lonely = await start('lonely', builtAt)
    expect(lonely.atStart).toEqual([everything])
    await revalidate(a, ['price'], undefined)
    cluster.network.heal()
    await cluster.runUntilAsync(() => lonely.calls.some(([tags]) => tags[0] === 'price'), 10_000)
    expect(lonely.calls).toContainEqual([['price']])
  })
})

describe('when SharedTags exceeds its tag limit', () => {
  it('a connected instance receives every tag and keeps its cache, but a new one expires everything', async () => {
    const b = await start('b', builtAt)
    for (const tag of products(25)) await revalidate(a, [tag], undefined)
    expect(b.calls).toEqual(products(25).map((tag) => [[tag]]))
    expect((await start('new', builtAt)).atStart).toEqual([everything])
  })

  it('a partitioned instance expires everything after the heal, and its own revalidation still reaches its peer', async () => {
    const b = await start('b', builtAt)
    await revalidate(b, ['price'], undefined)
    cluster.network.partition(['b'])
    for (const tag of products(8)) void a.tags.publish([tag], undefined)
    cluster.advanceBy(100)
    void b.tags.publish(['price'], undefined)
    cluster.advanceBy(100)
    void a.tags.publish(['one too many'], undefined)
    cluster.advanceBy(100)
    cluster.network.heal()
    cluster.advanceBy(5000)
    expect(b.calls).toContainEqual([[everything]])
    expect(a.calls).toEqual([[['price']], [['price']]])
  })

  it('an instance that missed an evicted tag expires everything, even if it has a tag with the same timestamp [slow]', async () => {
    const b = await start('b', builtAt)
    await revalidate(a, products(4), undefined)
    cluster.network.partition(['b'])
    cluster.advanceBy(20_000)
    void a.tags.publish(['stock'], undefined)
    void b.tags.publish(['price'], undefined)
    cluster.advanceBy(100)
    void a.tags.publish(products(9).slice(4), undefined)
    cluster.advanceBy(100)
    cluster.network.heal()
    await cluster.runUntilAsync(() => b.calls.some(([tags]) => tags[0] === 'product-8'), 30_000)
    cluster.advanceBy(5000)
    expect(b.calls).toContainEqual([[everything]])
  })
})

test('when a partition heals, instances exchange their revalidations of a tag, with the remaining stale time', async () => {
  const b = await start('b', builtAt)
  cluster.network.partition(['b'])
  await revalidate(a, ['price'], { expire: undefined })
  await revalidate(b, ['price'], { expire: 1 })
  cluster.network.heal()
  cluster.advanceBy(5000)
  expect([a.calls, b.calls]).toEqual([[[['price'], { expire: 0 }]], [[['price'], {}]]])
  expect(warnings).toEqual(Array(2).fill('a revalidation may reach some instances late'))
})

test('SharedTags.publish resolves once the other instances have the revalidation, or after one second', async () => {
  const b = await start('b', builtAt)
  await revalidate(a, ['price'], undefined)
  expect(b.calls).toEqual([[['price']]])
  cluster.pause('b')
  const startMs = cluster.scheduler.now()
  await revalidate(a, ['stock'], undefined)
  expect((cluster.scheduler.now() - startMs) / 1000).toBeCloseTo(1, 1)
})

test("a revalidation that's too large to publish expires everything on the other instances", async () => {
  const b = await start('b', builtAt)
  await revalidate(a, ['x'.repeat(2 ** 21)], undefined)
  expect([b.calls, warnings]).toEqual([[[[everything]]], [expect.stringContaining('does not fit')]])
})

test('SharedTags logs a warning if the cache handler throws', async () => {
  await a.tags.connect({ updateTags: () => JSON.parse('') as never }, undefined)
  expect(warnings).toEqual([`cannot revalidate ["${everything}"]`])
})

test.each([{ NEXT_PHASE: 'phase-production-build' }, { NODE_ENV: 'development' }])(
  "shareTags doesn't start a node when the environment has %j",
  async (env) => {
    const environment = jest.replaceProperty(process, 'env', env)
    const handler: TagHandler = { updateTags: () => Promise.resolve() }
    const result = shareTags(handler, { cluster: 'shop' })
    environment.restore()
    expect(await result).toBe(handler)
  },
)

test('shareTags rejects every load of the handler if the node would be on a network without keys', async () => {
  const emitWarning = jest.spyOn(process, 'emitWarning')
  const warned = new Promise((resolve) => emitWarning.mockImplementation(resolve))
  const load = () =>
    shareTags({ updateTags: () => Promise.resolve() }, { cluster: 'shop', host: '0.0.0.0', advertise: '127.0.0.1' })
  try {
    await expect(load()).rejects.toThrow('option "encryptionKeys" is missing')
    await expect(load()).rejects.toThrow(ConfigError)
    expect(await warned).toContain('revalidated tags are not shared')
  } finally {
    emitWarning.mockRestore()
    Reflect.deleteProperty(globalThis, Symbol.for('grapevine-rx/next'))
  }
})
