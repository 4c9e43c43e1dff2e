import { SimulatedCluster } from '../../../../src/tools/testing/index.js'
import { Events } from './events.js'
import type { Usage } from './meter.js'
import { smallTables, withSmallTables } from './small-tables.js'
import { growthOf } from './stationary.js'
import { Time } from './time.js'

describe('when Events expects an event after 10 to 20 ms, it', () => {
  test.each([
    ['accepts one that arrives on time', [15], []],
    ['reports one that arrives too early', [9], ['gap', 'no gap']],
    ['reports one that arrives too late', [21], ['no gap', 'gap']],
    ['reports one that arrives twice', [15, 16], ['gap']],
    ['reports one that never arrives', [], ['no gap']],
  ])('%s', (_, timesMs: number[], expected: string[]) => {
    const cluster = new SimulatedCluster()
    const time = new Time(cluster)
    const problems: string[] = []
    const events = new Events(
      time,
      () => true,
      (kind) => problems.push(kind),
    )
    events.expect(['gap', 'b'], ['a'], { afterMs: 10, withinMs: 20 })
    for (const ms of timesMs) time.after(ms, () => events.saw('a', ['gap', 'b']))
    cluster.advanceBy(100)
    expect(problems).toEqual(expected)
  })
})

test("growthOf reports a data transfer that grew over 10% from its baseline hour, or couldn't be measured", () => {
  const early: Usage = { traffic: 100, copy: 100, store: 100, feed: 100, heap: 100 }
  const failures = (last: Partial<Usage>) =>
    growthOf([early, early, early, early, { ...early, ...last }]).map(({ title }) => title)
  expect(failures({ traffic: 109 })).toEqual([])
  expect(failures({ traffic: 111 })).toEqual(['traffic'])
  expect(failures({ copy: NaN })).toEqual(['initial sync'])
})

test("growthOf reports heap growth over 250 kB from the third hour on, regardless of the heap's size", () => {
  const failures = (...heaps: number[]) =>
    growthOf(heaps.map((heap) => ({ traffic: 1, copy: 1, store: 1, feed: 1, heap }))).map(({ title }) => title)
  expect(failures(20_000_000, 30_000_000)).toEqual([])
  expect(failures(20_000_000, 30_000_000, 30_250_000)).toEqual([])
  expect(failures(20_000_000, 30_000_000, 30_250_001)).toEqual(['heap'])
})

test.each(smallTables)('withSmallTables shrinks $constant in $path', ({ path, constant, size }) => {
  expect(withSmallTables(path)).toContain(`const ${constant} = ${size}\n`)
})
