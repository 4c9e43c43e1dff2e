import v8 from 'node:v8'
import type * as Library from 'grapevine-rx/shared-map'
import type * as Testing from 'grapevine-rx/testing'
import type * as Footprint from '../../../src/features/shared-map/table/footprint.js'
import type * as JobsLibrary from 'grapevine-rx/jobs'

const MiB = 2 ** 20

/** Loads the library afresh for a heap of this size. Every entry seems to take 1 MiB, so a few stand in for millions. */
const startWithHeap = (heapMiB: number) => {
  jest.resetModules()
  jest.spyOn(v8, 'getHeapStatistics').mockReturnValue({ ...v8.getHeapStatistics(), heap_size_limit: heapMiB * MiB })
  const { Footprints } = jest.requireActual<typeof Footprint>('../../../src/features/shared-map/table/footprint.js')
  jest.spyOn(Footprints.prototype, 'of').mockReturnValue(MiB)
  const cluster = new (jest.requireActual<typeof Testing>('grapevine-rx/testing').SimulatedCluster)()
  return { cluster, gossip: cluster.start('a') }
}

const fill = (heapMiB: number, value: string, maxMapBytes?: number): number => {
  const { gossip } = startWithHeap(heapMiB)
  const map = jest
    .requireActual<typeof Library>('grapevine-rx/shared-map')
    .createSharedMap(gossip, 'm', { maxMapBytes })
  let count = 0
  expect(() => {
    for (; count < 2000; count++) map.set(`key${count}`, value)
  }).toThrow('the map is full')
  return count
}

afterEach(() => void jest.restoreAllMocks())

describe('by default, a shared map', () => {
  test.each([
    [304, 128],
    [2096, 524],
  ])('in a heap of %i MiB takes up to %i MiB', (heapMiB, expected) => expect(fill(heapMiB, '')).toBe(expected))

  test('holds at most 128 MiB of JSON, unless maxMapBytes allows more', () => {
    const value = 'x'.repeat(1_000_000)
    expect([fill(2096, value), fill(2096, value, 140 * MiB)]).toEqual([134, 140])
  })
})

test('job records that fill their share of the heap refuse a new name, but let a schedule run', async () => {
  const { cluster, gossip } = startWithHeap(304)
  const problems: string[] = []
  gossip.diagnostics$.subscribe(({ message }) => problems.push(message))
  const jobs = jest.requireActual<typeof JobsLibrary>('grapevine-rx/jobs').createJobs(gossip)
  const scheduled = jest.fn()
  const once = jest.fn()
  jobs.schedule('tick', '* * * * * *', scheduled)
  await cluster.advanceByAsync(2000)
  for (let i = 0; i < 128; i++) jobs.once(`order:${i}`, once).catch(() => undefined)
  await cluster.advanceByAsync(2000)
  scheduled.mockClear()
  await cluster.advanceByAsync(3000)
  expect([once.mock.calls.length, scheduled.mock.calls.length]).toEqual([127, 3])
  expect([...new Set(problems)]).toEqual([expect.stringMatching(/128 MiB limit; .*keepMs.*--max-old-space-size/)])
})
