import { plotLoad } from '../../../src/cli/simulate/load/plot.js'
import { loadTable } from '../../../src/cli/simulate/load/report.js'
import { runLoad } from '../../../src/cli/simulate/load/run.js'
import { defaultLoad, variants } from '../../../src/cli/simulate/load/setup.js'

const small = { ...defaultLoad, nodes: 6, keys: 4, writesPerSecond: 2 }
const [throttled, unthrottled] = variants as [(typeof variants)[number], (typeof variants)[number]]
const run = (setup: typeof small, variant = unthrottled) => runLoad(setup, variant, () => undefined)
const light = run(small)

test('a light load: all copies are equal within seconds of the last write, and nothing waits', async () => {
  const { samples, asked, published } = await light
  expect(samples).toHaveLength(180)
  expect(Math.max(...samples.map(({ greatestS }) => greatestS))).toBeGreaterThan(0)
  expect(Math.max(...samples.map(({ waitingKeys }) => waitingKeys))).toBe(0)
  for (const { staleMappings, greatestS } of samples.slice(130)) expect([staleMappings, greatestS]).toEqual([0, 0])
  expect(asked).toBeGreaterThan(1.2 * 6 * 2 * 120)
  expect(published).toBe(asked)
})

test('the same setup gives the same run', async () => {
  expect(await run(small)).toEqual(await light)
})

test('overload makes replicas stale, or makes throttled writes wait', async () => {
  const heavy = { ...small, nodes: 12, keys: 32, writesPerSecond: 30, maxMessageBytes: 4096 }
  const free = await run(heavy)
  const held = await run(heavy, throttled)
  const worst = ({ samples }: typeof free): number => Math.max(...samples.map(({ staleMappings }) => staleMappings))
  expect(worst(held)).toBeLessThan(worst(free))
  expect(held.published).toBeLessThan(free.published)
  expect(Math.max(...held.samples.map(({ waitingKeys }) => waitingKeys))).toBeGreaterThan(0)
  expect(held.samples.at(-1)).toMatchObject({ staleMappings: 0, waitingKeys: 0 })
  const table = loadTable(heavy, [free, held])
  expect(table).toContain('12 nodes with 32 keys each, 30 writes a second on each')
  expect(table.split('\n').filter((line) => line.startsWith('depth first'))).toHaveLength(2)
  const svg = plotLoad(heavy, [free, held])
  expect(svg.match(/<polyline/g)).toHaveLength(6)
  expect(svg).not.toContain('NaN')
}, 60_000)
