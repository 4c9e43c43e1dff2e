import { resolve } from 'node:path'
import { sourceFlags } from '../../support/node-flags.js'
import { runNode } from '../../support/processes.js'

test('a process exits on its own once its nodes have stopped', async () => {
  const script = resolve(__dirname, 'fixtures/exits.ts')
  const { stdout } = await runNode([...sourceFlags, script], { cwd: resolve(__dirname, '../../..'), timeout: 14_000 })
  expect(stdout).toBe('met 1\nstopped\n')
})
