import { join } from 'node:path'
import { execa } from 'execa'

test("marble tests reach the same verdicts as Vitest's toEqual, for every kind of value and matcher", async () => {
  const root = join(__dirname, '../../../..')
  const options = ['--dir', __dirname, '--no-cache', '--testTimeout=60000']
  // Rejects with Vitest's report if a test fails, or if it finds none.
  const { exitCode } = await execa('node', ['node_modules/vitest/vitest.mjs', 'run', ...options, 'verdicts.spec'], {
    cwd: root,
  })
  expect(exitCode).toBe(0)
}, 180_000)
