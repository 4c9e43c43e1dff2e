import { shareTags, type TagHandler } from 'grapevine-rx/next'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { everything, SharedTags } from '../../../src/integrations/next/shared-tags.js'

type NodeOptions = Parameters<SimulatedCluster['start']>[1]

let cluster: SimulatedCluster
let warnings: string[]
/** A build from after the start of the instance "a". */
let builtAt: number

/** An instance that keeps at most 10 tags. `atStart` has the tags that its handler gets before the first request. */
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

describe('a new instance', () => {
  it('expires the tags since its build, also if their writer has crashed a week ago [slow]', async () => {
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

  it('expires the tags of the 10 s before its build, because the clock of the build may be ahead', async () => {
    await revalidate(a, ['price'], undefined)
    expect((await start('near', builtAt + 9000)).atStart).toEqual(['price'])
    expect((await start('far', builtAt + 11_000)).atStart).toEqual([])
  })

  it('expires everything if it does not know the time of its build', async () => {
    expect((await start('new', undefined)).atStart).toEqual([everything])
  })

  it('expires everything after a stop of all instances, and so do later instances of that build', async () => {
    cluster.crash('a')
    expect((await start('first', builtAt)).atStart).toEqual([everything])
    expect((await start('second', builtAt)).atStart).toEqual([everything])
  })

  it('expires everything if its only peer crashes before it has sent all tags', async () => {
    await revalidate(a, ['price'.repeat(30_000)], undefined)
    cluster.network.setLinks({ mtuBytes: 50_000 })
    cluster.scheduler.schedule(() => cluster.crash('a'), 200)
    expect((await start('new', builtAt)).atStart).toEqual([everything])
  })

  it('expires everything if it cannot reach the cluster, and gets later revalidations when it can', async () => {
    cluster.network.partition(['a'])
    const lonely = await start('lonely', builtAt)
    expect(lonely.atStart).toEqual([everything])
    await revalidate(a, ['price'], undefined)
    cluster.network.heal()
    await cluster.runUntilAsync(() => lonely.calls.some(([tags]) => tags[0] === 'price'), 10_000)
    expect(lonely.calls).toContainEqual([['price']])
  })
})

describe('with more tags than fit', () => {
  it('a connected instance gets each tag and keeps its cache, and a new one expires everything', async () => {
    const b = await start('b', builtAt)
    for (const tag of products(25)) await revalidate(a, [tag], undefined)
    expect(b.calls).toEqual(products(25).map((tag) => [[tag]]))
    expect((await start('new', builtAt)).atStart).toEqual([everything])
  })

  it('an instance that was cut off expires everything, and its own revalidation survives the cleanup', async () => {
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

  it('an instance that has missed a removed tag expires everything, also if it has another one of the same time [slow]', async () => {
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

test('both instances get the other revalidation of a tag after a partition, with the remaining stale time', async () => {
  const b = await start('b', builtAt)
  cluster.network.partition(['b'])
  await revalidate(a, ['price'], { expire: undefined })
  await revalidate(b, ['price'], { expire: 1 })
  cluster.network.heal()
  cluster.advanceBy(5000)
  expect([a.calls, b.calls]).toEqual([[[['price'], { expire: 0 }]], [[['price'], {}]]])
  expect(warnings).toEqual(Array(2).fill('a revalidation may reach some instances late'))
})

test('a revalidation ends when the other instances have it, and after a second at the latest', async () => {
  const b = await start('b', builtAt)
  await revalidate(a, ['price'], undefined)
  expect(b.calls).toEqual([[['price']]])
  cluster.pause('b')
  const startMs = cluster.scheduler.now()
  await revalidate(a, ['stock'], undefined)
  expect((cluster.scheduler.now() - startMs) / 1000).toBeCloseTo(1, 1)
})

test('a revalidation that the node refuses expires everything on the other instances', async () => {
  const b = await start('b', builtAt)
  await revalidate(a, ['x'.repeat(2 ** 21)], undefined)
  expect([b.calls, warnings]).toEqual([[[[everything]]], [expect.stringContaining('does not fit')]])
})

test('a cache handler that throws causes a warning', async () => {
  await a.tags.connect({ updateTags: () => JSON.parse('') as never }, undefined)
  expect(warnings).toEqual([`cannot revalidate ["${everything}"]`])
})

test.each([{ NEXT_PHASE: 'phase-production-build' }, { NODE_ENV: 'development' }])(
  'shareTags starts no node with %j',
  async (env) => {
    const environment = jest.replaceProperty(process, 'env', env)
    const handler: TagHandler = { updateTags: () => Promise.resolve() }
    const result = shareTags(handler, { cluster: 'shop' })
    environment.restore()
    expect(await result).toBe(handler)
  },
)
