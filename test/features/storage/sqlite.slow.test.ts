import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execaSync } from 'execa'
import { nodeOf } from '../../support/node-versions.js'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-sqlite-'))

afterAll(() => rmSync(folder, { recursive: true }))

// Runs in a child process, because Node 20 doesn't have node:sqlite.
test('sqliteStore passes the checks in sqlite-program.mjs on Node 22', () => {
  const program = ['--import=tsx', 'test/features/storage/sqlite-program.mjs', 'check', join(folder, 'app.db')]
  const { stdout: output } = execaSync(nodeOf(22), ['--no-warnings', ...program])
  expect(output.split('\n')).toEqual([
    'several processes create the table at once',
    'the store keeps the rules of a store',
    'a unique index refuses a row for good, by its name',
    'a table without its primary key refuses a new row for good',
    'emptied tables are a new store',
    'a save with a rejected row says that it has written nothing',
    'a save gives up while another process writes, and works afterwards',
    'a save that waits for another process leaves the event loop free',
    'setUp refuses a later version by name',
  ])
}, 120_000)
