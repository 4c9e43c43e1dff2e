import { join } from 'node:path'
import { sourceFlags } from '../../support/node-flags.js'
import { runNode } from '../../support/processes.js'

test('waiting messages take about maxUnackedBytes of memory, however many are dropped', async () => {
  const script = join(__dirname, 'fixtures/queue-memory.ts')
  const flags = [...sourceFlags, '--expose-gc', '--max-old-space-size=256']
  const { stdout } = await runNode([...flags, script], { timeout: 170_000 })
  const ratios = Object.entries(JSON.parse(stdout) as Record<string, number>)
  expect(ratios).toHaveLength(12)
  // The limit is small, so fixed costs such as the first 10,000 pending `lost$` reports add about half of it.
  expect(ratios.filter(([, ratio]) => ratio > 1.75)).toEqual([])
}, 180_000)
