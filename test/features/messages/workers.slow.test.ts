import { join } from 'node:path'
import { sourceFlags } from '../../support/node-flags.js'
import { runNode } from '../../support/processes.js'

test('node:cluster workers find each other in a port range, even after one is killed and replaced', async () => {
  const script = join(__dirname, 'fixtures/workers.ts')
  const { stdout } = await runNode([...sourceFlags, script], { timeout: 100_000 })
  expect(stdout.trim().split('\n').sort()).toEqual([
    'worker 1 reaches 2 and 3',
    'worker 2 reaches 1 and 3',
    'worker 3 reaches 1 and 2',
    'worker 4 reaches 2 and 3',
  ])
}, 120_000)
